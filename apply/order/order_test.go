package order

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

func subnet(name string) topology.Subnet {
	return topology.Subnet{Name: name, VPC: topology.VPC{Name: "ha"}.Ref()}
}

func controlPlane(zone string) topology.AutoScalingGroup {
	return topology.AutoScalingGroup{Name: "master-" + zone, Role: topology.ControlPlane, Zones: []string{zone},
		LaunchTemplate: template("master-" + zone).Ref(), Subnets: []topology.Ref{subnet(zone).Ref()}}
}

func workers() topology.AutoScalingGroup {
	return topology.AutoScalingGroup{Name: "nodes", Role: topology.Worker, Zones: []string{"a", "b", "c"}, LaunchTemplate: template("nodes").Ref()}
}

func template(name string) topology.LaunchTemplate { return topology.LaunchTemplate{Name: name} }

func change(effect diff.Effect, r topology.Resource) diff.Change {
	c := diff.Change{Ref: r.Ref(), Effect: effect, Want: r, Have: r}
	switch effect {
	case diff.Create:
		c.Have = nil
	case diff.Delete:
		c.Want = nil
	}
	return c
}

// mixedPlan returns a plan that has creations, updates, rollouts, deletions and a forbidden change.
func mixedPlan() diff.Plan {
	return diff.Plan{Changes: []diff.Change{
		change(diff.Create, topology.VPC{Name: "ha"}),
		change(diff.Create, subnet("a")),
		change(diff.Create, subnet("b")),
		change(diff.InPlace, template("master-a")),
		change(diff.InPlace, template("nodes")),
		change(diff.Roll, controlPlane("c")),
		change(diff.Roll, controlPlane("a")),
		change(diff.Roll, controlPlane("b")),
		change(diff.Roll, workers()),
		change(diff.InPlace, topology.AutoScalingGroup{Name: "bastions", Role: topology.Bastion}),
		change(diff.Delete, topology.VPC{Name: "old"}),
		change(diff.Delete, topology.Subnet{Name: "old", VPC: topology.VPC{Name: "old"}.Ref()}),
		change(diff.Forbid, topology.Volume{Name: "v"}),
	}}
}

func position(t *testing.T, steps []Step, name string) int {
	t.Helper()
	i := slices.IndexFunc(steps, func(s Step) bool { return s.Change.Ref.String() == name })
	if i < 0 {
		t.Fatalf("the plan has no step for %s", name)
	}
	return i
}

func TestAnyShuffleGivesTheSameSteps(t *testing.T) {
	want := Steps(mixedPlan(), nil)
	source := rand.New(rand.NewPCG(1, 2))
	for range 1000 {
		plan := mixedPlan()
		source.Shuffle(len(plan.Changes), func(i, j int) { plan.Changes[i], plan.Changes[j] = plan.Changes[j], plan.Changes[i] })
		if d := cmp.Diff(want, Steps(plan, nil), cmpopts.EquateComparable(netip.Prefix{})); d != "" {
			t.Fatalf("shuffling the changes altered the steps (-want +got):\n%s", d)
		}
	}
}

func TestEveryStepComesAfterItsDependencies(t *testing.T) {
	steps := Steps(mixedPlan(), nil)
	for i, s := range steps {
		for _, earlier := range s.After {
			if position(t, steps, earlier.String()) >= i {
				t.Errorf("%s waits for %s, which is not an earlier step", s.Change.Ref, earlier)
			}
		}
		if s.OrderReason == "" {
			t.Errorf("%s has no OrderReason", s.Change.Ref)
		}
	}
}

