//go:build integration

package kops

import (
	"maps"
	"path"
	"slices"
	"strings"
)

// batches has the list parameter of each operation that can change several resources at once.
var batches = map[string]string{
	"autoscaling:CreateOrUpdateTags":    "Tags",
	"autoscaling:DeleteTags":            "Tags",
	"ec2:AuthorizeSecurityGroupEgress":  "IpPermissions",
	"ec2:AuthorizeSecurityGroupIngress": "IpPermissions",
	"ec2:CreateTags":                    "ResourceId",
	"ec2:DeleteTags":                    "ResourceId",
	"ec2:RevokeSecurityGroupEgress":     "SecurityGroupRuleId",
	"ec2:RevokeSecurityGroupIngress":    "SecurityGroupRuleId",
	"ec2:TerminateInstances":            "InstanceId",
	"route53:ChangeResourceRecordSets":  "ChangeBatch.0.Changes.0.Change",
}

// splitBatch returns one request for each resource that a request changes.
func splitBatch(operation string, parameters map[string]string) []map[string]string {
	shared := map[string]string{}
	requests := map[string]map[string]string{} // by position in the list
	for name, value := range parameters {
		list := batches[operation]
		if !strings.HasPrefix(name, list+".") {
			shared[name] = value
			continue
		}

		position := listIndex.FindString(name[len(list):])
		if requests[position] == nil {
			requests[position] = map[string]string{}
		}
		requests[position][name] = value
	}
	if len(requests) == 0 {
		return []map[string]string{shared}
	}

	for _, request := range requests {
		maps.Copy(request, shared)
	}
	return slices.Collect(maps.Values(requests))
}

// identifiers has the parameters that together say which resource an operation changes. Both columns are patterns for
// [path.Match], and the first matching row counts. Without parameters, the resource has no ID yet, and its Name tag is used.
var identifiers = []struct {
	operation  string
	parameters []string
}{
	{"autoscaling:*Tags", []string{"Tags.ResourceId"}},
	{"autoscaling:TerminateInstanceInAutoScalingGroup", []string{"InstanceId"}},
	{"autoscaling:*", []string{"AutoScalingGroupName", "LifecycleHookName"}},
	{"ec2:*Tags", []string{"ResourceId"}},
	{"ec2:AuthorizeSecurityGroup*", []string{"GroupId", "IpPermissions.IpProtocol", "IpPermissions.FromPort", "IpPermissions.ToPort", "IpPermissions.*.Cidr*", "IpPermissions.*Id"}},
	{"ec2:RevokeSecurityGroup*", []string{"GroupId", "SecurityGroupRuleId"}},
	{"ec2:*Route", []string{"RouteTableId", "Destination*"}},
	{"ec2:*LaunchTemplate*", []string{"LaunchTemplateName", "LaunchTemplateId"}},
	{"ec2:*KeyPair", []string{"KeyName", "KeyPairId"}},
	{"ec2:CreateSnapshot", []string{"VolumeId"}},
	{"ec2:Create*", nil},
	{"ec2:AllocateAddress", nil},
	{"ec2:*", []string{"*Id"}},
	{"elb:*", []string{"LoadBalancerName*"}},
	{"elbv2:CreateListener", []string{"LoadBalancerArn", "Port"}},
	{"elbv2:*", []string{"Name", "LoadBalancerArn", "TargetGroupArn", "ListenerArn", "ResourceArns"}},
	{"events:*", []string{"Name", "Rule", "ResourceARN"}},
	{"iam:*", []string{"InstanceProfileName", "RoleName", "PolicyName", "OpenIDConnectProviderArn", "Url"}},
	{"route53:*", []string{"*.ResourceRecordSet.Name", "*.ResourceRecordSet.Type", "VPC.VPCId"}},
	{"sqs:*", []string{"QueueName", "QueueUrl"}},
}

func identifiersOf(operation string) []string {
	for _, row := range identifiers {
		if matches, _ := path.Match(row.operation, operation); matches {
			return row.parameters
		}
	}
	return nil
}

// cutResource separates the name of the resource that a request changes from its other parameters. The name is empty if
// [identifiers] does not cover the request.
func cutResource(operation string, request map[string]string) (resource string, settings map[string]string) {
	patterns := identifiersOf(operation)
	if patterns == nil {
		return nameTagOf(request), request
	}

	var parts []string
	settings = maps.Clone(request)
	for _, pattern := range patterns {
		for _, name := range slices.Sorted(maps.Keys(settings)) {
			if matches, _ := path.Match(pattern, listIndex.ReplaceAllString(name, "")); matches {
				parts = append(parts, settings[name])
				delete(settings, name)
			}
		}
	}
	return strings.Join(parts, " "), settings
}

func nameTagOf(request map[string]string) string {
	for name, value := range request {
		if tag, isKey := strings.CutSuffix(name, ".Key"); isKey && value == "Name" {
			return request[tag+".Value"]
		}
	}
	return ""
}
