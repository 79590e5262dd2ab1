package awsapi

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/internal/awscall"
)

// A Class says whether the calls of an operation need a [awscall.Permit]: a short-lived authorization for one call that could remove
// capacity.
type Class int

const (
	// Unclassified operations are in no table, and are treated as disruptive. internal/archtest fails if Quorate calls one.
	Unclassified Class = iota
	// Disruptive operations can remove instances, etcd data, or the route from clients to instances, directly or by
	// making Auto Scaling do it.
	Disruptive
	// Conditional operations change an Auto Scaling group. They are disruptive unless their parameters and the group's
	// current state show otherwise.
	Conditional
	// Harmless operations never need a permit.
	Harmless
)

// Classify returns the class of an operation, given by its name in the AWS API.
func Classify(operation string) Class {
	switch {
	case slices.Contains(disruptive, operation):
		return Disruptive
	case conditional[operation] != nil:
		return Conditional
	case !awscall.IsMutating(operation), slices.Contains(harmless, operation), slices.Contains(credentialRefresh, operation):
		return Harmless
	}
	return Unclassified
}

// HarmlessOperations lists the mutating operations that Quorate may call without a permit.
func HarmlessOperations() []string { return slices.Clone(harmless) }

var disruptive = []string{
	// Instances.
	"TerminateInstances", "TerminateInstanceInAutoScalingGroup", "DetachInstances", "DeleteAutoScalingGroup", "DeleteWarmPool",
	"CompleteLifecycleAction",
	// This makes Auto Scaling terminate instances later.
	"PutScalingPolicy",
	// etcd data.
	"DetachVolume", "DeleteVolume",
	// The route from clients to instances.
	"DeregisterTargets", "DeregisterInstancesFromLoadBalancer", "DetachLoadBalancerTargetGroups", "DetachLoadBalancers",
	"SetSubnets", "DeleteTargetGroup", "DeleteListener", "DeleteLoadBalancerListeners", "DeleteLoadBalancer",
}

// harmless operations terminate no instance and delete no etcd data. The SDK may retry them when AWS throttles.
var harmless = strings.Fields(`
	AddClientIDToOpenIDConnectProvider AddRoleToInstanceProfile AddTags AllocateAddress ApplySecurityGroupsToLoadBalancer
	AssociateDhcpOptions AssociateRouteTable AssociateSubnetCidrBlock AssociateVPCWithHostedZone AssociateVpcCidrBlock
	AttachInternetGateway AttachLoadBalancerToSubnets AttachRolePolicy AuthorizeSecurityGroupEgress
	AuthorizeSecurityGroupIngress ChangeResourceRecordSets ConfigureHealthCheck CreateAutoScalingGroup CreateDhcpOptions
	CreateEgressOnlyInternetGateway CreateInstanceProfile CreateInternetGateway CreateLaunchTemplate CreateLaunchTemplateVersion
	CreateListener CreateLoadBalancer CreateLoadBalancerListeners CreateNatGateway CreateOpenIDConnectProvider
	CreateOrUpdateTags CreateQueue CreateRole CreateRoute CreateRouteTable CreateSecurityGroup CreateSnapshot CreateSubnet
	CreateTags CreateTargetGroup CreateVolume CreateVpc DeleteAlarms DeleteDhcpOptions DeleteEgressOnlyInternetGateway
	DeleteInstanceProfile DeleteInternetGateway DeleteKeyPair DeleteLaunchTemplate DeleteNatGateway DeleteObject
	DeleteOpenIDConnectProvider DeletePolicy DeleteQueue DeleteRole DeleteRolePermissionsBoundary DeleteRolePolicy
	DeleteRouteTable DeleteRule DeleteSecurityGroup DeleteSnapshot DeleteSubnet DeleteTags DeleteVpc
	DetachInternetGateway DetachRolePolicy DisableMetricsCollection DisassociateRouteTable DisassociateVPCFromHostedZone
	DisassociateVpcCidrBlock EnableMetricsCollection ImportKeyPair ModifyLaunchTemplate ModifyListener
	ModifyLoadBalancerAttributes ModifySubnetAttribute ModifyTargetGroup ModifyTargetGroupAttributes ModifyVolume
	ModifyVpcAttribute PutLifecycleHook PutMetricAlarm PutObject PutRolePermissionsBoundary PutRolePolicy PutRule PutTargets
	PutWarmPool RegisterInstancesWithLoadBalancer RegisterTargets ReleaseAddress RemoveClientIDFromOpenIDConnectProvider
	RemoveRoleFromInstanceProfile RemoveTags RemoveTargets ReplaceRoute ReplaceRouteTableAssociation RevokeSecurityGroupEgress
	RevokeSecurityGroupIngress RunInstances SetIpAddressType SetLoadBalancerListenerSSLCertificate SetQueueAttributes
	SetSecurityGroups SuspendProcesses TagInstanceProfile TagOpenIDConnectProvider TagQueue TagResource TagRole
	UntagInstanceProfile UntagOpenIDConnectProvider UntagRole UpdateAssumeRolePolicy UpdateOpenIDConnectProviderThumbprint`)

// credentialRefresh lists the operations that the SDK itself calls, through our middleware, to renew an SSO or console session.
var credentialRefresh = []string{"CreateToken", "CreateOAuth2Token"}

