package apply

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/apply/etcd"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

const mib = 1 << 20

// A quotaWorld is a world whose main etcd has database sizes. The quota is 100 MiB with template version 1, and 200 MiB with
// version 2.
type quotaWorld struct {
	*world
	// file is the size of each member's database file. live is the size of the data, and history is what a compaction frees.
	file           map[string]int64
	live, history  int64
	alarm, noRoute bool
	calls          []string
	// afterDefrag runs after each defragmentation. Defragment returns its error.
	afterDefrag func(member string) error
}

func newQuotaWorld(t *testing.T, file, live, history int64) *quotaWorld {
	t.Helper()
	w := &quotaWorld{world: newWorld(t), file: map[string]int64{"a": file * mib, "b": file * mib, "c": file * mib}, live: live * mib, history: history * mib}
	w.leader = "a"
	w.admit = w.admitRequest
	return w
}

func (w *quotaWorld) Observe(ctx context.Context, clusters []etcdstatus.Cluster) []etcdstatus.Report {
	reports := w.world.Observe(ctx, clusters)
	main := &reports[1]
	main.Sizes = map[string]etcdstatus.Size{}
	for _, l := range slices.DeleteFunc(slices.Clone(zoneLetters), func(l string) bool { return !w.isUp(l) }) {
		main.Sizes[l] = etcdstatus.Size{File: w.file[l], InUse: w.live + w.history, Quota: map[string]int64{"1": 100 * mib, "2": 200 * mib}[w.zones[l].version]}
	}
	if w.alarm {
		main.NoSpace = []uint64{1}
	}
	return reports
}

// admitRequest rejects writes while the NOSPACE alarm is raised. New nodes cannot register then either.
func (w *quotaWorld) admitRequest(r *http.Request) error {
	for _, s := range w.zones {
		if w.alarm && s.version != "1" {
			w.kubernetes.DeleteNode(s.id)
		} else {
			s.node.Register()
		}
	}

	if w.alarm && r.Method != http.MethodGet {
		return errors.New("database space exceeded")
	}
	return nil
}

func (w *quotaWorld) Compact(context.Context, etcdstatus.Cluster, int64) (bool, error) {
	compacted := w.history > 0
	if w.history = 0; compacted {
		w.calls = append(w.calls, "compact")
	}
	return compacted, nil
}

func (w *quotaWorld) Defragment(_ context.Context, _ etcdstatus.Cluster, member string) error {
	call := member
	if member == w.leader {
		call += "(leading)"
	}
	w.calls, w.file[member] = append(w.calls, call), w.live+w.history
	if w.afterDefrag == nil {
		return nil
	}
	return w.afterDefrag(member)
}

func (w *quotaWorld) Disarm(context.Context, etcdstatus.Cluster, []uint64) error {
	w.calls, w.alarm = append(w.calls, "disarm"), false
	return nil
}

func (w *quotaWorld) HasDirectRoute(context.Context, etcdstatus.Cluster) bool { return !w.noRoute }

// maintain runs one reconcile. It returns the code of the first alarm, or else the reason why maintenance was postponed.
func (w *quotaWorld) maintain(t *testing.T, version string, policy etcd.MaintenancePolicy, change ...func(*run)) condition.MessageID {
	t.Helper()
	r := w.newRun(version, append(change, func(r *run) { r.cfg.Etcd, r.Maintenance = w, policy })...)
	if _, err := r.Repair(t.Context()); err != nil {
		t.Fatal(err)
	}
	done := r.plan.maintainEtcd(t.Context())
	for _, c := range r.Plan.Changes {
		if w.roll(r, c) != nil {
			break
		}
	}
	if len(done.alarms) > 0 {
		return done.alarms[0].Reason.MessageID
	}
	return done.Postponed.MessageID
}

