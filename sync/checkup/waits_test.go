package checkup

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/topology"
)

// steadyFacts returns the facts of a cluster with three control-plane nodes and two workers that waits for nothing.
func steadyFacts(t *testing.T) Facts {
	t.Helper()
	f := Facts{At: testTime, Cluster: desired.Cluster{Name: "ha.example.com"}}
	var groups []topology.Resource
	add := func(name string, role topology.Role, instances ...string) {
		groups = append(groups, topology.AutoScalingGroup{Name: name, Role: role, Template: "new", Min: len(instances), Zones: []string{"us-east-1" + name[len(name)-1:]}, Ownership: topology.Owned})
		for _, id := range instances {
			f.State.Instances = append(f.State.Instances, topology.Instance{ID: id, Group: groupRef(name), Role: role, Template: "new", State: "running", Lifecycle: "InService", Healthy: true, Launched: testTime.Add(-time.Hour)})
		}
	}
	for _, letter := range []string{"a", "b", "c"} {
		add("master-"+letter, topology.ControlPlane, "i-"+letter)
		f.ControlPlane.Value.Status.Nodes = append(f.ControlPlane.Value.Status.Nodes, controlplane.Node{Group: groupRef("master-" + letter), Zone: "us-east-1" + letter, Instance: "i-" + letter, Launched: testTime.Add(-time.Hour)})
	}
	add("nodes", topology.Worker, "i-1", "i-2")
	topo, err := topology.New(groups...)
	if err != nil {
		t.Fatal(err)
	}
	f.Cluster.Topology, f.State.Topology = topo, topo
	return f
}

// planRoll adds a rolling update of a group to the plan.
func (f *Facts) planRoll(group string) {
	change := diff.Change{Ref: groupRef(group), Effect: diff.Roll}
	for _, m := range f.State.Instances {
		if m.Group == groupRef(group) {
			change.Old = append(change.Old, diff.OldInstance{Instance: m, Reason: "made from an older template"})
		}
	}
	f.Plan.Changes = append(f.Plan.Changes, change)
	step := order.Step{Change: change}
	if letter, control := strings.CutPrefix(group, "master-"); control {
		step.Zone = "us-east-1" + letter
	}
	f.Steps = append(f.Steps, step)
}

// setNodeNotReady marks the control-plane node in us-east-1b as not ready, and sets the age of its instance.
func (f *Facts) setNodeNotReady(age time.Duration, reasons ...string) {
	m := &f.ControlPlane.Value.Status.Nodes[1]
	m.Launched = testTime.Add(-age)
	for _, s := range reasons {
		m.NotReady = append(m.NotReady, awsWait(s))
	}
}

func awsWait(text string) condition.Condition {
	return condition.Condition{Code: "Invented", Who: condition.AWS, Before: text}
}

// displayedWait is a condition as it is shown to users.
type displayedWait struct {
	What         string
	Who          condition.Actor
	Action       string
	Since, Until time.Time
}

func withDrain(change func(*Drain)) func(*Facts) {
	return func(f *Facts) {
		d := Drain{Node: kube.Node{Name: "node-1", Draining: testTime.Add(-10 * time.Minute)}, Group: groupRef("nodes")}
		change(&d)
		f.Drains = []Drain{d}
	}
}

// waitReasons returns all wait reasons that the status would show.
func waitReasons(f Facts) []condition.Condition {
	all := f.expectedReport().WaitReasons()
	if why := f.unattendedReason(); why.Code != "" && len(all) == 0 {
		return []condition.Condition{why}
	}
	return all
}

func TestSteadyClusterHasNoWaitReasons(t *testing.T) {
	if waits := waitReasons(steadyFacts(t)); len(waits) > 0 {
		t.Errorf("wait reasons = %v, want none", waits)
	}
}

func TestPendingChangesWithoutAProcessReportServiceNotRunning(t *testing.T) {
	for name, c := range map[string]struct {
		setup func(*Facts)
		want  condition.Code
	}{
		"no process":    {func(*Facts) {}, condition.ServiceNotRunning},
		"the service":   {func(f *Facts) { f.Service.Running = true }, ""},
		"quorate apply": {func(f *Facts) { f.LeaseHolder.Value.Text = "quorate apply" }, ""},
		"a pause":       {func(f *Facts) { f.Cluster.Policy.Paused = "the sale" }, ""},
	} {
		f := steadyFacts(t)
		f.planRoll("nodes")
		if c.setup(&f); f.unattendedReason().Code != c.want {
			t.Errorf("%s: got %q, want %q", name, f.unattendedReason().Code, c.want)
		}
	}
}

