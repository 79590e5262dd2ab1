package resource

import (
	"errors"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/sketchtest"
)

// Resources created from a manifest must be observed exactly as desired, and deleted ones must be gone. If apply and actual
// disagree about any field, the plan never becomes empty.
func TestAppliedResourcesAreObservedAsDesired(t *testing.T) {
	private, err := os.ReadFile("../../desired/testdata/clusters/private.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for name, manifest := range map[string][]byte{"public": examples.HA, "private": private} {
		t.Run(name, func(t *testing.T) {
			cluster := clusterOf(t, manifest)
			w := simulatedWorld(t, cluster.Region)
			w.env.cluster = cluster.Name
			w.converge(t, cluster, cluster.Topology)
			w.converge(t, cluster, mapTopology(t, cluster.Topology, change))
			w.converge(t, cluster, mapTopology(t, cluster.Topology, growVolume)) // reverts everything but the volumes, which cannot shrink
			w.tearDown(t, cluster)
		})
	}
}

func clusterOf(t *testing.T, manifest []byte) desired.Cluster {
	t.Helper()
	return sketchtest.Cluster(t, string(manifest))
}

func (w *world) observe(t *testing.T, cluster desired.Cluster) actual.State {
	t.Helper()
	scope := discovery.Scope{Cluster: cluster.Name, Region: cluster.Region}
	for _, record := range topology.Of[topology.DNSRecord](cluster.Topology) {
		scope.Zone, scope.Records = record.Zone, append(scope.Records, record.Ref())
	}
	for _, template := range topology.Of[topology.LaunchTemplate](cluster.Topology) {
		scope.Images = append(scope.Images, template.Image)
	}
	state, err := discovery.Observe(t.Context(), w.env.clients, scope)
	if err != nil {
		t.Fatal(err)
	}
	return state
}

// maxReconciles limits how often a test reconciles while waiting for AWS.
const maxReconciles = 16

// converge reconciles until the plan is empty.
func (w *world) converge(t *testing.T, cluster desired.Cluster, want topology.Topology) {
	t.Helper()
	for range maxReconciles {
		state := w.observe(t, cluster)
		if len(state.Leftovers) > 0 {
			t.Fatalf("unexpected leftovers: %v", state.Leftovers)
		}
		plan := planner.Between(diff.Policy{}, want, state.Topology, nil)
		if plan.Empty() {
			return
		}
		w.ids = state.Bindings.Clone()
		w.runSteps(t, plan)
		w.settle(t)
	}
	for _, c := range planner.Between(diff.Policy{}, want, w.observe(t, cluster).Topology, nil).Changes {
		t.Errorf("after %d reconciles the plan still has %s %s: %+v", maxReconciles, c.Effect, c.Ref, c.Fields)
	}
	t.FailNow()
}

// runSteps runs the steps of a plan, and skips those that depend on a waiting step. A group is pinned to its new template version
// immediately, because these tests do not cover instances.
func (w *world) runSteps(t *testing.T, plan diff.Plan) {
	t.Helper()
	handlers, waiting := kindHandlers(w.env), map[topology.Ref]bool{}
	for _, step := range order.Steps(plan, nil) {
		h, c := handlers[step.Change.Ref.Kind], step.Change
		if slices.ContainsFunc(step.After, func(r topology.Ref) bool { return waiting[r] }) {
			waiting[c.Ref] = true
			continue
		}
		var newIDs topology.Bindings
		var err error
		switch c.Effect {
		case diff.Create:
			newIDs, err = h.create(t.Context(), c.Want, w.ids)
		case diff.InPlace:
			newIDs, err = h.update(t.Context(), c, w.ids)
		case diff.Delete:
			if c.Ref.Kind == topology.KindAutoScalingGroup {
				w.deleteGroup(t, c.Ref)
				break
			}
			err = h.remove(t.Context(), c.Have, w.ids)
		case diff.Retire:
			err = volumeDeleter{w.env.clients.EC2, testCluster, time.Now}.advanceDeletion(t.Context(), c.Have.(topology.Volume), w.ids)
		case diff.Roll:
			if newIDs, err = h.update(t.Context(), c, w.ids); err == nil {
				err = New(Config{Clients: w.env.clients, Bindings: w.ids}).FollowLatest(t.Context(), c.Want.(topology.AutoScalingGroup))
			}
		default:
			t.Fatalf("unexpected change %s %s: %s", c.Effect, c.Ref, c.Reason)
		}
		w.recordIDs(newIDs)
		if wait, waits := errors.AsType[*condition.WaitError](err); waits {
			t.Logf("%s %s waits: %s", c.Effect, c.Ref, wait.Reason)
			waiting[c.Ref] = true
			continue
		}
		if errors.Is(err, errResponseLost) {
			waiting[c.Ref] = true
			continue
		}
		if err != nil {
			t.Fatalf("%s %s: %v", c.Effect, c.Ref, err)
		}
	}
}