// A control plane that sees the new hash together with the old manifest applies the old manifest, and never the new one.
func TestTheChannelIsWrittenAfterItsAddonsAndBeforeAnyRoll(t *testing.T) {
	channel, addon := topology.StoreFile{Path: topology.BootstrapChannel}, topology.StoreFile{Path: "addons/coredns.addons.k8s.io/k8s-1.12.yaml"}
	steps := Steps(diff.Plan{Changes: []diff.Change{change(diff.InPlace, channel), change(diff.InPlace, addon), change(diff.Roll, controlPlane("a"))}}, nil)
	got := map[topology.Ref][]topology.Ref{}
	for _, s := range steps {
		got[s.Change.Ref] = s.After
	}
	want := map[topology.Ref][]topology.Ref{addon.Ref(): nil, channel.Ref(): {addon.Ref()}, controlPlane("a").Ref(): {channel.Ref()}}
	if d := cmp.Diff(want, got); d != "" {
		t.Error(d)
	}
}

func TestTheClustersManifestIsWrittenAfterTheChannel(t *testing.T) {
	channel := topology.StoreFile{Path: topology.BootstrapChannel}
	manifest := topology.StoreFile{Path: topology.ClusterManifest}

	steps := Steps(diff.Plan{Changes: []diff.Change{change(diff.InPlace, channel), change(diff.InPlace, manifest)}}, nil)

	if last := steps[len(steps)-1]; last.Change.Ref != manifest.Ref() || !slices.Contains(last.After, channel.Ref()) {
		t.Errorf("the last step is %s, after %v; want the manifest, after the channel", last.Change.Ref, last.After)
	}
}

func TestControlPlaneZonesAreChained(t *testing.T) {
	var zones []string
	steps := Steps(mixedPlan(), nil)
	for _, s := range steps {
		if s.Zone == "" {
			continue
		}
		if len(zones) > 0 {
			previous := controlPlane(zones[len(zones)-1]).Ref()
			if !slices.Equal(s.After, []topology.Ref{previous}) {
				t.Errorf("zone %s waits for %v, want %s", s.Zone, s.After, previous)
			}
		}
		zones = append(zones, s.Zone)
	}
	if got := strings.Join(zones, ""); got != "abc" {
		t.Errorf("zone order = %q, want abc", got)
	}
}

func TestWorkersFollowTheControlPlane(t *testing.T) {
	steps := Steps(mixedPlan(), nil)
	nodes := steps[position(t, steps, "autoscaling-group/nodes")]
	if !slices.Contains(nodes.After, controlPlane("c").Ref()) {
		t.Errorf("workers wait for %v, want the last control-plane group", nodes.After)
	}
}

func TestGroupIsCreatedAfterAllOtherResources(t *testing.T) {
	plan := diff.Plan{Changes: []diff.Change{
		change(diff.Create, controlPlane("a")),
		change(diff.Create, template("master-a")),
		change(diff.Create, topology.SecurityGroupRule{Protocol: "tcp"}),
		change(diff.Create, topology.Volume{Name: "v"}),
	}}
	steps := Steps(plan, nil)
	if last := steps[len(steps)-1]; last.Change.Ref.Kind != topology.KindAutoScalingGroup || len(last.After) != 3 {
		t.Errorf("the last step is %s after %v, want the group after the other three steps", last.Change.Ref, last.After)
	}
}

func TestInternetFacingResourcesDependOnTheGateway(t *testing.T) {
	gateway := topology.InternetGateway{Name: "ha"}
	for _, facing := range []topology.Resource{topology.NATGateway{Name: "a"}, topology.LoadBalancer{Name: "api"}} {
		steps := Steps(diff.Plan{Changes: []diff.Change{change(diff.Create, facing), change(diff.InPlace, gateway)}}, nil)
		if last := steps[1]; last.Change.Ref != facing.Ref() || !slices.Contains(last.After, gateway.Ref()) {
			t.Errorf("%s does not wait for the gateway", facing.Ref())
		}
		steps = Steps(diff.Plan{Changes: []diff.Change{change(diff.Delete, facing), change(diff.Delete, gateway)}}, nil)
		if last := steps[1]; last.Change.Ref != gateway.Ref() {
			t.Errorf("the gateway is deleted before %s", facing.Ref())
		}
	}
}

