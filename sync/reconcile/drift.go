package reconcile

import (
	"context"
	"path/filepath"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/sync/reconcile/drift"
	"github.com/quorate/quorate/topology"
)

// driftTracker creates the tracker that finds drift, meaning changes to AWS that no commit asked for, during one reconcile. It
// keeps its history in the state store, or on the local disk if the service only plans.
func (r *Reconciler) driftTracker(ctx context.Context, req Request) (*drift.Tracker, error) {
	c := req.Cluster
	tracker := &drift.Tracker{Role: drift.Operator, Log: r.cfg.Log}
	var err error
	if req.Source.TracksDrift() {
		tracker.Role = drift.Service
		if tracker.Events, err = r.cfg.Backend.Events(ctx, c); err != nil {
			return nil, err
		}
	}

	if r.cfg.PlanOnly {
		tracker.Store = drift.File(filepath.Join(r.cfg.CacheDir, "drift", c.Name+".json"))
		return tracker, nil
	}
	store, err := r.cfg.Backend.ClusterStore(ctx, c)
	tracker.Store = drift.NewStateStore(store)
	return tracker, err
}

// applyDriftPolicy sets the drift report, and removes from the plan the drift that the cluster's policy says to report rather
// than correct.
func (p Planner) applyDriftPolicy(ctx context.Context, c desired.Cluster, planned *draft) error {
	if !planned.compared || c.ConfigBase == "" {
		return nil
	}

	tracker := p.drift
	if tracker == nil {
		store, err := p.Store(ctx, c)
		if err != nil {
			return err
		}
		tracker = &drift.Tracker{Role: drift.Preview, Store: drift.NewStateStore(store)}
	}

	c.SecretsDigest = planned.Cluster.SecretsDigest
	c.Topology = planned.Cluster.Topology
	in := drift.Input{
		Cluster:       c,
		Have:          planned.State.Topology,
		IDs:           planned.State.Bindings,
		Plan:          planned.Plan,
		Replan:        planned.replan,
		ImageName:     planned.imageName,
		Requested:     planned.requestedResources(),
		RolledBack:    planned.Input(c).ListRolledBack(),
		NeverApplied:  !planned.wasApplied(),
		Confirmations: planned.confirmations,
		Now:           planned.At,
	}
	if p.planOnly { // a plan-only service has a separate history, so the service that applies would reject its confirmation IDs
		in.NeverApplied = true
		in.Confirmations = nil
	}

	plan, report, err := tracker.Evaluate(ctx, in)
	report.Paused = planned.Cluster.Policy.Paused != ""
	planned.Plan = plan
	planned.Drift = &report
	planned.Cluster.Topology = withReportedDrift(planned.Cluster.Topology, plan, report)
	return err
}

// requestedResources returns the resources whose changes are not drift, because they are needed to restore etcd, to recreate
// resources whose loss a user has confirmed, or for quorate.dev/replace-volume.
func (p Planned) requestedResources() (refs []topology.Ref) {
	needed := map[topology.Ref]bool{}
	if p.restore.isActive() {
		refs = listRestoredResources(p.Cluster.Topology)
		addDependencies(p.Cluster.Topology, refs, needed)
	}

	mayRebuild := p.restore.isActive() || len(p.Identity.GivenUp) > 0
	rebuildsAll := mayRebuild && len(topology.Of[topology.SecurityGroup](p.State.Topology)) == 0 // security groups are deleted with the VPC
	for _, change := range p.Plan.Changes {
		replacesLostVolume := mayRebuild && change.Ref.Kind == topology.KindVolume
		mayCreate := rebuildsAll || replacesLostVolume || needed[change.Ref]
		switch {
		case change.RestoresEtcd(), change.Member != nil && change.Has("id"):
			refs = append(refs, change.Ref)
		case change.Effect == diff.Create && mayCreate:
			refs = append(refs, change.Ref)
		}
	}
	return refs
}

// listRestoredResources returns the Auto Scaling groups that an etcd restore stops and starts, and the volumes that it replaces.
func listRestoredResources(want topology.Topology) (refs []topology.Ref) {
	for _, group := range topology.Of[topology.AutoScalingGroup](want) {
		if group.Role.ServesAPI() {
			refs = append(refs, group.Ref())
		}
	}
	for _, v := range topology.EtcdVolumes(want) {
		refs = append(refs, v.Ref())
	}
	return refs
}

// addDependencies adds refs and their transitive dependencies to needed.
func addDependencies(want topology.Topology, refs []topology.Ref, needed map[topology.Ref]bool) {
	for _, ref := range refs {
		if resource, isWanted := want.Get(ref); isWanted && !needed[ref] {
			needed[ref] = true
			addDependencies(want, topology.Dependencies(resource), needed)
		}
	}
}

