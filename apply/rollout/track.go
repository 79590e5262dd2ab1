package rollout

import (
	"cmp"
	"errors"
	"maps"

	"github.com/quorate/quorate/apply/eviction"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// Track compares the observed nodes, pods and checks with the record of the latest rollout. Each call counts one success for
// every healthy subject, so call it once per reconcile. The caller must not use the record again.
func Track(in input.Cluster, checks Checks, record Record) *Tracker {
	return newTracker(in, summarizePlan(in), checks, record)
}

// Unrecorded returns the tracker for a record that cannot be read or saved. It lets no replacement begin, so that no decision
// rests on state which the next reconcile will not have.
func Unrecorded(err error) *Tracker {
	return &Tracker{StoreFailure: condition.Of(condition.StateUnreadable, "why", awsapi.Explain(err))}
}

func newTracker(in input.Cluster, plan planSummary, checks Checks, record Record) *Tracker {
	t := &Tracker{
		Record:    record,
		in:        in,
		plan:      plan,
		checks:    checks,
		healthErr: in.Kubernetes.Err,
		instances: map[string]topology.Instance{},
		problems:  map[string]Problem{},
		overdue:   map[topology.Ref]Cause{},
		stranded:  map[string]Problem{},
		claimed:   map[string]bool{},
	}
	if plan.createsCluster {
		t.healthErr = errors.New("the cluster has no control plane yet")
	}
	for _, instance := range t.cluster().Members() {
		t.instances[instance.ID] = instance
	}

	t.updateRecord()
	return t
}

// updateRecord brings the record up to date with the observation.
func (t *Tracker) updateRecord() {
	t.syncRollout()
	t.openLedger()
	for id := range t.instances {
		if t.Record.Active && t.isUnvalidated(id) && t.Record.Watches[id] == nil {
			t.Record.Watches[id] = &Watch{}
		}
	}

	if t.in.Health != nil && t.in.Health.ReadOnly() {
		// The API answers, but its data is stale and no node can register. That counts neither for nor against any instance.
		t.healthErr = errors.New(condition.Of(condition.EtcdReadOnly).String())
		t.restartTimers(func(string) bool { return true })
		return
	}
	if t.healthErr != nil {
		// No worker can join while the API is down.
		t.restartTimers(func(id string) bool { return t.instances[id].Role != topology.ControlPlane })
		return
	}

	if !t.Record.Baseline.Observed {
		t.Record.Baseline.recordFailures(t.cluster(), t.checks.Results)
		t.ledger.TakeBaseline()
		t.Record.Baseline.UnreadBalancers = t.listBalancers()
	}
	t.recordBalancers()

	// The problems come first: the watches follow from them, and the canaries and causes from the watches.
	t.findProblems()
	if t.Record.Active {
		t.updateWatches()
		t.advanceLedger()
		t.updateRemoval()
		t.updateCanaries()
		t.findCauses()
	}
	t.ledger.Settle(t.describeWait)
	t.updateFirstDrains()
}

// syncRollout starts a new record if a rollout begins, and restarts the attempt after a new commit or a retry. It also records
// the groups and addons that the plan changes.
func (t *Tracker) syncRollout() {
	record := &t.Record
	appliesPlan := t.in.Mode.AppliesPlan()

	appliesChanges := appliesPlan && t.plan.hasChanges
	starts := appliesChanges && (!record.Active || t.plan.createsCluster)
	firstSeen := !record.Active && !record.Baseline.Observed
	if starts || firstSeen {
		*record = Record{
			Active:    starts,
			Digest:    t.plan.digest,
			Baseline:  newBaseline(t.in.Instances, t.plan.groups),
			Workloads: eviction.FromDamage(record.Workloads.Damage()),
		}
		record.Baseline.Observed = t.plan.createsCluster // a new cluster has an empty baseline, so every failure counts
	}

	record.initMaps()
	if firstSeen {
		t.rebuildLostRecord()
	}
	if !record.Active || !appliesPlan {
		return
	}

	if record.Digest != t.plan.digest || len(t.in.EndedHalts) > 0 {
		t.startNewAttempt()
	}

	record.Bake = t.checks.Bake
	if t.isIgnored(bakeSubject) {
		record.Bake = 0
	}

	t.recordAddons()
	t.recordGroups()
}

// startNewAttempt gives a later commit, or a retry, its own time limits and canaries. The baseline stays.
func (t *Tracker) startNewAttempt() {
	record := &t.Record
	record.Digest = t.plan.digest

	t.restartTimers(func(id string) bool { return !t.isUnvalidated(id) })
	for _, watch := range record.Watches {
		watch.Inherited = true
	}

	clear(record.Canaries)
	clear(record.FirstDrains)
	maps.DeleteFunc(record.Causes, func(group topology.Ref, _ Cause) bool { return !t.findGroup(group).Halted })
}

// recordGroups records the groups that the plan changes.
func (t *Tracker) recordGroups() {
	record := &t.Record
	if t.plan.touchesAll || t.plan.createsCluster || len(record.Addons) > 0 {
		record.TouchesAll = true
	}

	for _, group := range t.plan.groups {
		if group.Changes || group.ReplacesInstances {
			record.Touched[group.Ref] = true
		}
		if _, hasSize := record.Groups[group.Ref]; group.ReplacesInstances && !hasSize {
			record.Groups[group.Ref] = len(topology.ActiveInstances(group.Ref, t.in.Instances))
		}
	}
}

// recordAddons records each addon whose desired manifest has changed, and forgets the addons that are no longer desired.
func (t *Tracker) recordAddons() {
	addons := t.Record.Addons
	installed := t.in.Kubernetes.Addons
	maps.DeleteFunc(addons, func(name string, _ Addon) bool { return t.plan.wantedAddons[name] == "" })

	for name, want := range t.plan.wantedAddons {
		stored := t.plan.storedAddons[name]
		previous := stored
		if recorded, ok := addons[name]; ok {
			previous = recorded.Want
		}

		// Karpenter's entry in the channel changes late, so no plan has both its old and its new hash.
		isAwaited := name == topology.KarpenterAddon && needsKarpenterAddon(t.in.Plan) && installed[name] != want
		if previous != want || isAwaited {
			addons[name] = Addon{Before: cmp.Or(installed[name], stored), Want: want}
		}
	}
}
