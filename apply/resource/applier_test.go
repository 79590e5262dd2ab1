package resource_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/resource"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/topology"
)

func TestObserverIsReadOnlyAndReportsUnreachableMembersAsUnknown(t *testing.T) {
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
	observer := actual.Observer{
		Cluster: resource.TestCluster,
		AWS:     discovery.AWSReader{Clients: clients, Cluster: resource.TestCluster},
		Now:     func() time.Time { return resource.Moment.Add(time.Hour) },
	}
	in := input.Cluster{Target: input.Target{Want: w.Topology(t)}}
	request := actual.Request{State: actual.State{Topology: in.Want, Bindings: w.IDs()}, Want: in.Want, Groups: true}
	for name, etcd := range map[string]actual.EtcdProber{"unreachable": nil, "healthy": healthyEtcd{&calls}} {
		observer.Etcd = etcd
		in = in.WithObservation(observer.Observe(t.Context(), request))
		got := in.Health
		if got == nil {
			t.Fatal(in.ControlPlaneErr)
		}
		m := got.Nodes[0]
		if m.Instance == "" || !m.Address.IsValid() || m.Launched.IsZero() {
			t.Errorf("node = %+v, want an instance ID, an address and a launch time", m)
		}
		if !strings.Contains(condition.Join(m.FailedChecks).String(), "volume/"+resource.AVolume().Name+" is not attached") {
			t.Errorf("failed checks = %v, want one for the detached volume", m.FailedChecks)
		}
		want := topology.MemberHealthy
		if etcd == nil {
			want = topology.MemberUnknown
		}
		if m.Members[0].Health != want || got.Etcd[0].Members[0].Health != want {
			t.Errorf("%s etcd: member health = %s, want unknown without an etcd client and healthy with one", name, m.Members[0].Health)
		}
	}
	if calls != 1 {
		t.Errorf("etcd was queried %d times, want 1", calls)
	}
	advice := apply.PredictRepairs(apply.Input{Cluster: in})
	if len(advice) != 1 {
		t.Fatalf("PredictRepairs() = %v, want one", advice)
	}
	if a := advice[0]; a.Group != group.Ref() || a.Verb != action.VerbRecordUnhealthy || !strings.Contains(a.Reason.String(), "is not attached") {
		t.Errorf("advice = %+v, want RecordUnhealthy for an instance without its volume an hour after launch", a)
	}
	for _, call := range w.Region().Calls() {
		if call.Mutating {
			t.Errorf("the observer made the mutating call %s", call.Operation)
		}
	}
}

// healthyEtcd reports every member that has an address as healthy.
type healthyEtcd struct{ calls *int }

func (e healthyEtcd) Observe(_ context.Context, clusters []etcdstatus.Cluster) []etcdstatus.Report {
	*e.calls++
	var reports []etcdstatus.Report
	for _, c := range clusters {
		r := etcdstatus.Report{EtcdCluster: topology.EtcdCluster{Name: c.Name}}
		for _, m := range c.Members {
			member := topology.EtcdMember{Name: m.Name, Zone: m.Zone, Health: topology.MemberUnhealthy}
			if m.Address.IsValid() {
				member.Health = topology.MemberHealthy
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
	outcomes := applier.Run(t.Context(), apply.Input{Cluster: input.Cluster{Observation: actual.Observation{State: actual.State{Bindings: w.IDs()}}, Target: input.Target{Plan: invalidPlan}}.WithMode(input.ModeApply)}).Outcomes
	if len(outcomes) != 1 || outcomes[0].State != apply.Failed {
		t.Errorf("outcomes = %+v, want one failure", outcomes)
	}
	resource.WantVolume(t, w.World, resource.AVolume())
}