func TestRemovalsComeLastAndChildrenFirst(t *testing.T) {
	steps := Steps(mixedPlan(), nil)
	child, parent := position(t, steps, "subnet/old"), position(t, steps, "vpc/old")
	if parent != len(steps)-1 || child != len(steps)-2 {
		t.Errorf("the old subnet is step %d and the old VPC step %d of %d, want them last and in that order", child, parent, len(steps))
	}
	if !slices.Contains(steps[parent].After, steps[child].Change.Ref) {
		t.Errorf("the old VPC does not wait for its subnet")
	}
}

func TestForbiddenChangesProduceNoSteps(t *testing.T) {
	for _, s := range Steps(mixedPlan(), nil) {
		if s.Change.Effect == diff.Forbid {
			t.Errorf("the forbidden change of %s has a step", s.Change.Ref)
		}
	}
}

// An instance that launches before its group has the hook is terminated without a drain. So a hook is created right after its
// group, and no instance is replaced until all hooks exist.
func TestHooksAreCreatedAfterTheirGroupsAndBeforeRollouts(t *testing.T) {
	hook := func(g topology.AutoScalingGroup) topology.LifecycleHook {
		return topology.LifecycleHook{Name: "nth", Group: g.Ref()}
	}
	bastions := topology.AutoScalingGroup{Name: "bastions", Role: topology.Bastion, LaunchTemplate: template("bastions").Ref()}
	steps := Steps(diff.Plan{Changes: []diff.Change{
		change(diff.Create, subnet("a")),
		change(diff.Create, bastions),
		change(diff.Create, hook(bastions)),
		change(diff.Create, hook(controlPlane("a"))),
		change(diff.Roll, controlPlane("a")),
	}}, nil)
	newHook := steps[position(t, steps, "lifecycle-hook/bastions/nth")]
	if !slices.Equal(newHook.After, []topology.Ref{bastions.Ref()}) {
		t.Errorf("the hook of a new group waits for %v, want only that group", newHook.After)
	}
	roll := steps[position(t, steps, "autoscaling-group/master-a")]
	for _, h := range []topology.LifecycleHook{hook(bastions), hook(controlPlane("a"))} {
		if !slices.Contains(roll.After, h.Ref()) {
			t.Errorf("the rollout waits for %v, want it to wait for %s", roll.After, h.Ref())
		}
	}
}

// The hook is deleted only when the new group has Ready nodes.
func TestARenamedGroupIsCreatedBeforeTheOldLaunchHookIsDeleted(t *testing.T) {
	hook := topology.LifecycleHook{Name: topology.WarmPoolHookName, Group: workers().Ref(), Transition: topology.Launching}
	renamed := workers()
	renamed.Name = "others"
	steps := Steps(diff.Plan{Changes: []diff.Change{change(diff.Delete, hook), change(diff.Delete, workers()), change(diff.Create, renamed)}}, nil)
	if position(t, steps, hook.Ref().String()) < position(t, steps, renamed.Ref().String()) {
		t.Errorf("the new group waits for the hook: %v", steps)
	}
}

// An instance that is not configured for the launch hook would never complete it.
func TestLaunchHookIsCreatedAfterARolloutAndDeletedBeforeOne(t *testing.T) {
	hook := topology.LifecycleHook{Name: topology.WarmPoolHookName, Group: workers().Ref(), Transition: topology.Launching}
	onCreate := Steps(diff.Plan{Changes: []diff.Change{change(diff.Create, hook), change(diff.Roll, workers()), change(diff.InPlace, template("nodes"))}}, nil)
	if position(t, onCreate, hook.Ref().String()) < position(t, onCreate, workers().Ref().String()) || !slices.Contains(onCreate[2].After, workers().Ref()) {
		t.Errorf("the hook is created before the instances are configured for it: %v", onCreate)
	}
	onDelete := Steps(diff.Plan{Changes: []diff.Change{change(diff.Delete, hook), change(diff.Roll, workers()), change(diff.InPlace, template("nodes"))}}, nil)
	roll := onDelete[position(t, onDelete, workers().Ref().String())]
	if !slices.Contains(roll.After, hook.Ref()) {
		t.Errorf("instances that are not configured for the hook launch before it is deleted: %v", onDelete)
	}
}