func TestMaintenance(t *testing.T) {
	on, off := etcd.MaintenancePolicy{Threshold: 50}, etcd.MaintenancePolicy{}
	frozen := etcd.MaintenancePolicy{Threshold: 50, Blocker: condition.Of(condition.EnvironmentFrozen)}
	alarm := func(w *quotaWorld, _ *run) { w.alarm = true }
	paused := func(_ *quotaWorld, r *run) {
		r.cfg.CheckPause = func(context.Context) error { return condition.Wait(condition.Of(condition.Paused)) }
	}
	down := func(w *quotaWorld, _ *run) { w.zones["c"].dead = true }
	type change = func(*quotaWorld, *run)
	for name, c := range map[string]struct {
		file, live, history int64
		policy              etcd.MaintenancePolicy
		changes             []change
		calls               string
		waits               condition.MessageID
	}{
		"over the threshold, the leader is last and leads no longer": {60, 10, 0, on, nil, "b c a", ""},
		"below the threshold":    {40, 10, 0, on, nil, "", ""},
		"little to gain":         {60, 50, 0, on, nil, "", ""},
		"turned off":             {90, 10, 75, off, nil, "", ""},
		"scheduled":              {20, 10, 0, etcd.MaintenancePolicy{Scheduled: true}, nil, "b c a", ""},
		"history near the quota": {85, 10, 75, on, nil, "compact b c a", ""},
		"nothing written since the last compaction": {85, 84, 1, etcd.MaintenancePolicy{Threshold: 50, Compacted: map[string]int64{"main": 84 * mib}}, nil, "", ""},
		"outside windows":  {85, 10, 75, frozen, nil, "compact", condition.EnvironmentFrozen},
		"paused":           {85, 10, 75, on, []change{paused}, "", condition.Paused},
		"a member is down": {60, 10, 0, on, []change{down}, "", condition.EtcdDefragWaits},
		"a member fails after its turn": {60, 10, 0, on, []change{func(w *quotaWorld, _ *run) {
			w.afterDefrag = func(member string) error { w.zones[member].dead = true; return nil }
		}}, "b", condition.EtcdDefragWaits},
		"a defragmentation fails": {60, 10, 0, on, []change{func(w *quotaWorld, _ *run) {
			w.afterDefrag = func(string) error { return errors.New("no space left on device") }
		}}, "b", condition.EtcdMaintenanceFailed},
		"during a rollout": {60, 10, 0, on, []change{func(_ *quotaWorld, r *run) {
			r.Facts.Marks[groupIn("nodes")] = groupstatus.ParseMarks(topology.Tags{topology.TagRolledFrom: groupstatus.RollbackPoint{At: noon, Version: "1"}.String()})
		}}, "", condition.EtcdDefragWaits},

		"NOSPACE, whatever the policy and the pause":  {100, 10, 90, frozen, []change{alarm, paused}, "compact b c a disarm", condition.EtcdDisarmed},
		"NOSPACE after a crash behind the compaction": {100, 10, 0, off, []change{alarm}, "b c a disarm", condition.EtcdDisarmed},
		"NOSPACE with a member down":                  {100, 10, 90, off, []change{alarm, down}, "compact", condition.EtcdDefragWaits},
		"NOSPACE from live data":                      {100, 99, 1, off, []change{alarm}, "compact", condition.EtcdFull},
	} {
		t.Run(name, func(t *testing.T) {
			w := newQuotaWorld(t, c.file, c.live, c.history)
			c.policy.Quotas = map[string]int64{"main": 100 * mib}
			waits := w.maintain(t, "1", c.policy, func(r *run) {
				for _, change := range c.changes {
					change(w, r)
				}
			})
			if calls := strings.Join(w.calls, " "); calls != c.calls || waits != c.waits {
				t.Errorf("got calls %q and wait code %q, want %q and %q", calls, waits, c.calls, c.waits)
			}
		})
	}
}

func TestOnlyAQuotaIncreaseRollsOutWhileEtcdIsFull(t *testing.T) {
	for name, c := range map[string]struct {
		quota    int64
		noRoute  bool
		replaced int
		waits    condition.MessageID
	}{
		"a larger quota":      {200, false, 3, ""},
		"another change":      {100, false, 0, condition.EtcdFull},
		"too small a step":    {102, false, 0, condition.EtcdFull},
		"no route to members": {200, true, 0, condition.EtcdNeedsRoute},
	} {
		t.Run(name, func(t *testing.T) {
			w := newQuotaWorld(t, 100, 100, 0)
			w.alarm, w.noRoute = true, c.noRoute
			var waits condition.MessageID
			for range 60 {
				waits = w.maintain(t, "2", etcd.MaintenancePolicy{Quotas: map[string]int64{"main": c.quota * mib}})
				if !w.alarm && slices.ContainsFunc(zoneLetters, func(l string) bool { return w.zones[l].version == "1" }) {
					t.Fatal("the alarm was disarmed while a member has the old quota")
				}
			}
			if len(w.terminated) != c.replaced || waits != c.waits || w.alarm != (c.replaced == 0) {
				t.Errorf("unexpected final state: terminated %v, wait code %q, alarm raised %t", w.terminated, waits, w.alarm)
			}
			if broken := slices.DeleteFunc(w.violations, func(s string) bool { return strings.HasSuffix(s, "with its pods") }); len(broken) > 0 {
				t.Errorf("violations = %v, want none but the skipped drain", broken)
			}
		})
	}
}

func (w *quotaWorld) DisarmOrphanedAlarms(context.Context, etcdstatus.Cluster) error { return nil }
