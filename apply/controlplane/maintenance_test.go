package controlplane

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/apply/controlplane/etcdclient"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

const mib = 1 << 20

// A fullWorld adds databases to the main etcd of a world. Instances of version 1 have a quota of 100 MiB, later ones of 200.
type fullWorld struct {
	*world
	// file has the size of each member's database. live is the data, and history what a compaction drops.
	file           map[string]int64
	live, history  int64
	alarm, noRoute bool
	calls          []string
	// after runs after each defragmentation, and returns its error.
	after func(member string) error
}

func newFullWorld(t *testing.T, file, live, history int64) *fullWorld {
	t.Helper()
	w := &fullWorld{world: newWorld(t), file: map[string]int64{"a": file * mib, "b": file * mib, "c": file * mib}, live: live * mib, history: history * mib}
	w.leader = "a"
	return w
}

func (w *fullWorld) Observe(ctx context.Context, clusters []etcdclient.Cluster) []etcdclient.Report {
	reports := w.world.Observe(ctx, clusters)
	main := &reports[1]
	main.Sizes = map[string]etcdclient.Size{}
	for _, l := range slices.DeleteFunc(slices.Clone(letters), func(l string) bool { return !w.up(l) }) {
		main.Sizes[l] = etcdclient.Size{File: w.file[l], InUse: w.live + w.history, Quota: map[string]int64{"1": 100 * mib, "2": 200 * mib}[w.sites[l].version]}
	}
	if w.alarm {
		main.NoSpace = []uint64{1}
	}
	return reports
}

// Nodes has no new node, and Drain fails, while the alarm is raised.
func (w *fullWorld) Nodes(ctx context.Context) (map[string]kube.Node, error) {
	nodes, err := w.world.Nodes(ctx)
	for _, s := range w.sites {
		if w.alarm && s.version != "1" {
			delete(nodes, s.id)
		}
	}
	return nodes, err
}

func (w *fullWorld) DrainNode(ctx context.Context, group topology.Ref, node kube.Node) (kube.Progress, error) {
	if w.alarm {
		return kube.Progress{}, errors.New("database space exceeded")
	}
	return w.world.DrainNode(ctx, group, node)
}

func (w *fullWorld) Compact(context.Context, etcdclient.Cluster, int64) (bool, error) {
	compacted := w.history > 0
	if w.history = 0; compacted {
		w.calls = append(w.calls, "compact")
	}
	return compacted, nil
}

func (w *fullWorld) Defragment(_ context.Context, _ etcdclient.Cluster, member string) error {
	call := member
	if member == w.leader {
		call += "(leading)"
	}
	w.calls, w.file[member] = append(w.calls, call), w.live+w.history
	if w.after == nil {
		return nil
	}
	return w.after(member)
}

func (w *fullWorld) Disarm(context.Context, etcdclient.Cluster, []uint64) error {
	w.calls, w.alarm = append(w.calls, "disarm"), false
	return nil
}

func (w *fullWorld) HasDirectRoute(context.Context, etcdclient.Cluster) bool { return !w.noRoute }

// maintain is one reconcile. It returns what maintenance waits for.
func (w *fullWorld) maintain(t *testing.T, version string, policy MaintenancePolicy, change ...func(*Run)) condition.Code {
	t.Helper()
	r := w.run(version, append(change, func(r *Run) { r.Etcd, r.Remover, r.Maintainer, r.Policy = w, w, w, policy })...)
	if _, err := r.Repair(t.Context()); err != nil {
		t.Fatal(err)
	}
	done, alarms := r.Maintain(t.Context())
	for _, c := range r.Plan.Changes {
		if w.roll(r, c) != nil {
			break
		}
	}
	if len(alarms) > 0 {
		return alarms[0].Reason.Code
	}
	return done.Postponed.Code
}