func TestServiceStatusIsCurrentOnlyForTheSameManifests(t *testing.T) {
	for name, c := range map[string]struct {
		setup func(*Facts)
		want  bool
	}{
		"the same manifests":    {func(*Facts) {}, true},
		"it has no valid ones":  {func(f *Facts) { f.Service.Digest = "" }, true},
		"other manifests":       {func(f *Facts) { f.Digest = "2" }, false},
		"it is dead":            {func(f *Facts) { f.Service.Running = false }, false},
		"it found no change":    {func(f *Facts) { f.Service.Status.Sync = status.Synced }, false},
		"it misses a pause":     {func(f *Facts) { f.Cluster.Policy.Paused = "the sale" }, false},
		"quorate apply is busy": {func(f *Facts) { f.LeaseHolder.Value.ByCommand = true }, false},
	} {
		f := Facts{Digest: "1", Service: Service{Running: true, Stored: status.Stored{Digest: "1", Status: status.Status{Sync: status.Blocked}}}}
		if c.setup(&f); f.isServiceCurrent() != c.want {
			t.Errorf("%s: want isServiceCurrent to be %t", name, c.want)
		}
	}
}

const noAccessRemedy = "give access to AWS and to etcd (--keys-from-state and access to Kubernetes, or --proxy), or try again in a moment"

