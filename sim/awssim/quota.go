package awssim

import "maps"

// quotaName identifies a quota in Service Quotas.
type quotaName struct{ service, code string }

// The quotas that are enforced.
var (
	vpcQuota           = quotaName{"vpc", "L-F678F1CE"}
	addressQuota       = quotaName{"ec2", "L-0263D0A3"}
	loadBalancerQuota  = quotaName{"elasticloadbalancing", "L-69A177A2"}
	scalingGroupsQuota = quotaName{"autoscaling", "L-CDE20ADC"}
)

// p5SpotQuota exists only in a region that has a value for it.
var p5SpotQuota = quotaName{"ec2", "L-C4BD4855"}

// quota is a limit of the account. AWS raises most quotas on request.
type quota struct {
	label string
	value float64
}

// defaultQuotas are AWS's defaults, except for the vCPU quotas. A new account has only 5 vCPUs, and AWS raises that with usage.
var defaultQuotas = map[quotaName]quota{
	vpcQuota:              {"VPCs per Region", 5},
	addressQuota:          {"EC2-VPC Elastic IPs", 5},
	loadBalancerQuota:     {"Network Load Balancers per Region", 50},
	scalingGroupsQuota:    {"Auto Scaling groups per region", 500},
	{"vpc", "L-0EA8095F"}: {"Inbound or outbound rules per security group", 60},
	{"vpc", "L-2AFB9258"}: {"Security groups per network interface", 5},
	{"vpc", "L-407747CB"}: {"Subnets per VPC", 200},
	{"vpc", "L-83CA0A9D"}: {"IPv4 CIDR blocks per VPC", 5},
	{"vpc", "L-93826ACB"}: {"Routes per route table", 500},
	{"ec2", "L-1216C47A"}: {"Running On-Demand Standard (A, C, D, H, I, M, R, T, Z) instances", 1152},
	{"ec2", "L-34B43A08"}: {"All Standard (A, C, D, H, I, M, R, T, Z) Spot Instance Requests", 1152},
	{"ec2", "L-DB2E81BA"}: {"Running On-Demand G and VT instances", 64},
	{"ec2", "L-3819A6DF"}: {"All G and VT Spot Instance Requests", 64},
	{"ec2", "L-417A185B"}: {"Running On-Demand P instances", 64},
	{"ec2", "L-7212CCBC"}: {"All P4, P3 and P2 Spot Instance Requests", 0},
	p5SpotQuota:           {"All P5 Spot Instance Requests", 0},
	{"ec2", "L-7295265B"}: {"Running On-Demand X instances", 64},
}

// SetQuotas replaces the account's quotas. The keys are Service Quotas codes, such as L-F678F1CE for VPCs. Omitted quotas
// have AWS's default values.
func (r *Region) SetQuotas(values map[string]float64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.quotas = maps.Clone(values)
}

func (w *world) limit(name quotaName) int { return int(w.quotaOf(name).value) }

func (w *world) hasQuota(name quotaName) bool {
	_, exists := defaultQuotas[name]
	_, isSet := w.region.quotas[name.code]
	return exists && (isSet || name != p5SpotQuota)
}

func (w *world) quotaOf(name quotaName) quota {
	q := defaultQuotas[name]
	if value, set := w.region.quotas[name.code]; set {
		q.value = value
	}
	return q
}

var quotaOperations = map[string]operation{
	"GetServiceQuota":           reads((*world).getServiceQuota),
	"GetAWSDefaultServiceQuota": reads((*world).getDefaultQuota),
}

var quotaProtocol = awsJSON{contentType: "application/x-amz-json-1.1", shapes: "com.amazonaws.servicequotas"}

type getQuotaInput struct{ ServiceCode, QuotaCode string }

type getQuotaOutput struct{ Quota quotaJSON }

type quotaJSON struct {
	ServiceCode, QuotaCode, QuotaArn, QuotaName, Unit string
	Value                                             *float64    `json:",omitempty"`
	ErrorReason                                       *quotaError `json:",omitempty"`
	Adjustable, GlobalQuota                           bool
}

type quotaError struct{ ErrorCode, ErrorMessage string }

// getServiceQuota returns the value from [Region.SetQuotas], or else AWS's default.
func (w *world) getServiceQuota(in getQuotaInput) (getQuotaOutput, error) {
	name := quotaName{in.ServiceCode, in.QuotaCode}
	if !w.hasQuota(name) {
		return getQuotaOutput{}, refuseStatus(400, "NoSuchResourceException", "The request failed because the specified quota doesn't exist.")
	}
	out := w.quotaOutput(name, w.quotaOf(name))
	if name != loadBalancerQuota {
		return out, nil
	}

	// Service Quotas asks Elastic Load Balancing with the caller's permissions (hashicorp/terraform-provider-aws, issue 19719).
	permissions, err := w.permissionsOfKey(w.region.currentCall.KeyID)
	if err != nil {
		return getQuotaOutput{}, err
	}
	request := w.newAccessRequest("elasticloadbalancing:DescribeAccountLimits", iamResource{arn: "*"})
	if denial := w.checkAccess(permissions, []accessRequest{request}); denial != nil {
		out.Quota.Value = nil
		out.Quota.ErrorReason = &quotaError{ErrorCode: "DEPENDENCY_ACCESS_DENIED_ERROR", ErrorMessage: asAPIError(denial).Message}
	}
	return out, nil
}

func (w *world) getDefaultQuota(in getQuotaInput) (getQuotaOutput, error) {
	name := quotaName{in.ServiceCode, in.QuotaCode}
	if !w.hasQuota(name) {
		return getQuotaOutput{}, refuseStatus(400, "NoSuchResourceException", "The request failed because the specified quota doesn't exist.")
	}
	return w.quotaOutput(name, defaultQuotas[name]), nil
}

func (w *world) quotaOutput(name quotaName, q quota) getQuotaOutput {
	return getQuotaOutput{quotaJSON{
		ServiceCode: name.service, QuotaCode: name.code, QuotaName: q.label, Unit: "None", Value: &q.value, Adjustable: true,
		QuotaArn: "arn:aws:servicequotas:" + w.region.cfg.Region + ":" + w.account() + ":" + name.service + "/" + name.code,
	}}
}

type scalingLimitsOutput struct {
	MaxGroups         int `xml:"MaxNumberOfAutoScalingGroups"`
	MaxConfigurations int `xml:"MaxNumberOfLaunchConfigurations"`
	Groups            int `xml:"NumberOfAutoScalingGroups"`
	Configurations    int `xml:"NumberOfLaunchConfigurations"`
}

// maxLaunchConfigurations is AWS's default quota of launch configurations, the predecessors of launch templates.
const maxLaunchConfigurations = 200

func (w *world) describeScalingLimits(none) (scalingLimitsOutput, error) {
	return scalingLimitsOutput{MaxGroups: w.limit(scalingGroupsQuota), MaxConfigurations: maxLaunchConfigurations, Groups: len(w.ScalingGroups)}, nil
}

type accountSummaryOutput struct {
	Entries []summaryEntry `xml:"SummaryMap>entry"`
}

type summaryEntry struct {
	Key   string `xml:"key"`
	Value int    `xml:"value"`
}

// getAccountSummary returns only IAM's quotas for one role.
func (w *world) getAccountSummary(none) (accountSummaryOutput, error) {
	return accountSummaryOutput{Entries: []summaryEntry{
		{"AssumeRolePolicySizeQuota", maxTrustPolicy},
		{"AttachedPoliciesPerRoleQuota", maxAttachedPolicies},
		{"RolePolicySizeQuota", maxInlinePolicies},
	}}, nil
}