func TestMaintenance(t *testing.T) {
	on, off := MaintenancePolicy{Threshold: 50}, MaintenancePolicy{}
	frozen := MaintenancePolicy{Threshold: 50, Hold: condition.Of(condition.EnvironmentFrozen)}
	alarm := func(w *fullWorld, _ *Run) { w.alarm = true }
	paused := func(_ *fullWorld, r *Run) {
		r.CheckPause = func(context.Context) error { return condition.Wait(condition.Of(condition.Paused)) }
	}
	down := func(w *fullWorld, _ *Run) { w.sites["c"].dead = true }
	type change = func(*fullWorld, *Run)
	for name, c := range map[string]struct {
		file, live, history int64
		policy              MaintenancePolicy
		changes             []change
		calls               string
		waits               condition.Code
	}{
		"over the threshold, the leader is last and leads no longer": {60, 10, 0, on, nil, "b c a", ""},
		"below the threshold":    {40, 10, 0, on, nil, "", ""},
		"little to gain":         {60, 50, 0, on, nil, "", ""},
		"turned off":             {90, 10, 75, off, nil, "", ""},
		"scheduled":              {20, 10, 0, MaintenancePolicy{Scheduled: true}, nil, "b c a", ""},
		"history near the quota": {85, 10, 75, on, nil, "compact b c a", ""},
		"nothing written since the last compaction": {85, 84, 1, MaintenancePolicy{Threshold: 50, Compacted: map[string]int64{"main": 84 * mib}}, nil, "", ""},
		"outside windows":  {85, 10, 75, frozen, nil, "compact", condition.EnvironmentFrozen},
		"paused":           {85, 10, 75, on, []change{paused}, "", condition.Paused},
		"a member is down": {60, 10, 0, on, []change{down}, "", condition.EtcdDefragWaits},
		"a member fails after its turn": {60, 10, 0, on, []change{func(w *fullWorld, _ *Run) {
			w.after = func(member string) error { w.sites[member].dead = true; return nil }
		}}, "b", condition.EtcdDefragWaits},
		"a defragmentation fails": {60, 10, 0, on, []change{func(w *fullWorld, _ *Run) {
			w.after = func(string) error { return errors.New("no space left on device") }
		}}, "b", condition.EtcdMaintenanceFailed},
		"during a rollout": {60, 10, 0, on, []change{func(_ *fullWorld, r *Run) {
			r.Marks[groupIn("nodes")] = topology.Tags{topology.TagRolledFrom: repair.Mark{At: noon, Version: "1"}.String()}
		}}, "", condition.EtcdDefragWaits},

		"NOSPACE, whatever the policy and the pause":  {100, 10, 90, frozen, []change{alarm, paused}, "compact b c a disarm", condition.EtcdDisarmed},
		"NOSPACE after a crash behind the compaction": {100, 10, 0, off, []change{alarm}, "b c a disarm", condition.EtcdDisarmed},
		"NOSPACE with a member down":                  {100, 10, 90, off, []change{alarm, down}, "compact", condition.EtcdDefragWaits},
		"NOSPACE from live data":                      {100, 99, 1, off, []change{alarm}, "compact", condition.EtcdFull},
	} {
		t.Run(name, func(t *testing.T) {
			w := newFullWorld(t, c.file, c.live, c.history)
			c.policy.Quotas = map[string]int64{"main": 100 * mib}
			waits := w.maintain(t, "1", c.policy, func(r *Run) {
				for _, change := range c.changes {
					change(w, r)
				}
			})
			if calls := strings.Join(w.calls, " "); calls != c.calls || waits != c.waits {
				t.Errorf("did %q and waits for %q, want %q and %q", calls, waits, c.calls, c.waits)
			}
		})
	}
}

func TestOnlyALargerQuotaRollsWhileEtcdIsFull(t *testing.T) {
	for name, c := range map[string]struct {
		quota    int64
		noRoute  bool
		replaced int
		waits    condition.Code
	}{
		"a larger quota":      {200, false, 3, ""},
		"another change":      {100, false, 0, condition.EtcdFull},
		"too small a step":    {102, false, 0, condition.EtcdFull},
		"no route to members": {200, true, 0, condition.EtcdNeedsRoute},
	} {
		t.Run(name, func(t *testing.T) {
			w := newFullWorld(t, 100, 100, 0)
			w.alarm, w.noRoute = true, c.noRoute
			var waits condition.Code
			for range 60 {
				waits = w.maintain(t, "2", MaintenancePolicy{Quotas: map[string]int64{"main": c.quota * mib}})
				if !w.alarm && slices.ContainsFunc(letters, func(l string) bool { return w.sites[l].version == "1" }) {
					t.Fatal("the alarm was disarmed while a member has the old quota")
				}
			}
			if len(w.ended) != c.replaced || waits != c.waits || w.alarm != (c.replaced == 0) {
				t.Errorf("replaced %v, waits for %q, alarm %t", w.ended, waits, w.alarm)
			}
			if broken := slices.DeleteFunc(w.broken, func(s string) bool { return strings.HasSuffix(s, "with its pods") }); len(broken) > 0 {
				t.Errorf("only the drain may be skipped: %v", broken)
			}
		})
	}
}