// Rules and hooks are observed only while the queue exists. If the queue were deleted first, a reconcile after a crash would miss
// the remaining ones.
func TestRulesAndHooksAreDeletedBeforeTheQueue(t *testing.T) {
	queue := topology.Queue{Name: "ha-nth"}
	rule := topology.EventRule{Name: "ha-spot"}
	hook := topology.LifecycleHook{Name: "ha-nth", Group: workers().Ref(), Transition: topology.Terminating}
	steps := Steps(diff.Plan{Changes: []diff.Change{change(diff.Delete, queue), change(diff.Delete, rule), change(diff.Delete, hook)}}, nil)
	for _, s := range steps {
		if s.Change.Ref == queue.Ref() && !(slices.Contains(s.After, rule.Ref()) && slices.Contains(s.After, hook.Ref())) {
			t.Errorf("the queue is deleted after %v, want after the rule and the hook", s.After)
		}
	}
	if len(steps) != 3 {
		t.Errorf("got %d steps, want 3", len(steps))
	}
}

// Shared files are written before any launch template that needs them. etcd-manager reads the desired member count only once,
// when it sees a new instance.
func TestOrderOfStateStoreFiles(t *testing.T) {
	spec := topology.StoreFile{Path: "backups/etcd/main/control/etcd-cluster-spec"}
	addon, keys := topology.StoreFile{Path: "addons/bootstrap-channel.yaml"}, topology.StoreSecret{Path: "secrets/admin"}
	steps := Steps(diff.Plan{Changes: []diff.Change{
		change(diff.InPlace, spec), change(diff.InPlace, addon), change(diff.Create, keys), change(diff.Create, template("master-b")),
		change(diff.Create, controlPlane("b")), change(diff.Roll, controlPlane("a")), change(diff.Delete, topology.StoreFile{Path: "instancegroup/old"}),
	}}, Status{})
	checkOrder(t, steps, "store-secret/secrets/admin", "store-file/addons/bootstrap-channel.yaml", "launch-template/master-b",
		"autoscaling-group/master-b", "autoscaling-group/master-a", "store-file/instancegroup/old")
	checkOrder(t, steps, spec.Ref().String(), "autoscaling-group/master-b")
}

// checkOrder checks that each named step waits for the previous one, directly or transitively.
func checkOrder(t *testing.T, steps []Step, names ...string) {
	t.Helper()
	var waits func(from, to int) bool
	waits = func(from, to int) bool {
		return slices.ContainsFunc(steps[from].After, func(ref topology.Ref) bool {
			at := position(t, steps, ref.String())
			return at == to || waits(at, to)
		})
	}
	for i := range names[1:] {
		if first, then := position(t, steps, names[i]), position(t, steps, names[i+1]); !waits(then, first) {
			t.Errorf("%s does not wait for %s; it waits for %v", names[i+1], names[i], steps[then].After)
		}
	}
}

func TestAStricterHealthCheckFollowsTheRollAndACorrectedOnePrecedesIt(t *testing.T) {
	for oldPath, follows := range map[string]bool{"": true, "/wrong": false} {
		check := change(diff.InPlace, topology.TargetGroup{Name: "controller", HealthPath: "/healthz"})
		check.Have = topology.TargetGroup{Name: "controller", HealthPath: oldPath}
		roll := change(diff.Roll, controlPlane("a"))
		first, second := check.Ref, roll.Ref
		if follows {
			first, second = second, first
		}
		if last := Steps(diff.Plan{Changes: []diff.Change{check, roll}}, nil)[1]; last.Change.Ref != second || !slices.Contains(last.After, first) {
			t.Errorf("old path %q: wrong order: the last step is %s, after %v", oldPath, last.Change.Ref, last.After)
		}
	}
}
