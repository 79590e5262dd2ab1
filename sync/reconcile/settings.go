package reconcile

import (
	"context"
	"maps"
	"slices"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/sync/reconcile/identity"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/topology"
)

// settingsDocument holds the accepted settings, those of the last manifests that were allowed to proceed, in the cluster's folder
// of the state store.
const settingsDocument = identity.SettingsDocument

// AcceptedSettings reads the settings of the last manifests that were allowed to proceed. found is false if Quorate has
// never reconciled the cluster.
func AcceptedSettings(ctx context.Context, store *state.Store) (s desired.Settings, found bool, err error) {
	return state.Get[desired.Settings](ctx, store, settingsDocument)
}

// storedState is what Quorate has stored about a cluster, apart from its account, region, VPC and etcd volumes.
type storedState struct {
	// accepted has no name if there are no accepted settings.
	accepted desired.Settings
	pause    *state.Pause
	restores restore.Log
}

// loadStored reads the cluster's accepted settings, its record of etcd restores, and its pause. It fails if the manifests use a
// store, name or resource that belongs to another cluster. The caller must then read nothing else from the stores that they name.
func (p Planner) loadStored(ctx context.Context, c desired.Cluster) (stored storedState, err error) {
	if c.ConfigBase == "" {
		return stored, nil // planning reports a missing configBase later
	}
	store, err := p.Store(ctx, c)
	if err != nil {
		return stored, err
	}

	var failed [3]error // only the first is returned, because they usually share a cause
	panicErr := awsapi.RunConcurrently(func() error {
		stored.accepted, _, failed[0] = AcceptedSettings(ctx, store)
		// Accepted manifests have already been checked for such conflicts. p.Identity is nil when the cluster is repaired without
		// a plan, which uses only accepted settings.
		if failed[0] == nil && p.Identity != nil && stored.accepted.Digest != c.Digest {
			failed[0] = p.Identity.CheckClaims(ctx, c)
		}
		return nil
	}, func() error {
		stored.restores, _, failed[1] = state.Get[restore.Log](ctx, store, restoreDocument)
		return nil
	}, func() error {
		stored.pause, failed[2] = store.Pause(ctx)
		return nil
	})

	for _, err := range failed {
		if err != nil {
			return storedState{accepted: stored.accepted}, err
		}
	}
	return stored, panicErr
}

// pauseReason joins the reasons from quorate pause and from the annotation. It returns "" if the cluster is not paused.
func (s storedState) pauseReason(annotation string) string {
	switch {
	case s.pause == nil:
		return annotation
	case annotation == "":
		return s.pause.String()
	}
	return s.pause.String() + "; quorate.dev/paused: " + annotation
}

// saveSettings records the manifests' settings as accepted if the plan is about to be applied. Otherwise it records only a pause,
// which is always safe, a waiting etcd restore, the intermediate versions of a Kubernetes upgrade and, for a cluster without a
// record, the settings needed to connect to it.
func (p Planner) saveSettings(ctx context.Context, c desired.Cluster, result Result) error {
	planned := result.Planned
	accepts := result.Mode == input.ModeApply && result.AppliesManifests()

	next := planned.accepted
	switch {
	case accepts:
		next = c.Settings()
		next.Rolling = planned.rollingSettings()
		next.PreviousAPI = planned.previousAPI(next)
		next.Inventory = planned.nextInventory()
		next.Annotations = c.Annotations()
		next.Images = planned.imagePins()
		next.VolumeSizes = planned.nextVolumeSizes()
		next.Confirmations = planned.confirmations.Record(planned.At, c.Digest != planned.accepted.Digest)
		next.KopsVersion = kopsVersionIn(planned.Cluster.Topology)
	case next.Name == "":
		next = c.Settings()
		next.Digest = ""
		next.Rolling = nil
		next.VerifyBackups = 0
	case c.Policy.Paused != "":
		next.Paused = c.Policy.Paused
	}

	next.Confirmations = planned.recordOverride(next.Confirmations, result.AppliesManifests())
	next.WaitingRestore = ""
	if planned.restore.requested {
		next.WaitingRestore = c.Policy.Restore.Text
	}

	// Fix the intermediate Kubernetes versions even while the plan waits for a maintenance window or a confirmation.
	if planned.compared && (accepts || len(planned.UpgradeSteps) > 0) {
		next.UpgradeSteps = planned.UpgradeSteps
	}

	if cmp.Equal(next, planned.accepted, cmpopts.EquateEmpty()) {
		return nil
	}
	store, err := p.Store(ctx, c)
	if err != nil {
		return err
	}
	return state.Update(ctx, store, settingsDocument, func(s *desired.Settings) error {
		*s = next
		return nil
	})
}

// rollingSettings returns the rolling update settings of each group. A group that is being deleted keeps its last accepted
// settings for as long as it exists.
func (p Planned) rollingSettings() map[topology.Ref]topology.RollingUpdate {
	paces := map[topology.Ref]topology.RollingUpdate{}
	for _, c := range p.Plan.Changes {
		if group, isGroup := c.Have.(topology.InstanceGroup); isGroup && c.Effect == diff.Delete {
			pace := p.accepted.Rolling[group.Ref()]
			pace.CloudOnly = isCloudOnly(p.Cluster)
			paces[group.Ref()] = pace
		}
	}
	maps.Copy(paces, p.Cluster.Rolling)
	return paces
}

func isCloudOnly(c desired.Cluster) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(c.Rolling)), func(pace topology.RollingUpdate) bool { return pace.CloudOnly })
}

// previousAPI returns the former Kubernetes API endpoint to save with next, or nil. After the endpoint changes, the old one is
// kept until the plan is empty, because the new one may not work yet.
func (p Planned) previousAPI(next desired.Settings) *desired.APIEndpoint {
	switch {
	case p.Plan.Empty():
		return nil
	case p.accepted.PreviousAPI == nil && p.accepted.Name != "" && p.accepted.APIEndpoint != next.APIEndpoint:
		return &p.accepted.APIEndpoint
	}
	return p.accepted.PreviousAPI
}
