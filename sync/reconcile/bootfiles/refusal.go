package bootfiles

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/kopsfields"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// A RefusalError lists the problems that the author must fix in the manifests.
type RefusalError struct{ Problems []desired.Problem }

func (r RefusalError) Error() string {
	return printable.JoinFirst(r.Problems, len(r.Problems), "; ")
}

var unknownType = regexp.MustCompile(`instance type "[^"]*" is not known$`)

// newRefusal converts the problems that kops reported into a [RefusalError] with positions in the manifests.
func newRefusal(cluster desired.Cluster, result rendering.Result) RefusalError {
	var refusal RefusalError
	for _, reported := range result.Problems {
		if blamesMachineType(reported, result.Problems) {
			continue
		}

		// Shorten the message: a commit status has 140 characters, and kops names an unknown instance type three times.
		message := unknownType.FindString(reported.Message)
		if message == "" {
			message = "kops " + result.KopsVersion + " rejects this: " + reported.Message
		}

		problem := cluster.Problem(reported.Group, reported.Path, message)
		if remedy := cluster.Remedy(reported.Group, problem.Path); remedy != "" {
			problem.Message += "; " + remedy
		}
		refusal.Problems = append(refusal.Problems, problem)
	}
	return refusal
}

// blamesMachineType reports whether p is kops's misleading error about a valid machineType, which it adds when an instance type
// in the mixedInstancesPolicy is unknown.
func blamesMachineType(p rendering.Problem, all []rendering.Problem) bool {
	return strings.Contains(p.Message, "type specified is invalid") && slices.ContainsFunc(all, func(other rendering.Problem) bool {
		return other != p && other.Group == p.Group && strings.Contains(other.Message, "is not known")
	})
}

// refuseRecreation refuses to create a cluster whose backup store belongs to an earlier cluster. etcd-manager would learn from
// the store that the etcd cluster exists, and would wait for its volumes forever.
func (f TopologyBuilder) refuseRecreation(ctx context.Context, c desired.Cluster, state actual.State) error {
	exists := len(topology.ControlPlaneGroups(state.Topology)) > 0 || len(topology.EtcdVolumes(state.Topology)) > 0
	if exists || c.Policy.Restoring {
		return nil
	}

	for _, file := range topology.Of[topology.StoreFile](c.Topology) {
		backups, ok := strings.CutSuffix(file.Path, kopsstore.EtcdClusterSpecSuffix)
		if !ok {
			continue
		}

		where := backups
		remedy := "write another backupStore" // kops delete cluster does not remove an external backup store
		if !strings.Contains(backups, "://") {
			where = c.ConfigBase
			remedy = "delete that folder with the backups: kops delete cluster --name " + c.Name + " --yes"
			backups = strings.TrimRight(where, "/") + "/" + backups
		}

		created, err := discovery.IsEtcdCreated(ctx, f.Stores, backups)
		if err != nil {
			return fmt.Errorf("check the backup store for an earlier cluster: %w", err)
		}
		if created {
			message := fmt.Sprintf("nothing of this cluster is in %s, and %s has the backups of its etcd: "+
				"it was deleted, or the credentials are for another account; "+
				"to rebuild it from a backup, set quorate.dev/restore; to create it empty, %s",
				c.Region, where, remedy)
			return RefusalError{Problems: []desired.Problem{c.Problem("", "metadata.name", message)}}
		}
	}
	return nil
}

// checkFields checks the manifests against the schema of a kops version. It returns warnings about fields that kops would ignore,
// or a [RefusalError].
func (f TopologyBuilder) checkFields(ctx context.Context, c desired.Cluster, version string) (warnings []string, err error) {
	if f.Schema == nil || f.Schema(ctx) == nil {
		return nil, nil
	}

	refusals, ignored, err := c.CheckFields(version, f.Schema(ctx))
	if errors.Is(err, kopsfields.ErrNoKops) {
		return nil, nil // the renderer reports the missing kops
	}

	// The fields that were refused before an error are the more useful answer.
	if len(refusals) > 0 {
		return nil, RefusalError{Problems: refusals}
	}
	if err != nil {
		return nil, fmt.Errorf("check the fields of the manifests: %w", err)
	}

	for _, problem := range ignored {
		problem.Severity = desired.Error // this severity has no prefix; the plan adds "warning" itself
		warnings = append(warnings, problem.String())
	}
	return warnings, nil
}
