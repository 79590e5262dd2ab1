//go:build integration

package scenario

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/internal/topology"
)

// withSingleControlPlaneNode returns the manifest with only the control-plane node of zone a.
func withSingleControlPlaneNode(manifest string) string {
	var kept []string
	for document := range strings.SplitSeq(manifest, "\n---\n") {
		if !strings.Contains(document, "name: master-us-east-1b") && !strings.Contains(document, "name: master-us-east-1c") {
			kept = append(kept, document)
		}
	}
	manifest = strings.Join(kept, "\n---\n")
	for _, zone := range []string{"b", "c"} {
		manifest = strings.ReplaceAll(manifest, "    - name: "+zone+"\n      instanceGroup: master-us-east-1"+zone+"\n      encryptedVolume: true\n", "")
	}
	return manifest
}

func withAllowDowntime(manifest string) string {
	return strings.Replace(manifest, "metadata:\n  name: ha.example.com\n", "metadata:\n  name: ha.example.com\n  annotations: {quorate.dev/allow-downtime: \"true\"}\n", 1)
}

// TestReplacingASingleControlPlaneNodeRequiresAllowDowntime follows the rollout until the replacement is ready.
func TestReplacingASingleControlPlaneNodeRequiresAllowDowntime(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, withSingleControlPlaneNode(small))
		first := n.instanceOf(controlPlaneGroup("a"))

		n.commitManifest(withSingleControlPlaneNode(large), "large")
		for range 5 {
			n.reconcile()
			n.advanceMinute()
		}
		if n.last.Report.State() != apply.Failed || !strings.Contains(n.last.Report.Reason(), "this is the only control-plane node: set quorate.dev/allow-downtime") {
			t.Errorf("want the rollout refused without allow-downtime, got: %s", n.last.Report.Reason())
		}
		if n.instanceOf(controlPlaneGroup("a")) != first || n.tagsOf(first)[topology.TagLeaving] != "" {
			t.Error("the instance was replaced or tagged as leaving without allow-downtime")
		}

		n.commitManifest(withAllowDowntime(withSingleControlPlaneNode(large)), "downtime")
		n.until("it is told to end", time.Hour, func() bool { return n.hasReported("instance " + first + "…is being replaced") })
		if states := n.targetStates(first); len(states) == 0 {
			t.Error("the only API server was deregistered before its termination, although evicted pods need it")
		}
		n.until("its successor has recovered", time.Hour, n.isConverged)
		if got := n.versions(controlPlaneGroup("a")); !slices.Equal(got, []string{"2 [2]"}) {
			t.Errorf("control-plane versions = %v, want [2 [2]]", got)
		}
		n.sim.mu.Lock()
		defer n.sim.mu.Unlock()
		if len(n.sim.membersUp) != 2 {
			t.Errorf("members up = %v, want 2", n.sim.membersUp)
		}
	})
}

func TestTheTemplateOfASingleControlPlaneNodeIsCorrectedWithoutDowntime(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newDriftScenario(t, withSingleControlPlaneNode(small))

		n.mustCall(n.EC2.CreateLaunchTemplateVersion(n.Context(), &ec2.CreateLaunchTemplateVersionInput{
			LaunchTemplateName: new(controlPlaneGroupA),
			SourceVersion:      new("1"),
			LaunchTemplateData: &ec2types.RequestLaunchTemplateData{InstanceType: "m5.2xlarge"},
		}))
		n.reconcileForMinutes(2)
		n.until("the template is corrected", 10*time.Minute, n.isConverged)

		if got := n.versions(controlPlaneGroup("a")); !slices.Equal(got, []string{"3 [1]"}) {
			t.Errorf("control-plane versions = %v, want [3 [1]]", got)
		}
	})
}
