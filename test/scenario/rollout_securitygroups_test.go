//go:build integration

package scenario

import (
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/topology"
)

func TestSecurityGroupsGivenByIDReplaceEachNodeOnce(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		ids := n.last.Planned.State.Bindings
		ofKops := ids[topology.SecurityGroup{Name: "api-elb." + clusterName}.Ref()]
		ofTeam, err := n.EC2.CreateSecurityGroup(t.Context(), &ec2.CreateSecurityGroupInput{
			GroupName:   new("ingress"),
			Description: new("made with Terraform"),
			VpcId:       new(ids[topology.VPC{Name: clusterName}.Ref()]),
		})
		n.must(err)
		n.tag(*ofTeam.GroupId, topology.BaseTags(clusterName, "ingress"))

		n.reconcile()
		ingress := topology.SecurityGroup{Name: "ingress"}.Ref()
		original, found := n.last.Planned.State.Topology.Get(ingress)
		if !found {
			t.Fatal("the team's security group is not observed under its name")
		}

		const role = "  role: Node\n"
		withGroups := strings.Replace(small, role, role+"  additionalSecurityGroups: ["+ofKops+", "+*ofTeam.GroupId+"]\n", 1)
		for _, commit := range []struct{ message, manifest string }{
			{"add the security groups", withGroups},
			{"remove them again", small},
		} {
			seen := n.runningInstanceIDs()
			before := len(seen)

			// If drift is only reported, a name that changes with the commit would block it.
			n.commitManifest(annotateCluster(commit.manifest, "drift", "report"), commit.message)
			n.until("the cluster is synced", 2*time.Hour, func() bool {
				maps.Copy(seen, n.runningInstanceIDs())
				return n.isConverged()
			})

			if launched := len(seen) - before; launched != 3 {
				t.Errorf("%s: %d instances were launched for 3 workers", commit.message, launched)
			}
			current, _ := n.last.Planned.State.Topology.Get(ingress)
			if d := cmp.Diff(original, current); d != "" {
				t.Errorf("%s: the team's security group was changed (-before +after):\n%s", commit.message, d)
			}
		}
	})
}
