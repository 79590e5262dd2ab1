//go:build integration

package scenario

import (
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
)

// deregisterImageOf deregisters the AMI that an instance runs.
func (n *scenario) deregisterImageOf(instance string) {
	n.Helper()
	out, err := n.EC2.DescribeInstances(n.Context(), &ec2.DescribeInstancesInput{InstanceIds: []string{instance}})
	n.must(err)
	n.sim.region.SetCatalog(awssim.Catalog{Deregistered: []string{*out.Reservations[0].Instances[0].ImageId}})
}

// The group could not launch a replacement, and an operator may still be able to fix the broken node.
func TestNoRepairTerminatesAnInstanceWhoseImageIsDeregistered(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		broken := n.instanceOf(controlPlaneGroup("b"))
		n.deregisterImageOf(broken)
		n.sim.region.KillInstance(broken)
		n.reconcileForMinutes(30)
		if n.tagsOf(broken)[topology.TagLeaving] != "" || n.instanceOf(controlPlaneGroup("b")) != broken {
			t.Fatalf("the instance was terminated: %s", strings.Join(n.reasons, "\n"))
		}
		n.wantReported("a repair waits for that")

		n.sim.region.SetCatalog(awssim.Catalog{})
		n.until("the broken node is replaced", time.Hour, n.isConverged)
		n.wantQuorum()
	})
}

func TestAClusterThatCouldNotStartAgainIsNotStopped(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.deregisterImageOf(n.instanceOf(controlPlaneGroup("b")))
		stopped := strings.NewReplacer("minSize: 1", "minSize: 0", "maxSize: 1", "maxSize: 0", "minSize: 3", "minSize: 0").Replace(withAllowDowntime(small))
		n.commitManifest(stopped, "stop")
		n.reconcileForMinutes(10)
		n.wantReported("is deregistered")
		n.wantVersions("1 [1]", "1 [1]", "1 [1]", "1 [1 1 1]")
	})
}