// conditional maps each [Conditional] operation to a function that reports whether a call is harmless for a group that has
// instances. The function may assume that input has the operation's input type.
var conditional = map[string]func(input any, group asgtypes.AutoScalingGroup) bool{
	"UpdateAutoScalingGroup":         isHarmlessUpdate,
	"AttachLoadBalancerTargetGroups": ignoresBalancerHealth,
	"AttachLoadBalancers":            ignoresBalancerHealth,
	"ResumeProcesses":                resumesOnlyLaunches,
	"DeleteLifecycleHook":            releasesNoInstance,
	"SetInstanceProtection":          freesNoExtraInstance,
}

// isHarmlessNow reports whether a [Conditional] call is harmless given the current state of its Auto Scaling group. It
// describes the group itself rather than trust the caller's view.
func isHarmlessNow(ctx context.Context, api *autoscaling.Client, operation string, input any) (bool, error) {
	name, _ := reflect.TypeAssert[*string](reflect.ValueOf(input).Elem().FieldByName("AutoScalingGroupName"))
	out, err := api.DescribeAutoScalingGroups(ctx, &autoscaling.DescribeAutoScalingGroupsInput{
		AutoScalingGroupNames: []string{aws.ToString(name)},
	})
	if err != nil {
		return false, fmt.Errorf("check whether the call can remove instances: %w", err)
	}
	if len(out.AutoScalingGroups) != 1 {
		return false, nil // a group that is not listed may still have instances
	}

	group := out.AutoScalingGroups[0]
	return len(group.Instances) == 0 || conditional[operation](input, group), nil
}

// isHarmlessUpdate reports whether an UpdateAutoScalingGroup call cannot remove instances. It clears each parameter that is
// known to be harmless in a copy of the input. Any remaining parameter, including one that a later SDK adds, makes the call
// disruptive.
func isHarmlessUpdate(input any, group asgtypes.AutoScalingGroup) bool {
	rest := *input.(*autoscaling.UpdateAutoScalingGroupInput)
	rest.AutoScalingGroupName = nil
	rest.NewInstancesProtectedFromScaleIn = nil

	if aws.ToInt32(rest.MinSize) >= aws.ToInt32(group.MinSize) {
		rest.MinSize = nil
	}
	if aws.ToInt32(rest.MaxSize) >= aws.ToInt32(group.MaxSize) {
		rest.MaxSize = nil
	}
	if aws.ToString(rest.HealthCheckType) == "EC2" { // this check cannot be turned off, so the call only removes others
		rest.HealthCheckType = nil
	}
	if keepsTemplate(rest, group) {
		rest.LaunchTemplate = nil
		rest.MixedInstancesPolicy = nil
	}

	return reflect.ValueOf(rest).IsZero()
}

// keepsTemplate reports whether the update names the launch template, version and instance types that the group has already.
func keepsTemplate(in autoscaling.UpdateAutoScalingGroupInput, group asgtypes.AutoScalingGroup) bool {
	updated := asgtypes.AutoScalingGroup{LaunchTemplate: in.LaunchTemplate, MixedInstancesPolicy: in.MixedInstancesPolicy}
	from := LaunchTemplateOf(group)
	to := LaunchTemplateOf(updated)
	if from == nil || to == nil {
		return false
	}

	isSameTemplate := aws.ToString(from.LaunchTemplateId) == aws.ToString(to.LaunchTemplateId)
	isSameVersion := aws.ToString(from.Version) == aws.ToString(to.Version)
	return isSameTemplate && isSameVersion && reflect.DeepEqual(instanceMix(group), instanceMix(updated))
}

// instanceMix returns a group's mixed instances policy without its launch template, or nil if the group has no such policy.
func instanceMix(group asgtypes.AutoScalingGroup) []any {
	if p := group.MixedInstancesPolicy; p != nil && p.LaunchTemplate != nil {
		return []any{p.LaunchTemplate.Overrides, p.InstancesDistribution}
	}
	return nil
}

// ignoresBalancerHealth reports whether the group has no ELB health check. Auto Scaling then does not replace instances that a
// newly attached load balancer finds unhealthy.
func ignoresBalancerHealth(_ any, group asgtypes.AutoScalingGroup) bool {
	return !strings.Contains(aws.ToString(group.HealthCheckType), "ELB")
}

// resumesOnlyLaunches reports whether a ResumeProcesses call resumes only processes that add instances.
func resumesOnlyLaunches(input any, _ asgtypes.AutoScalingGroup) bool {
	processes := input.(*autoscaling.ResumeProcessesInput).ScalingProcesses // none means all
	mayRemoveInstances := func(process string) bool { return process != "Launch" && process != "AddToLoadBalancer" }
	return len(processes) > 0 && !slices.ContainsFunc(processes, mayRemoveInstances)
}

// releasesNoInstance reports whether no instance is waiting at a lifecycle hook. AWS terminates waiting instances when the hook
// is deleted.
func releasesNoInstance(_ any, group asgtypes.AutoScalingGroup) bool {
	return !slices.ContainsFunc(group.Instances, func(i asgtypes.Instance) bool {
		return strings.HasSuffix(string(i.LifecycleState), ":Wait")
	})
}

// freesNoExtraInstance reports whether a SetInstanceProtection call adds protection, or the group has no more instances than it wants.
func freesNoExtraInstance(input any, group asgtypes.AutoScalingGroup) bool {
	active := 0
	for _, instance := range group.Instances {
		if state := string(instance.LifecycleState); state == "InService" || strings.HasPrefix(state, "Pending") {
			active++
		}
	}
	return aws.ToBool(input.(*autoscaling.SetInstanceProtectionInput).ProtectedFromScaleIn) || active <= int(aws.ToInt32(group.DesiredCapacity))
}
