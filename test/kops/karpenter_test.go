//go:build integration

package kops

import (
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/kopstest"
	"github.com/quorate/quorate/test/framework/testsize"
)

func TestKopsWritesSameKarpenterFilesThatQuorateDefers(t *testing.T) {
	testsize.Extended(t)
	w := startWorld(t)
	manifest := generateManifest(t, w, oneZone+" "+public+" --networking=cilium "+noDNS+" --instance-manager=karpenter --discovery-store=s3://"+discoveryBucket+"/"+name)
	w.CreateCluster(t, name, manifest)
	must(w.Clients.EC2.CreateLaunchTemplate(t.Context(), &ec2.CreateLaunchTemplateInput{
		LaunchTemplateName: aws.String("karpenter.k8s.aws/123"), LaunchTemplateData: &ec2types.RequestLaunchTemplateData{InstanceType: "t3.large"},
		TagSpecifications: []ec2types.TagSpecification{{ResourceType: "launch-template", Tags: []ec2types.Tag{
			{Key: aws.String(topology.TagCluster), Value: aws.String(name)}, {Key: aws.String(topology.OwnershipTag(name)), Value: aws.String("owned")},
		}}},
	})).of(t)
	checkPlanEmpty(t, w, name)
	before := readStore(t, w, kopstest.Bucket)

	// This change replaces no control-plane node. But none is ready either, because these instances run no software.
	manifest = applyEdits(t, manifest, []edit{{"Node", "kubelet: {maxPods: 50}"}, {"Cluster", "kubeDNS: {memoryLimit: 300Mi}"}})
	newReconcileFunc(t, w, manifest)()
	afterQuorate := readStore(t, w, kopstest.Bucket)
	plan := planFromStore(t, w, name).Plan
	if len(plan.Changes) != 1 || plan.RiskOf(plan.Changes[0]) != diff.RiskRolling {
		t.Fatalf("want one rolling change left, got %d changes", len(plan.Changes))
	}
	pending := plan.Changes[0].Want.(topology.StoreFile).Files()

	w.Run(t, "update", "cluster", "--name="+name, "--yes", "--create-kube-config=false")
	after := readStore(t, w, kopstest.Bucket)
	for path, text := range after {
		want := afterQuorate[path]
		if i := slices.IndexFunc(pending, func(f topology.BootFile) bool { return f.Path == path }); i >= 0 {
			want = pending[i].Content
			if afterQuorate[path] == text || path != topology.BootstrapChannel && afterQuorate[path] != before[path] {
				t.Errorf("%s was written before the control plane was ready, want it deferred", path)
			}
		}
		if d := cmp.Diff(creationTimestampLine.ReplaceAllString(want, ""), text); d != "" {
			t.Errorf("kops wrote different content to %s (-Quorate +kops):\n%s", path, d)
		}
	}
	_, entry, _ := strings.Cut(before[topology.BootstrapChannel], "manifest: karpenter.sh/")
	if afterQuorate[topology.BootstrapChannel] == before[topology.BootstrapChannel] || entry == "" || !strings.HasSuffix(afterQuorate[topology.BootstrapChannel], entry) {
		t.Errorf("want a channel with the new CoreDNS and the old Karpenter, got:\n%s", afterQuorate[topology.BootstrapChannel])
	}
}
