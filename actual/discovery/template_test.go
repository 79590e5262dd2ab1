package discovery_test

import (
	"slices"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/internal/topology"
)

// A workerFixture is a cluster with one worker group, and the inputs that the group was created from.
type workerFixture struct {
	*world
	template string // launch template ID
	data     *ec2types.RequestLaunchTemplateData
	key      string
}

const workersName = "nodes." + cluster

// newWorkers creates a group of two instances that uses the given launch template version, such as "1" or "$Latest".
func newWorkers(w *world, version string) workerFixture {
	w.t.Helper()
	vpc := w.createVPC("172.20.0.0/16", baseTags(cluster))
	subnet := w.createSubnet(vpc, zones[0], "172.20.0.0/24", baseTags("a."+cluster))
	group := w.createSecurityGroup(vpc, workersName, baseTags(workersName))
	w.createRole(workersName, baseTags(workersName), nil)
	w.createInstanceProfile(workersName, workersName, baseTags(workersName))
	g := workerFixture{world: w, key: "kubernetes." + cluster + "-01:02"}
	w.importKeyPair(g.key, baseTags(cluster))
	tags := baseTags(workersName).With(topology.RoleTags(topology.Worker))
	g.data = w.templateData(topology.Worker, workersName, g.key, group, tags)
	g.template = w.createLaunchTemplate(workersName, g.data, tags)
	w.createGroup(workersName, g.template, version, subnet, 2, nil, tags)
	w.settle()
	return g
}

// observeGroup observes the cluster and returns the group's template, the group, the instances and the whole state.
func (g workerFixture) observeGroup() (topology.LaunchTemplate, topology.AutoScalingGroup, []topology.Instance, actual.State) {
	g.t.Helper()
	state := g.observe()
	template, found := topology.Find[topology.LaunchTemplate](state.Topology, topology.Ref{Kind: topology.KindLaunchTemplate, Name: workersName})
	if !found {
		g.t.Fatal("the launch template was not observed")
	}
	group, found := topology.Find[topology.AutoScalingGroup](state.Topology, topology.Ref{Kind: topology.KindAutoScalingGroup, Name: workersName})
	if !found {
		g.t.Fatal("the group was not observed")
	}
	return template, group, state.Instances, state
}

func TestAPinnedGroupStaysOnItsVersion(t *testing.T) {
	onSimulatorAndMoto(t, func(t *testing.T, w *world) {
		g := newWorkers(w, "1")
		first, _, _, _ := g.observeGroup()
		g.data.InstanceType = ec2types.InstanceTypeM5Large
		g.createTemplateVersion(g.template, g.data)

		template, group, instances, state := g.observeGroup()
		if template.InstanceType != "m5.large" {
			t.Errorf("the template's instance type is %s, want m5.large from its newest version", template.InstanceType)
		}
		if newest, _ := state.Bindings.ID(topology.Ref{Kind: topology.KindTemplateVersion, Name: workersName}); newest != "2" {
			t.Errorf("the newest version is %q, want 2", newest)
		}
		if group.Template != first.Digest() || group.Template == template.Digest() {
			t.Errorf("the group is pinned to %s, want the first version %s and not the newest %s", group.Template, first.Digest(), template.Digest())
		}
		if len(instances) != 2 {
			t.Fatalf("instances = %v, want 2", instances)
		}
		for _, m := range instances {
			if m.Template != first.Digest() || m.Group != group.Ref() || m.Role != topology.Worker {
				t.Errorf("instance = %+v, want a worker of the group with template %s", m, first.Digest())
			}
		}
	})
}

// kops sets its groups to $Latest.
func TestAGroupOnTheLatestVersionCountsAsPinnedToIt(t *testing.T) {
	onSimulatorAndMoto(t, func(t *testing.T, w *world) {
		g := newWorkers(w, "$Latest")
		old, _, _, _ := g.observeGroup()
		g.data.InstanceType = ec2types.InstanceTypeM5Large
		g.createTemplateVersion(g.template, g.data)
		template, group, instances, _ := g.observeGroup()
		if group.Template != template.Digest() {
			t.Errorf("the group's template digest is %s, want %s", group.Template, template.Digest())
		}
		for _, m := range instances {
			if m.Template != old.Digest() {
				t.Errorf("the template digest of instance %s is %s, want %s", m.ID, m.Template, old.Digest())
			}
		}
	})
}

func TestTemplateVersionsWithEqualContentHaveOneDigest(t *testing.T) {
	onSimulatorAndMoto(t, func(t *testing.T, w *world) {
		g := newWorkers(w, "1")
		g.createTemplateVersion(g.template, g.data)
		template, group, instances, _ := g.observeGroup()
		if group.Template != template.Digest() || instances[0].Template != template.Digest() {
			t.Errorf("digests of group %s, instance %s and template %s differ, want them equal", group.Template, instances[0].Template, template.Digest())
		}
	})
}

