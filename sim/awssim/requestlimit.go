package awssim

import (
	"net/url"
	"strconv"
	"strings"
)

// maxFilterValues is for all filters of an EC2 request together (EC2 User Guide, "Filtering considerations").
const maxFilterValues = 200

// A listLimit bounds the length of a list of strings in one request.
type listLimit struct {
	parameter string
	most      int
	code      string
}

// listLimits has the limits of the API references, by SERVICE:OPERATION.
var listLimits = map[string]listLimit{
	"ec2:CreateTags":             {"ResourceId", 1000, "InvalidParameterValue"},
	"ec2:DeleteTags":             {"ResourceId", 1000, "InvalidParameterValue"},
	"ec2:DescribeInstanceStatus": {"InstanceId", 100, "InvalidRequest"},
	"ec2:DescribeInstanceTypes":  {"InstanceType", 100, "InvalidParameterValue"},
	"ec2:TerminateInstances":     {"InstanceId", 1000, "InvalidParameterValue"},

	"autoscaling:AttachInstances":                {"InstanceIds", 20, "ValidationError"},
	"autoscaling:AttachLoadBalancers":            {"LoadBalancerNames", 10, "ValidationError"},
	"autoscaling:AttachLoadBalancerTargetGroups": {"TargetGroupARNs", 10, "ValidationError"},
	"autoscaling:DescribeAutoScalingGroups":      {"AutoScalingGroupNames", 100, "ValidationError"}, // with the largest page
	"autoscaling:DescribeAutoScalingInstances":   {"InstanceIds", 50, "ValidationError"},
	"autoscaling:DetachInstances":                {"InstanceIds", 20, "ValidationError"},
	"autoscaling:DetachLoadBalancers":            {"LoadBalancerNames", 10, "ValidationError"},
	"autoscaling:DetachLoadBalancerTargetGroups": {"TargetGroupARNs", 10, "ValidationError"},
	"autoscaling:EnterStandby":                   {"InstanceIds", 20, "ValidationError"},
	"autoscaling:ExitStandby":                    {"InstanceIds", 20, "ValidationError"},
	"autoscaling:SetInstanceProtection":          {"InstanceIds", 50, "ValidationError"},

	"elasticloadbalancing:DescribeLoadBalancers": {"LoadBalancerArns", 20, "ValidationError"},
	"elasticloadbalancing:DescribeTargetGroups":  {"TargetGroupArns", 20, "ValidationError"},
}

// A pageLimit bounds the page size that a request may ask for.
type pageLimit struct {
	parameter   string
	least, most int
	code        string
}

// pageLimits has the ranges of the API references, by SERVICE:OPERATION, or by SERVICE for its other operations.
var pageLimits = map[string]pageLimit{
	"ec2":                                    {"MaxResults", 5, 1000, "InvalidParameterValue"},
	"ec2:DescribeEgressOnlyInternetGateways": {"MaxResults", 5, 255, "InvalidParameterValue"},
	"ec2:DescribeInstanceTypes":              {"MaxResults", 5, 100, "InvalidParameterValue"},
	"ec2:DescribeLaunchTemplates":            {"MaxResults", 1, 200, "InvalidParameterValue"},
	"ec2:DescribeLaunchTemplateVersions":     {"MaxResults", 1, 200, "InvalidParameterValue"},
	"ec2:DescribeReservedInstancesOfferings": {"MaxResults", 1, 100, "InvalidParameterValue"},
	"ec2:DescribeRouteTables":                {"MaxResults", 5, 100, "InvalidParameterValue"},

	"autoscaling":                  {"MaxRecords", 1, 100, "ValidationError"},
	"autoscaling:DescribeWarmPool": {"MaxRecords", 1, 50, "ValidationError"},
	"elasticloadbalancing":         {"PageSize", 1, 400, "ValidationError"},
	"iam":                          {"MaxItems", 1, 1000, "ValidationError"},
}

// checkRequestLimits rejects a request of a query protocol that asks for more than AWS allows in one call.
func checkRequestLimits(call Call) error {
	pages, hasLimits := pageLimits[call.Service]
	if !hasLimits {
		return nil
	}
	form, _ := url.ParseQuery(string(call.Body)) // the protocol has rejected a malformed one
	action := call.Service + ":" + call.Operation

	if call.Service == "ec2" && countFilterValues(form) > maxFilterValues {
		return refuse("FilterLimitExceeded", "The maximum number of filter values specified on a single call is %d", maxFilterValues)
	}

	if list, limited := listLimits[action]; limited && countElements(form, list.parameter) > list.most {
		return refuse(list.code, "The parameter %s may have at most %d values", list.parameter, list.most)
	}

	if own, found := pageLimits[action]; found {
		pages = own
	}
	if size, err := strconv.Atoi(form.Get(pages.parameter)); err == nil && (size < pages.least || size > pages.most) {
		return refuse(pages.code, "The parameter %s must be between %d and %d", pages.parameter, pages.least, pages.most)
	}
	return nil
}

// countFilterValues counts the parameters Filter.N.Value.M.
func countFilterValues(form url.Values) (count int) {
	for key := range form {
		if strings.HasPrefix(key, "Filter.") && strings.Contains(key, ".Value.") {
			count++
		}
	}
	return count
}

// countElements counts the parameters LIST.N or LIST.member.N.
func countElements(form url.Values, list string) (count int) {
	for key := range form {
		if strings.HasPrefix(key, list+".") {
			count++
		}
	}
	return count
}
