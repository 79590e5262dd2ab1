package resource

import (
	"context"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/aws"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

// targetGroups returns the handler for target groups. A target group's ID is its ARN.
func (e env) targetGroups() kindHandler {
	g := targetGroups{e}
	return newKindHandler(handler[topology.TargetGroup]{
		create:     g.create,
		adopt:      g.adopt,
		defaults:   topology.TargetGroup{DeregistrationDelay: defaultDeregistrationDelay},
		updateTags: e.tagELB,
		updaters: []fieldUpdater[topology.TargetGroup]{
			{
				fields: []string{"healthProtocol", "healthPath", "healthInterval", "healthyThreshold", "unhealthyThreshold"},
				update: g.setHealthCheck,
			},
			{
				fields:      []string{"deregistrationDelay", "connectionTermination"},
				update:      g.setAttributes,
				afterCreate: true,
			},
		},
		remove: sdkCall(e.clients.ELB.DeleteTargetGroup, func(t task[topology.TargetGroup], in *elb.DeleteTargetGroupInput) {
			in.TargetGroupArn = &t.id
		}),
		notReady: vpcNotPropagated,
		inUse:    usedBy("a listener"),
	})
}

// defaultDeregistrationDelay is AWS's default for a new target group, in seconds.
const defaultDeregistrationDelay = 300

type targetGroups struct{ env }

func (g targetGroups) create(ctx context.Context, t task[topology.TargetGroup]) (string, error) {
	want := t.want
	out, err := g.clients.ELB.CreateTargetGroup(ctx, &elb.CreateTargetGroupInput{
		Name:                       &want.Name,
		VpcId:                      t.idOf(want.VPC),
		Port:                       aws.Int32(int32(want.Port)),
		Protocol:                   elbtypes.ProtocolEnum(want.Protocol),
		HealthCheckProtocol:        elbtypes.ProtocolEnum(want.HealthProtocol),
		HealthCheckPath:            awsapi.StringOrNil(want.HealthPath),
		HealthCheckIntervalSeconds: aws.Int32(int32(want.HealthInterval)),
		HealthyThresholdCount:      aws.Int32(int32(want.HealthyThreshold)),
		UnhealthyThresholdCount:    aws.Int32(int32(want.UnhealthyThreshold)),
		Tags:                       elbTags(want.Tags),
	})
	if err != nil {
		return "", err
	}
	return aws.ToString(out.TargetGroups[0].TargetGroupArn), nil
}

// adopt is called when the desired name, which is unique within a region, is taken. It returns the ARN of that target group if the
// cluster owns it.
func (g targetGroups) adopt(ctx context.Context, t task[topology.TargetGroup], conflict error) (string, error) {
	out, err := g.clients.ELB.DescribeTargetGroups(ctx, &elb.DescribeTargetGroupsInput{Names: []string{t.want.Name}})
	if err != nil {
		return "", RequeueIfBusy(err, NotVisibleYet("the target group"))
	}
	return g.adoptELB(ctx, t.want.Ref(), out.TargetGroups[0].TargetGroupArn, conflict)
}

// setHealthCheck sends what kops sends, and the interval if that has changed.
func (g targetGroups) setHealthCheck(ctx context.Context, t task[topology.TargetGroup]) error {
	want := t.want
	in := &elb.ModifyTargetGroupInput{
		TargetGroupArn:          &t.id,
		HealthCheckProtocol:     elbtypes.ProtocolEnum(want.HealthProtocol),
		HealthyThresholdCount:   aws.Int32(int32(want.HealthyThreshold)),
		UnhealthyThresholdCount: aws.Int32(int32(want.UnhealthyThreshold)),
	}
	if want.HealthInterval != t.have.HealthInterval {
		in.HealthCheckIntervalSeconds = aws.Int32(int32(want.HealthInterval))
	}
	if want.HealthPath != "" {
		in.HealthCheckPath = &want.HealthPath
		in.Matcher = &elbtypes.Matcher{HttpCode: aws.String("200-399")} // AWS has a default only for a new target group
	}

	_, err := g.clients.ELB.ModifyTargetGroup(ctx, in)
	return RequeueIfBusy(err, BusyWith("the target group"))
}

func (g targetGroups) setAttributes(ctx context.Context, t task[topology.TargetGroup]) error {
	in := &elb.ModifyTargetGroupAttributesInput{TargetGroupArn: &t.id}
	set := func(key, value string) {
		in.Attributes = append(in.Attributes, elbtypes.TargetGroupAttribute{Key: &key, Value: &value})
	}

	if t.want.DeregistrationDelay != t.have.DeregistrationDelay {
		set("deregistration_delay.timeout_seconds", strconv.Itoa(t.want.DeregistrationDelay))
	}
	if t.want.ConnectionTermination != t.have.ConnectionTermination {
		set("deregistration_delay.connection_termination.enabled", strconv.FormatBool(t.want.ConnectionTermination))
	}

	if len(in.Attributes) == 0 {
		return nil
	}
	_, err := g.clients.ELB.ModifyTargetGroupAttributes(ctx, in)
	return RequeueIfBusy(err, NotVisibleYet("the new target group"))
}