// mapTopology applies change to every resource, and updates each group's template digest to match.
func mapTopology(t *testing.T, from topology.Topology, change func(topology.Resource) topology.Resource) topology.Topology {
	t.Helper()
	digests := map[topology.Ref]string{}
	var resources []topology.Resource
	for ref, r := range from.All() {
		r = change(r)
		if template, ok := r.(topology.LaunchTemplate); ok {
			digests[ref] = template.Digest()
		}
		if group, ok := r.(topology.AutoScalingGroup); ok {
			group.Template = digests[group.LaunchTemplate]
			r = group
		}
		resources = append(resources, r)
	}
	result, err := topology.New(resources...)
	if err != nil {
		t.Fatal(err)
	}
	return result
}

var blueTeamTag = topology.Tags{"team": "blue"}

func growVolume(r topology.Resource) topology.Resource {
	if v, ok := r.(topology.Volume); ok {
		v.SizeGiB, v.IOPS, v.Throughput, v.Tags = v.SizeGiB+10, v.IOPS+500, v.Throughput+25, v.Tags.With(blueTeamTag)
		return v
	}
	return r
}

// change modifies the fields of a resource that can be updated in place.
func change(r topology.Resource) topology.Resource {
	switch v := r.(type) {
	case topology.Volume:
		return growVolume(v)
	case topology.VPC:
		v.DNSHostnames, v.Tags = false, v.Tags.With(blueTeamTag)
		return v
	case topology.Subnet:
		v.HostnameType, v.ResourceNameA, v.Tags = "ip-name", false, v.Tags.With(blueTeamTag)
		return v
	case topology.RouteTable:
		v.Tags = v.Tags.With(blueTeamTag)
		return v
	case topology.SecurityGroupRule:
		v.Tags = v.Tags.With(blueTeamTag)
		return v
	case topology.IAMRole:
		v.TrustPolicy, v.Tags = aRole().TrustPolicy, v.Tags.With(blueTeamTag)
		v.InlinePolicies = append(slices.Clone(v.InlinePolicies), topology.InlinePolicy{Name: "zz", Document: otherPolicy})
		v.ManagedPolicies, v.PermissionsBoundary = []string{managedPolicyARN("first")}, someBoundary
		return v
	case topology.InstanceProfile:
		v.Tags = v.Tags.With(blueTeamTag)
		return v
	case topology.Queue:
		v.Retention, v.Policy, v.Tags = 600, queuePolicyFor("sns.amazonaws.com"), v.Tags.With(blueTeamTag)
		return v
	case topology.EventRule:
		v.Pattern, v.Enabled, v.Tags = `{"source":["aws.ec2"]}`, false, v.Tags.With(blueTeamTag)
		return v
	case topology.LifecycleHook:
		v.DefaultResult, v.Heartbeat = "ABANDON", 600
		return v
	case topology.TargetGroup:
		v.HealthInterval, v.DeregistrationDelay, v.ConnectionTermination, v.Tags = 30, 60, !v.ConnectionTermination, v.Tags.With(blueTeamTag)
		return v
	case topology.LoadBalancer:
		v.CrossZone, v.Tags = !v.CrossZone, v.Tags.With(blueTeamTag)
		return v
	case topology.LaunchTemplate:
		v.HTTPHopLimit, v.Monitoring, v.EBSOptimized, v.CPUCredits, v.Tenancy = 4, true, true, "unlimited", "default"
		v.BlockDevices = append(slices.Clone(v.BlockDevices),
			topology.BlockDevice{Device: "/dev/sdx", Type: "io2", SizeGiB: 10, IOPS: 1000, Encrypted: true, DeleteOnTermination: true},
			topology.BlockDevice{Device: "/dev/sdy", Ephemeral: "ephemeral0"})
		v.Tags = v.Tags.With(blueTeamTag)
		return v
	case topology.AutoScalingGroup:
		v.MaxInstanceLifetime, v.CapacityRebalance, v.ProtectFromScaleIn = 86400, true, true
		v.Metrics, v.SuspendedProcesses, v.Tags = v.Metrics[1:], []string{"AZRebalance"}, v.Tags.With(blueTeamTag)
		return v
	}
	return r
}

// tearDown deletes the cluster and checks that nothing remains.
func (w *world) tearDown(t *testing.T, cluster desired.Cluster) {
	t.Helper()
	for range maxReconciles {
		state := w.observe(t, cluster)
		plan := diff.Teardown(state.Topology, state.Instances)
		if plan.Empty() {
			break
		}
		w.ids = state.Bindings.Clone()
		w.runSteps(t, plan)
		w.settle(t)
	}
	for ref := range w.observe(t, cluster).Topology.All() {
		t.Errorf("%s still exists after the teardown", ref)
	}
}
