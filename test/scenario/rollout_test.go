//go:build integration

package scenario

import (
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/topology"
)

const sixNodes = "minSize: 6\n  maxSize: 9\n"

// sixWorkers is the HA example with six workers. The other manifests change its instance types and rolling update settings.
var (
	sixWorkers         = strings.Replace(small, "minSize: 3\n  maxSize: 6\n", sixNodes, 1)
	sixLarge           = strings.Replace(sixWorkers, "machineType: t3.medium\n  "+sixNodes, "machineType: m5.large\n  "+sixNodes, 1)
	sixWorkersAllLarge = strings.ReplaceAll(sixWorkers, "machineType: t3.medium\n", "machineType: m5.large\n")
	surgeOfTwo         = strings.Replace(sixLarge, "machineType: m5.large\n", "machineType: m5.large\n  rollingUpdate: {maxSurge: 2}\n", 1)
)

// countWorkers counts the workers that are in service in their group, and those that are detached but still running.
func (o operator) countWorkers() (attached, detached int) {
	o.Helper()
	group, err := o.AutoScaling.DescribeAutoScalingGroups(o.Context(), &autoscaling.DescribeAutoScalingGroupsInput{AutoScalingGroupNames: []string{workers}})
	o.must(err)
	for _, i := range group.AutoScalingGroups[0].Instances {
		if i.LifecycleState == "InService" {
			attached++
		}
	}
	out, err := o.EC2.DescribeInstances(o.Context(), &ec2.DescribeInstancesInput{})
	o.must(err)
	for _, r := range out.Reservations {
		for _, i := range r.Instances {
			left := slices.ContainsFunc(i.Tags, func(t ec2types.Tag) bool { return *t.Key == topology.TagDetachedFrom })
			if left && i.State.Name == "running" && !slices.ContainsFunc(group.AutoScalingGroups[0].Instances, func(m asgtypes.Instance) bool { return *m.InstanceId == *i.InstanceId }) {
				detached++
			}
		}
	}
	return attached, detached
}