// withReportedDrift returns the desired topology with AWS's current values wherever drift is only reported. Otherwise steps would
// wait for corrections that are never made.
func withReportedDrift(want topology.Topology, plan diff.Plan, report drift.Report) topology.Topology {
	blocked := diff.Plan{Changes: report.Blocked}
	if blocked.Empty() {
		return want
	}

	var resources []topology.Resource
	for ref, resource := range want.All() {
		if change := blocked.Change(ref); change.Want != nil && change.Have != nil {
			resource = change.Have
			if rest := plan.Change(ref); rest.Want != nil {
				resource = rest.Want
			}
		}
		resources = append(resources, resource)
	}

	merged, err := topology.New(resources...)
	if err != nil {
		return want // a drifted resource refers to one that is not desired, so steps have to wait for the correction
	}
	return merged
}

// recordDriftStart saves which changes a commit or a user's confirmation asks for, so that later reconciles do not take them for
// drift. It runs before the first change.
func (w reconcileRun) recordDriftStart(ctx context.Context, r Result) error {
	switch p := r.Planned; {
	case r.Mode == input.ModeTeardown && len(p.Steps) > 0:
		return w.tracker.RecordDeletion(ctx)
	case p.Drift == nil:
		return nil
	case r.AppliesManifests():
		return w.tracker.RecordStart(ctx, *p.Drift, p.At)
	}
	return w.tracker.RecordPending(ctx, r.listPartsAhead())
}

// listPartsAhead returns what may change although the manifests wait: the sizes of worker groups, and the volumes of a restore.
func (r Result) listPartsAhead() drift.Parts {
	parts := drift.Parts{}
	if r.mayAddCapacity() || r.postponed.IsSet() {
		for _, c := range r.Planned.Plan.Changes {
			for _, field := range c.AddedCapacity().Fields {
				parts[c.Ref] = append(parts[c.Ref], field.Path)
			}
		}
	}

	if r.restoresAlone() {
		for _, volume := range r.Planned.LastRestore().Volumes {
			parts.AddResource(volume.Ref())
		}
	}
	return parts
}

// recordDriftEnd saves that the manifests are fully applied, or else which drift was corrected. A failure goes into the drift
// report.
func (w reconcileRun) recordDriftEnd(ctx context.Context, result Result) {
	planned := result.Planned
	if planned.Drift == nil || result.Err != nil {
		return
	}

	var err error
	s := result.Status
	switch {
	case w.cfg.PlanOnly && s.Reconcile.PlanDone:
		err = w.tracker.RecordDone(ctx, planned.At)
	case w.applier == nil:
	case s.Applied:
		err = w.tracker.RecordDone(ctx, planned.At)
		if err == nil && w.Source.TracksDrift() {
			err = w.setAppliedTag(ctx, planned)
		}
	case planned.Drift.CountCorrections() > 0:
		err = w.tracker.RecordCorrections(ctx, *planned.Drift, result.Report.CompletedRefs(), planned.At)
	}
	if err != nil {
		planned.Drift.SaveError = err.Error()
	}
}

// setAppliedTag tags the security groups that Quorate manages, as a record in AWS that it has fully applied the cluster at least
// once. It does nothing if the cluster already has the tag.
func (w reconcileRun) setAppliedTag(ctx context.Context, p Planned) error {
	var ids []string
	for _, group := range topology.Of[topology.SecurityGroup](p.State.Topology) {
		_, wanted := p.Cluster.Topology.Get(group.Ref())
		if wanted && group.Ownership == topology.Owned && p.Cluster.Policy.Lifecycles.Manages(group.Ref()) {
			ids = append(ids, p.State.Bindings[group.Ref()])
		}
	}

	if len(ids) == 0 || hasAppliedTag(p.State) {
		return nil
	}
	return w.applier.MarkApplied(ctx, slices.Sorted(slices.Values(ids)))
}

func hasAppliedTag(state actual.State) bool {
	for _, tags := range state.Facts.Marks {
		if tags[topology.TagApplied] != "" {
			return true
		}
	}
	return false
}

// ReportedDrift describes the drift that waits for a commit or a confirmation. It returns the zero condition if there is none.
func (p Planned) ReportedDrift() condition.Condition {
	if p.countReportedDrift() == 0 {
		return condition.Condition{}
	}
	return p.Drift.Condition(p.Cluster.Name).WithSince(p.Drift.Oldest())
}

// countReportedDrift counts the drifted fields that wait for a commit or a confirmation.
func (p Planned) countReportedDrift() int {
	n := 0
	if p.Drift != nil {
		for _, f := range p.Drift.Findings {
			if f.AwaitsConfirmation() {
				n++
			}
		}
	}
	return n
}

// listReportedDrift returns the drift corrections that were left out of the plan.
func (p Planned) listReportedDrift() []diff.Change {
	if p.Drift == nil {
		return nil
	}
	// Resources that were added outside Quorate have neither Want nor Have, and are listed separately.
	return slices.DeleteFunc(slices.Clone(p.Drift.Blocked), func(c diff.Change) bool { return c.Want == nil && c.Have == nil })
}
