package discovery_test

import (
	"fmt"
	"maps"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/internal/topology"
)

func TestRulesOfMoreGroupsThanAFilterTakesAreRead(t *testing.T) {
	w := newSimulatorWorld(t)
	vpc := w.createVPC("172.20.0.0/16", baseTags(cluster))
	for n := range 201 {
		name := fmt.Sprintf("group-%d.%s", n, cluster)
		w.createSecurityGroup(vpc, name, baseTags(name))
	}

	if rules := topology.Of[topology.SecurityGroupRule](w.observe().Topology); len(rules) != 2*201 {
		t.Errorf("got %d rules, want the default IPv4 and IPv6 rules of each of 201 groups", len(rules))
	}
}

func TestMoreInstanceTypesThanAFilterTakesAreRead(t *testing.T) {
	newSimulatorWorld(t).observe(func(scope *discovery.Scope) {
		for n := range 201 {
			scope.InstanceTypes = append(scope.InstanceTypes, fmt.Sprintf("m5.%dxlarge", n))
		}
	})
}

// createWorkers creates the group "nodes" in the first zone, and returns the IDs of its instances.
func (w *world) createWorkers(count int32) (ids []string) {
	vpc := w.createVPC("172.20.0.0/16", baseTags(cluster))
	subnet := w.createSubnet(vpc, zones[0], "172.20.0.0/19", baseTags("nodes"))
	data := &ec2types.RequestLaunchTemplateData{ImageId: &w.ami, InstanceType: ec2types.InstanceTypeT3Medium}
	w.createGroup("nodes", w.createLaunchTemplate("nodes", data, baseTags("nodes")), "1", subnet, count, nil, nil)
	w.settle()

	for _, instance := range w.region.Instances() {
		ids = append(ids, instance.ID)
	}
	return ids
}

func TestALargeSurgeDoesNotHideAFailedLaunch(t *testing.T) {
	w := newSimulatorWorld(t)
	workers := w.createWorkers(60)
	must[*autoscaling.SuspendProcessesOutput](w)(w.AutoScaling.SuspendProcesses(t.Context(), &autoscaling.SuspendProcessesInput{
		AutoScalingGroupName: new("nodes"),
		ScalingProcesses:     []string{"HealthCheck"},
	}))

	w.region.ZoneDown(zones[0])
	w.detachInstance("nodes", workers[0])
	w.settle()
	for _, id := range workers[1:] {
		w.detachInstance("nodes", id)
	}

	launch, err := discovery.AWSReader{Clients: w.Clients}.LastLaunch(t.Context(), "nodes")
	if err != nil {
		t.Fatal(err)
	}
	if launch.Failure == "" {
		t.Errorf("LastLaunch() = %+v, want the failure from before the surge", launch)
	}
}

func TestStatusChecksHaveAResultForEachInstance(t *testing.T) {
	w := newSimulatorWorld(t)
	workers := w.createWorkers(2)
	w.region.ZoneDown(zones[0])
	must[*ec2.TerminateInstancesOutput](w)(w.EC2.TerminateInstances(t.Context(), &ec2.TerminateInstancesInput{InstanceIds: workers[:1]}))

	got := discovery.AWSReader{Clients: w.Clients}.StatusChecks(t.Context(), workers...)
	want := map[string]actual.StatusCheck{workers[0]: {}, workers[1]: {Impaired: true}}
	if !maps.Equal(got, want) {
		t.Errorf("StatusChecks() = %v, want %v", got, want)
	}
}