func TestWaitReasonsNameTheActorAndTheRemedy(t *testing.T) {
	stuck := kube.DrainBlocker{Budget: "shop/web", Pods: []string{"shop/web-1"}, Permanent: true, Reason: "it wants 2 of 2 pods healthy at all times"}
	for name, c := range map[string]struct {
		setup func(*Facts)
		want  []displayedWait
	}{
		"a control-plane node boots": {func(f *Facts) {
			f.setNodeNotReady(2*time.Minute, "volume/b.etcd-main is not attached to instance i-b yet", "member b of etcd main is unhealthy")
		}, []displayedWait{
			{What: "control plane in us-east-1b: volume/b.etcd-main is not attached to instance i-b yet; member b of etcd main is unhealthy",
				Since: testTime.Add(-2 * time.Minute), Until: testTime.Add(13 * time.Minute), Who: condition.Service},
		}},
		"a control-plane node does not come back": {func(f *Facts) { f.setNodeNotReady(20*time.Minute, "member b of etcd main is unhealthy") }, []displayedWait{
			{What: "control plane in us-east-1b: member b of etcd main is unhealthy", Since: testTime.Add(-20 * time.Minute), Who: condition.Operator,
				Action: "instance i-b is not ready after 15 min; read its boot log: aws ec2 get-console-output --latest --instance-id i-b"},
		}},
		"a control-plane node has no instance": {func(f *Facts) {
			f.ControlPlane.Value.Status.Nodes[1] = controlplane.Node{Group: groupRef("master-b"), Zone: "us-east-1b", NotReady: []condition.Condition{condition.Of(condition.InstancesMiscounted, "group", groupRef("master-b"), "count", 0)}}
		}, []displayedWait{{What: "control plane in us-east-1b: autoscaling-group/master-b has 0 instances instead of one", Who: condition.AWS, Action: "see the group's recent activity: quorate check"}}},
		"a roll has halted": {func(f *Facts) {
			f.setNodeNotReady(time.Hour, "member b of etcd main is unhealthy")
			f.ControlPlane.Value.Advice = []repair.Advice{{Verb: repair.Wait, Group: groupRef("master-b"), Reason: awsWait("halted: us-east-1b did not recover").WithActor(condition.Author).WithSince(testTime.Add(-time.Hour))}}
		}, []displayedWait{{What: "halted: us-east-1b did not recover", Since: testTime.Add(-time.Hour), Who: condition.Author}}},
		"quorate is about to repair it": {func(f *Facts) {
			f.ControlPlane.Value.Advice = []repair.Advice{{Verb: repair.Detach, Group: groupRef("master-b"), Reason: awsWait("volume/b is still attached to instance i-0: it is detached").WithActor(condition.Service).WithPeriod(time.Time{}, testTime.Add(time.Minute))}}
		}, []displayedWait{{What: "volume/b is still attached to instance i-0: it is detached", Until: testTime.Add(time.Minute), Who: condition.Service}}},
		"several versions are to go": {func(f *Facts) {
			f.Plan.UpgradeStep = &diff.UpgradeStep{Number: 1, Total: 2, Version: "1.35.4", Next: []string{"1.36.3"}}
		}, []displayedWait{
			{What: "Kubernetes upgrades one minor version at a time: upgrade step 1 of 2: 1.35.4 now, then 1.36.3", Who: condition.Service},
		}},
		"nobody can look": {func(f *Facts) { f.ControlPlane.Unknown = "AWS is throttling" }, []displayedWait{
			{What: "the control plane cannot be observed: AWS is throttling", Who: condition.Operator, Action: noAccessRemedy},
		}},
		"nobody can ask etcd": {func(f *Facts) {
			for i := range f.ControlPlane.Value.Status.Nodes { // the nodes are past their boot timeout
				n := &f.ControlPlane.Value.Status.Nodes[i]
				n.NotReady = []condition.Condition{condition.Of(condition.EtcdMemberUnknown, "member", n.Zone[9:], "etcd", "main", "why", ": no route to host")}
				f.ControlPlane.Value.Advice = append(f.ControlPlane.Value.Advice, repair.Advice{Verb: repair.Wait, Group: n.Group, Reason: condition.Of(condition.ControlPlaneNoAnswer, "why", n.NotReady[0]).WithSubject(n.Group)})
			}
		}, []displayedWait{
			{What: "the control plane cannot be observed: the health of member a of etcd main is unknown: no route to host", Who: condition.Operator, Action: noAccessRemedy},
		}},
		"pods end": {withDrain(func(*Drain) {}), []displayedWait{{What: "the drain of node node-1: its pods are terminating", Since: testTime.Add(-10 * time.Minute), Who: condition.Service}}},
		"a budget blocks for ever": {withDrain(func(d *Drain) { d.Blockers, d.Owners = []kube.DrainBlocker{stuck}, []string{"Deployment/web"} }), []displayedWait{
			{What: "the drain of node node-1 is blocked by PodDisruptionBudget shop/web (pods shop/web-1): it wants 2 of 2 pods healthy at all times", Since: testTime.Add(-10 * time.Minute),
				Who: "Deployment/web", Action: "let its owner run more pods, or allow one to be unavailable"},
		}},
		"a pod that nobody makes again": {withDrain(func(d *Drain) {
			d.Blockers = []kube.DrainBlocker{{Pods: []string{"shop/lonely"}, Permanent: true, Reason: "no controller would recreate it elsewhere"}}
		}), []displayedWait{{What: "the drain of node node-1 is blocked by pod shop/lonely: no controller would recreate it elsewhere", Since: testTime.Add(-10 * time.Minute), Who: condition.Operator, Action: "let its owner move or delete the pod"}}},
		"a drain that ends by force": {func(f *Facts) {
			withDrain(func(*Drain) {})(f)
			f.Cluster.Rolling = map[topology.Ref]topology.RollingUpdate{groupRef("nodes"): {ForceAfter: time.Hour}}
		}, []displayedWait{{What: "the drain of node node-1: its pods are terminating; then it is drained by force (quorate.dev/drain-force-after)", Since: testTime.Add(-10 * time.Minute), Until: testTime.Add(50 * time.Minute), Who: condition.Service}}},
		"a node that was set aside": {withDrain(func(d *Drain) { d.Node.Draining, d.Node.DrainPostponed = time.Time{}, true }), []displayedWait{
			{What: "the drain of node node-1 is postponed, and other nodes go first: pods could not be evicted", Who: condition.Service},
		}},
		"workers that start": {func(f *Facts) {
			f.State.Instances[3].Lifecycle, f.State.Instances[3].Launched = "Pending", testTime.Add(-time.Minute)
		}, []displayedWait{
			{What: "nodes has 1 of at least 2 instances in service", Since: testTime.Add(-time.Minute), Until: testTime.Add(14 * time.Minute), Who: condition.AWS, Action: "see the group's recent activity: quorate check"},
		}},
		"workers that do not": {func(f *Facts) { f.State.Instances = f.State.Instances[:4] }, []displayedWait{
			{What: "nodes has 1 of at least 2 instances in service", Who: condition.AWS, Action: "see the group's recent activity: quorate check"},
		}},
		"only changes": {func(f *Facts) {
			f.Steps = []order.Step{{Change: diff.Change{Ref: groupRef("nodes"), Effect: diff.InPlace}}}
		}, []displayedWait{
			{What: "1 change is to be made: autoscaling-group/nodes; no service is running for this cluster", Who: condition.Operator, Action: "start the service, or run quorate apply"},
		}},
		"the bucket is away": {func(f *Facts) { f.LeaseHolder.Unknown = "S3 is throttling" }, []displayedWait{
			{What: "the cluster's lease cannot be read, so nothing is changed: S3 is throttling", Who: condition.Operator, Action: "make its lease in the state store readable: docs/reference/iam-permissions.md"},
		}},
		"somebody is at work": {func(f *Facts) {
			f.Steps, f.LeaseHolder.Value.Text = []order.Step{{Change: diff.Change{Ref: groupRef("nodes"), Effect: diff.InPlace}}, {}}, "quorate apply on a (process 4711) holds the lease"
		}, []displayedWait{{What: "2 changes are to be made, first autoscaling-group/nodes; quorate apply on a (process 4711) holds the lease", Who: condition.Service}}},
	} {
		t.Run(name, func(t *testing.T) {
			f := steadyFacts(t)
			c.setup(&f)
			var got []displayedWait
			for _, w := range waitReasons(f) {
				got = append(got, displayedWait{w.String(), w.Who, w.Remedy(), w.Since, w.Until})
			}
			if d := cmp.Diff(c.want, got); d != "" {
				t.Errorf("(-want +got):\n%s", d)
			}
		})
	}
}

