package resource

import (
	"context"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/aws"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// Target groups are bound to their ARNs.
func (e env) targetGroups() row {
	g := targetGroups{e}
	return handled(handler[topology.TargetGroup]{
		make: g.make,
		// AWS keeps the name unique in a region.
		takeUp: func(ctx context.Context, t task[topology.TargetGroup], conflict error) (string, error) {
			out, err := e.clients.ELB.DescribeTargetGroups(ctx, &elb.DescribeTargetGroupsInput{Names: []string{t.want.Name}})
			if err != nil {
				return "", WaitIfBusy(err, NotShown("the target group"))
			}
			return e.takeUpELB(ctx, t.want.Ref(), out.TargetGroups[0].TargetGroupArn, conflict)
		},
		fresh: topology.TargetGroup{DeregistrationDelay: newDeregistrationDelay},
		tag:   e.tagELB,
		fields: []field[topology.TargetGroup]{
			{"healthProtocol healthPath healthInterval healthyThreshold unhealthyThreshold", g.setHealthCheck, later},
			{"deregistrationDelay connectionTermination", g.setAttributes, always},
		},
		remove: calling(e.clients.ELB.DeleteTargetGroup, func(t task[topology.TargetGroup], in *elb.DeleteTargetGroupInput) { in.TargetGroupArn = &t.id }),
		late:   vpcNew, inUse: usedBy("a listener"),
	})
}

// newDeregistrationDelay is what a new target group has, in seconds (AWS's default).
const newDeregistrationDelay = 300

type targetGroups struct{ env }

func (g targetGroups) make(ctx context.Context, t task[topology.TargetGroup]) (string, error) {
	want := t.want
	return idFrom(ctx, g.clients.ELB.CreateTargetGroup, &elb.CreateTargetGroupInput{
		Name: &want.Name, VpcId: t.idOf(want.VPC), TargetType: elbtypes.TargetTypeEnumInstance,
		Port: aws.Int32(int32(want.Port)), Protocol: elbtypes.ProtocolEnum(want.Protocol),
		HealthCheckProtocol: elbtypes.ProtocolEnum(want.HealthProtocol), HealthCheckPath: awsapi.Present(want.HealthPath),
		HealthCheckIntervalSeconds: aws.Int32(int32(want.HealthInterval)),
		HealthyThresholdCount:      aws.Int32(int32(want.HealthyThreshold)),
		UnhealthyThresholdCount:    aws.Int32(int32(want.UnhealthyThreshold)),
		Tags:                       elbTags(want.Tags),
	}, func(out *elb.CreateTargetGroupOutput) *string { return out.TargetGroups[0].TargetGroupArn })
}

// setHealthCheck sends what differs, and of protocol and path both: AWS judges them together.
func (g targetGroups) setHealthCheck(ctx context.Context, t task[topology.TargetGroup]) error {
	want := t.want
	have := t.have
	in := &elb.ModifyTargetGroupInput{
		TargetGroupArn:             &t.id,
		HealthCheckIntervalSeconds: unlessSame(want.HealthInterval, have.HealthInterval),
		HealthyThresholdCount:      unlessSame(want.HealthyThreshold, have.HealthyThreshold),
		UnhealthyThresholdCount:    unlessSame(want.UnhealthyThreshold, have.UnhealthyThreshold),
	}
	if want.HealthProtocol != have.HealthProtocol || want.HealthPath != have.HealthPath {
		in.HealthCheckProtocol, in.HealthCheckPath = elbtypes.ProtocolEnum(want.HealthProtocol), awsapi.Present(want.HealthPath)
	}
	_, err := g.clients.ELB.ModifyTargetGroup(ctx, in)
	return WaitIfBusy(err, BusyWith("the target group"))
}

// unlessSame is nil for a number that stays.
func unlessSame(want, have int) *int32 {
	if want == have {
		return nil
	}
	return aws.Int32(int32(want))
}

func (g targetGroups) setAttributes(ctx context.Context, t task[topology.TargetGroup]) error {
	in := &elb.ModifyTargetGroupAttributesInput{TargetGroupArn: &t.id}
	set := func(key, want, have string) {
		if want != have {
			in.Attributes = append(in.Attributes, elbtypes.TargetGroupAttribute{Key: &key, Value: &want})
		}
	}
	set("deregistration_delay.timeout_seconds", strconv.Itoa(t.want.DeregistrationDelay), strconv.Itoa(t.have.DeregistrationDelay))
	set("deregistration_delay.connection_termination.enabled", strconv.FormatBool(t.want.ConnectionTermination), strconv.FormatBool(t.have.ConnectionTermination))
	if len(in.Attributes) == 0 {
		return nil
	}
	_, err := g.clients.ELB.ModifyTargetGroupAttributes(ctx, in)
	return WaitIfBusy(err, NotKnown("the new target group"))
}
