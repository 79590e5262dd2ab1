package access

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/access/bundle"
)

// CollectBundle reads what quorate doctor --bundle reports about a cluster. The result is not yet redacted. A bundle is needed
// most when something fails, so a part that cannot be read becomes a gap, and not an error.
func (x Inspector) CollectBundle(ctx context.Context, cluster desired.Cluster) bundle.Cluster {
	collected := bundle.Cluster{
		Name:              cluster.Name,
		At:                x.Provider.Now(),
		KubernetesVersion: cluster.KubernetesVersion,
		Plan:              map[topology.Ref]string{},
		Records:           map[string]json.RawMessage{},
	}
	addGap := func(name string, err error) {
		collected.Gaps = append(collected.Gaps, bundle.Gap{Name: name, Code: apply.ReasonOf(err).Code})
	}

	if err := x.collectTopology(ctx, cluster, &collected); err != nil {
		addGap("the topology", err)
	}

	ctx, cancel := context.WithTimeout(ctx, factTimeout)
	defer cancel()

	for _, name := range bundle.RecordNames() {
		record, err := x.readRecord(ctx, cluster, name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			addGap(name, err)
			continue
		}
		collected.Records[name] = record
	}
	return collected
}

// collectTopology adds the cluster's status, its resources and its plan to collected. It sets the status even if it fails.
func (x Inspector) collectTopology(ctx context.Context, cluster desired.Cluster, collected *bundle.Cluster) (err error) {
	defer condition.Recover(&err)
	ctx, cancel := context.WithTimeout(ctx, kopsCheckTimeout)
	defer cancel()

	inspection, err := x.inspect(ctx, cluster)
	if err != nil {
		collected.Status = unobservedStatus(cluster, err)
		return err
	}
	collected.Status = inspection.Status

	planned := inspection.Planned
	collected.Observed = planned.State.Topology
	collected.Instances = planned.State.Instances
	collected.Bindings = planned.State.Bindings
	collected.Marks = map[topology.Ref]topology.Tags{}
	for ref, marks := range planned.State.Facts.Marks {
		collected.Marks[ref] = marks.Tags()
	}

	versionFile := topology.StoreFile{Path: topology.KopsVersionFile}
	version, _ := topology.Find[topology.StoreFile](planned.Comparison.Want, versionFile.Ref())
	collected.KopsVersion = strings.TrimSpace(version.Content)
	collected.Policy = planned.Comparison.Policy
	collected.Desired = planned.Comparison.Want
	for _, change := range planned.Plan.Changes {
		collected.Plan[change.Ref] = change.Effect.String()
	}

	if inspection.PlanFailure.IsSet() {
		collected.Gaps = append(collected.Gaps, bundle.Gap{Name: "the plan", Code: inspection.PlanFailure.Code})
	}
	return nil
}

// readRecord reads one of the cluster's documents as it is stored, in whichever format version.
func (x Inspector) readRecord(ctx context.Context, cluster desired.Cluster, name string) (json.RawMessage, error) {
	notes, err := x.Provider.Notes(ctx, cluster)
	if err != nil {
		return nil, err
	}

	data, _, err := notes.Get(ctx, cluster.Name+"/"+name)
	if err != nil {
		return nil, fmt.Errorf("collect the record %s: %w", name, err)
	}
	if !json.Valid(data) {
		return json.RawMessage(`{"damaged": true}`), nil
	}
	return data, nil
}
