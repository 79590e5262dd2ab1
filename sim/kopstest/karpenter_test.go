//go:build integration

package kopstest_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/sim/kopstest"
	"github.com/quorate/quorate/topology"
)

func TestKopsWouldWriteTheFilesOfKarpenterThatQuorateHoldsBack(t *testing.T) {
	w := start(t)
	manifest := created(t, w, oneZone+" "+public+" --networking=cilium "+noDNS+" --instance-manager=karpenter --discovery-store=s3://"+discovery+"/"+name)
	w.Make(t, name, manifest)
	must(w.Clients.EC2.CreateLaunchTemplate(t.Context(), &ec2.CreateLaunchTemplateInput{
		LaunchTemplateName: aws.String("karpenter.k8s.aws/123"), LaunchTemplateData: &ec2types.RequestLaunchTemplateData{InstanceType: "t3.large"},
		TagSpecifications: []ec2types.TagSpecification{{ResourceType: "launch-template", Tags: []ec2types.Tag{
			{Key: aws.String(topology.TagCluster), Value: aws.String(name)}, {Key: aws.String(topology.OwnershipTag(name)), Value: aws.String("owned")},
		}}},
	})).of(t)
	wantEmpty(t, w, name)
	before := stored(t, w, kopstest.Bucket)

	// No control-plane node has to go for this, but none is ready either: these instances run nothing.
	manifest = with(t, manifest, []edit{{"Node", "kubelet: {maxPods: 50}"}, {"Cluster", "kubeDNS: {memoryLimit: 300Mi}"}})
	reconciles(t, w, manifest)()
	held := stored(t, w, kopstest.Bucket)
	plan := planned(t, w, name).Plan
	if len(plan.Changes) != 1 || plan.RiskOf(plan.Changes[0]) != diff.RiskRolling {
		t.Fatalf("want one rolling change left, got %d changes", len(plan.Changes))
	}
	left := plan.Changes[0].Want.(topology.StoreFile).Files()

	w.Run(t, "update", "cluster", "--name="+name, "--yes", "--create-kube-config=false")
	after := stored(t, w, kopstest.Bucket)
	for path, text := range after {
		want := held[path]
		if i := slices.IndexFunc(left, func(f topology.BootFile) bool { return f.Path == path }); i >= 0 {
			want = left[i].Content
			if held[path] == text || path != topology.BootstrapChannel && held[path] != before[path] {
				t.Errorf("%s did not wait for the control plane", path)
			}
		}
		if d := cmp.Diff(creation.ReplaceAllString(want, ""), text); d != "" {
			t.Errorf("kops wrote another %s (-Quorate +kops):\n%s", path, d)
		}
	}
	_, entry, _ := strings.Cut(before[topology.BootstrapChannel], "manifest: karpenter.sh/")
	if held[topology.BootstrapChannel] == before[topology.BootstrapChannel] || entry == "" || !strings.HasSuffix(held[topology.BootstrapChannel], entry) {
		t.Errorf("want a channel with the new CoreDNS and the old Karpenter, got:\n%s", held[topology.BootstrapChannel])
	}
}