func TestRollReportsProgressAndTheQuorumVerdict(t *testing.T) {
	f := steadyFacts(t)
	f.planRoll("master-b")
	f.planRoll("master-c")
	f.planRoll("nodes")
	got := waitReasons(f)
	if !strings.HasPrefix(got[0].String(), "control plane: 1 of 3 instances are up to date; cannot replace us-east-1b: ") {
		t.Errorf("first wait reason = %q, want the control plane's progress", got[0].String()) // the facts have no etcd status, so the quorum gate is closed
	}
	if !got[0].Who.IsPerson() || got[0].Remedy() == "" {
		t.Errorf("actor = %s, remedy = %q; want a user and a remedy, because waiting does not open the gate", got[0].Who, got[0].Remedy())
	}
	if got[1].String() != "workers: 0 of 2 instances are up to date" || len(got) != 2 {
		t.Errorf("wait reasons = %v, want two, the second with the workers' progress", got)
	}
}

func TestWaitReasonNamesTheNextZoneInThePlan(t *testing.T) {
	f := steadyFacts(t)
	f.planRoll("master-c") // the etcd leader is in zone a, which therefore goes last
	f.planRoll("master-a")
	if got := waitReasons(f)[0].String(); !strings.HasPrefix(got, "control plane: 1 of 3 instances are up to date; cannot replace us-east-1c: ") {
		t.Errorf("wait reason = %q, want it to name us-east-1c", got)
	}
}

// fakeKubernetes has one node that is being drained, and one that is not.
type fakeKubernetes struct{ err error }

func (k fakeKubernetes) Nodes(context.Context) (map[string]kube.Node, error) {
	return map[string]kube.Node{"i-1": {Name: "one", Draining: testTime}, "i-2": {Name: "two"}}, k.err
}

func (fakeKubernetes) System(context.Context) (kube.System, error) { return kube.System{}, nil }

func (fakeKubernetes) DryRunDrain(_ context.Context, groups []kube.NodeGroup) ([][]kube.DrainBlocker, error) {
	return [][]kube.DrainBlocker{{{Pods: []string{"shop/" + groups[0].Nodes[0].Name}}}}, nil
}

func (fakeKubernetes) Owners(_ context.Context, pods []string) ([]string, error) {
	return []string{"Deployment/" + strings.TrimPrefix(pods[0], "shop/")}, nil
}

func TestDrainsAreGatheredWithTheirOwners(t *testing.T) {
	planned := reconcile.Planned{State: steadyFacts(t).State}
	got := Sources{Kubernetes: fakeKubernetes{}}.gatherDrains(t.Context(), planned)
	if len(got) != 1 || got[0].Node.Name != "one" || got[0].Group != groupRef("nodes") || !slices.Equal(got[0].Owners, []string{"Deployment/one"}) {
		t.Errorf("drains = %+v, want node one with the owner Deployment/one", got)
	}
	if got = (Sources{Kubernetes: fakeKubernetes{errors.New("it is down")}}).gatherDrains(t.Context(), planned); got[0].ReadError != "it is down" {
		t.Errorf("drains = %+v, want the read error", got)
	}
}

func TestDrainNotObservedIsReportedOnlyIfTheControlPlaneIsUp(t *testing.T) {
	f := steadyFacts(t)
	f.Drains = []Drain{{ReadError: "no route to host"}}
	isDrainNotObserved := func(c condition.Condition) bool { return c.Code == condition.DrainNotObserved }
	if all := waitReasons(f); !slices.ContainsFunc(all, isDrainNotObserved) {
		t.Errorf("wait reasons = %v, want DrainNotObserved", all)
	}
	for i := range f.ControlPlane.Value.Status.Nodes {
		f.ControlPlane.Value.Status.Nodes[i].NotReady = []condition.Condition{awsWait("it boots")}
	}
	if all := waitReasons(f); slices.ContainsFunc(all, isDrainNotObserved) || len(all) == 0 {
		t.Errorf("wait reasons while the control plane boots = %v, want some, but not DrainNotObserved", all)
	}
}
