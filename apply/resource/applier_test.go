package resource_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/controlplane/etcdclient"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/apply/resource"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
)

func TestWatcherIsReadOnlyAndReportsUnreachableMembersAsUnknown(t *testing.T) {
	w := world{resource.SimulatedWorld(t)}
	subnet, security := w.Surroundings(t)
	template := resource.ALaunchTemplate(security)
	group := resource.AGroup(template, subnet)
	w.Create(t, resource.AVolume(), template, group)
	w.Settle(t)
	w.Region().ResetCalls()

	clients, err := awsapi.Load(t.Context(), awsapi.Options{Region: resource.TestRegion}) // without a guard, a mutating call would fail
	if err != nil {
		t.Fatal(err)
	}
	calls := 0
	for name, etcd := range map[string]controlplane.Etcd{"unreachable": nil, "healthy": healthyEtcd{&calls}} {
		watcher := apply.NewWatcher(apply.WatchConfig{Clients: clients, Cluster: resource.TestCluster, Etcd: etcd})
		got, err := watcher.Observe(t.Context(), w.Topology(t), w.IDs())
		if err != nil {
			t.Fatal(err)
		}
		m := got.Nodes[0]
		if m.Instance == "" || !m.Address.IsValid() || m.Launched.IsZero() {
			t.Errorf("node = %+v, want an instance ID, an address and a launch time", m)
		}
		if !strings.Contains(condition.Join(m.FailedChecks).String(), "volume/"+resource.AVolume().Name+" is not attached") {
			t.Errorf("failed checks = %v, want one for the detached volume", m.FailedChecks)
		}
		want := quorum.Healthy
		if etcd == nil {
			want = quorum.Unknown
		}
		if m.Members[0].Health != want || got.Etcd[0].Members[0].Health != want {
			t.Errorf("%s etcd: member health = %s, want unknown without an etcd client and healthy with one", name, m.Members[0].Health)
		}
	}
	if calls != 1 {
		t.Errorf("etcd was queried %d times, want 1", calls)
	}
	watcher := apply.NewWatcher(apply.WatchConfig{Clients: clients, Cluster: resource.TestCluster, Now: func() time.Time { return resource.Moment.Add(time.Hour) }})
	status, advice, err := watcher.Advise(t.Context(), apply.Input{Target: apply.Target{Want: w.Topology(t)}, Observed: apply.Observed{Have: w.Topology(t), Bindings: w.IDs()}})
	if err != nil || len(status.Nodes) != 1 || len(advice) != 1 {
		t.Fatalf("Advise() = %+v, %v, %v; want one node, one piece of advice and no error", status.Nodes, advice, err)
	}
	if a := advice[0]; a.Group != group.Ref() || a.Verb != repair.RecordUnhealthy || !strings.Contains(a.Reason.String(), "is not attached") {
		t.Errorf("advice = %+v, want RecordUnhealthy for an instance without its volume an hour after launch", a)
	}
	if _, advice, err = watcher.Advise(t.Context(), apply.Input{Target: apply.Target{Want: w.Topology(t)}, Observed: apply.Observed{Bindings: w.IDs()}}); err != nil || advice != nil {
		t.Errorf("Advise() = %v, %v; want no advice for a cluster that does not exist yet", advice, err)
	}
	for _, call := range w.Region().Calls() {
		if call.Mutating {
			t.Errorf("the watcher made the mutating call %s", call.Operation)
		}
	}
}

// healthyEtcd reports every member that has an address as healthy.
type healthyEtcd struct{ calls *int }

func (e healthyEtcd) Observe(_ context.Context, clusters []etcdclient.Cluster) []etcdclient.Report {
	*e.calls++
	var reports []etcdclient.Report
	for _, c := range clusters {
		r := etcdclient.Report{Cluster: quorum.Cluster{Name: c.Name}}
		for _, m := range c.Members {
			member := quorum.Member{Name: m.Name, Zone: m.Zone, Health: quorum.Unhealthy}
			if m.Address.IsValid() {
				member.Health = quorum.Healthy
			}
			r.Members = append(r.Members, member)
		}
		reports = append(reports, r)
	}
	return reports
}

func TestVolumeIsDeletedOnlyByATeardownPlan(t *testing.T) {
	w := world{resource.SimulatedWorld(t)}
	w.Create(t, resource.AVolume())
	w.Settle(t)
	invalidPlan := diff.Plan{Changes: []diff.Change{{Ref: resource.AVolume().Ref(), Effect: diff.Retire, Want: resource.AVolume(), Have: resource.AVolume()}}}
	applier := apply.New(apply.Config{Clients: w.Clients(), Cluster: resource.TestCluster, CheckPause: apply.NeverPaused})
	outcomes := applier.Run(t.Context(), apply.Input{Target: apply.Target{Plan: invalidPlan}, Observed: apply.Observed{Bindings: w.IDs()}}).Outcomes
	if len(outcomes) != 1 || outcomes[0].State != apply.Failed {
		t.Errorf("outcomes = %+v, want one failure", outcomes)
	}
	resource.WantVolume(t, w.World, resource.AVolume())
}