func TestInstanceOfDeletedTemplateVersionHasNoDigest(t *testing.T) {
	w := newSimulatorWorld(t)
	g := newWorkers(w, "$Latest")
	g.data.InstanceType = ec2types.InstanceTypeM5Large
	g.createTemplateVersion(g.template, g.data)
	must[*ec2.ModifyLaunchTemplateOutput](w)(w.EC2.ModifyLaunchTemplate(t.Context(), &ec2.ModifyLaunchTemplateInput{
		LaunchTemplateId: &g.template, DefaultVersion: aws.String("2"),
	}))
	must[*ec2.DeleteLaunchTemplateVersionsOutput](w)(w.EC2.DeleteLaunchTemplateVersions(t.Context(), &ec2.DeleteLaunchTemplateVersionsInput{
		LaunchTemplateId: &g.template, Versions: []string{"1"},
	}))
	template, group, instances, _ := g.observeGroup()
	if group.Template != template.Digest() {
		t.Errorf("the group's template digest is %s, want %s", group.Template, template.Digest())
	}
	for _, m := range instances {
		if m.Template != "" {
			t.Errorf("the template digest of instance %s is %s, want it empty", m.ID, m.Template)
		}
	}
}

// Instances keep running after their key pair is deleted, so there is no reason to replace them.
func TestDeletedKeyPairDoesNotMakeInstancesOutdated(t *testing.T) {
	onSimulatorAndMoto(t, func(t *testing.T, w *world) {
		g := newWorkers(w, "1")
		before, _, _, _ := g.observeGroup()
		must[*ec2.DeleteKeyPairOutput](w)(w.EC2.DeleteKeyPair(t.Context(), &ec2.DeleteKeyPairInput{KeyName: &g.key}))
		after, group, instances, _ := g.observeGroup()
		if after.KeyPair != topology.Given(g.key) {
			t.Errorf("the template's key pair is %s, want a given reference to the deleted key", after.KeyPair)
		}
		if group.Template != before.Digest() || instances[0].Template != before.Digest() {
			t.Errorf("the digest was %s and is now %s for the group and %s for the instance, want it unchanged", before.Digest(), group.Template, instances[0].Template)
		}
	})
}

func TestImageNotInManifestIsReportedByID(t *testing.T) {
	onSimulatorAndMoto(t, func(t *testing.T, w *world) {
		newWorkers(w, "1")
		state := w.observe(func(s *discovery.Scope) { s.Images = nil })
		template, _ := topology.Find[topology.LaunchTemplate](state.Topology, topology.Ref{Kind: topology.KindLaunchTemplate, Name: workersName})
		if template.Image != w.ami || template.BlockDevices[0].Device != topology.RootDevice {
			t.Errorf("got image %s, want %s; got block devices %+v, want the root device first", template.Image, w.ami, template.BlockDevices)
		}
	})
}

// Instances get the tags in a template's data. Tags on the template resource itself are left to users, except those that kops and
// Kubernetes read. This test does not run against moto, which returns only the tags that a template was created with.
func TestOnlyClusterTagsOnTemplateResourceAreObserved(t *testing.T) {
	g := newWorkers(newSimulatorWorld(t), "1")
	g.createTags(g.template, topology.Tags{"team": "blue", "kops.k8s.io/instancegroup": "other"})
	template, group, _, _ := g.observeGroup()
	if got, shown := template.Tags["team"]; shown {
		t.Errorf("the user's tag is observed as %q, want it omitted", got)
	}
	if got := template.Tags["kops.k8s.io/instancegroup"]; got != "other | (none)" {
		t.Errorf("the cluster's tag is %q, want \"other | (none)\"", got)
	}
	if _, onGroup := group.Tags["kops.k8s.io/instancegroup"]; onGroup {
		t.Error("the group got a tag of its template")
	}
}

func TestGroupTagThatIsNotPropagatedIsObserved(t *testing.T) {
	onSimulatorAndMoto(t, func(t *testing.T, w *world) {
		g := newWorkers(w, "1")
		g.tagGroup(workersName, "team", "blue")
		_, group, _, _ := g.observeGroup()
		if got := group.Tags["team"]; got != "blue (not passed on to instances)" {
			t.Errorf("the group's tag is %q, want its value and a note that it is not propagated", got)
		}
	})
}

func TestDetachedInstanceHasNoGroup(t *testing.T) {
	onSimulatorAndMoto(t, func(t *testing.T, w *world) {
		g := newWorkers(w, "1")
		_, _, instances, _ := g.observeGroup()
		g.detachInstance(workersName, instances[0].ID)
		_, _, after, _ := g.observeGroup()
		i := slices.IndexFunc(after, func(m topology.Instance) bool { return m.ID == instances[0].ID })
		if i < 0 {
			t.Fatal("the detached instance was not observed")
		}
		if m := after[i]; !m.Group.IsZero() || m.InService() || m.Template != instances[0].Template {
			t.Errorf("instance = %+v, want no group, not in service, and the same template", m)
		}
	})
}

// This test does not run against moto, which has no load balancers of other owners.
func TestClassicELBsOfGroupAreSorted(t *testing.T) {
	w := newSimulatorWorld(t)
	g := newWorkers(w, "1")
	for _, name := range []string{"web", "api"} {
		w.region.AddClassicLoadBalancer(name)
		must[*autoscaling.AttachLoadBalancersOutput](w)(w.AutoScaling.AttachLoadBalancers(t.Context(), &autoscaling.AttachLoadBalancersInput{
			AutoScalingGroupName: aws.String(workersName), LoadBalancerNames: []string{name},
		}))
	}
	if _, group, _, _ := g.observeGroup(); !slices.Equal(group.ClassicLoadBalancers, []topology.Ref{topology.Given("api"), topology.Given("web")}) {
		t.Errorf("Classic load balancers = %v, want api and web in that order", group.ClassicLoadBalancers)
	}
}
