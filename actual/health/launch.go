package health

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"github.com/quorate/quorate/internal/condition"
)

// InstanceSpec describes a group's instances as the manifest specifies them. It is used in explanations of launch failures.
type InstanceSpec struct {
	InstanceType, Image string
	// InstanceGroup is the name of the kops InstanceGroup.
	InstanceGroup string
}

// A launchError is a known reason for which EC2 refuses a launch. Auto Scaling reports only the message and not the error code,
// so the message is matched against a pattern.
type launchError struct {
	code    string
	pattern *regexp.Regexp
	// describe explains the error to the user. match holds the submatches of the pattern.
	describe func(spec InstanceSpec, match []string) string
	actor    condition.Actor
}

// launchErrors match EC2's error messages as they appear in scaling activities. The Auto Scaling guide lists them under
// "troubleshoot: instance launch failure".
var launchErrors = []launchError{
	{
		code:    "InsufficientInstanceCapacity",
		pattern: regexp.MustCompile(`sufficient (?:([a-z0-9.-]+) )?capacity in the Availability Zone you requested(?: \(([a-z0-9-]+)\))?`),
		actor:   condition.AWS,
		describe: func(spec InstanceSpec, match []string) string {
			return fmt.Sprintf("AWS has no %s in %s now, and keeps trying; use another machineType, or several (mixedInstancesPolicy)",
				cmp.Or(match[1], spec.InstanceType), cmp.Or(match[2], "that zone"))
		},
	},
	{
		code:    "InsufficientInstanceCapacity",
		pattern: regexp.MustCompile(`no Spot capacity available`),
		actor:   condition.AWS,
		describe: func(InstanceSpec, []string) string {
			return "AWS has no spot capacity for it now, and keeps trying; use more types (mixedInstancesPolicy) or on-demand instances"
		},
	},
	{
		code:    "VcpuLimitExceeded",
		pattern: regexp.MustCompile(`current vCPU limit of (\d+)`),
		actor:   condition.Operator,
		describe: func(spec InstanceSpec, match []string) string {
			return fmt.Sprintf("the account may run %s vCPUs of instances like %s in this region, and they are in use: "+
				"ask for more in Service Quotas (%s), or terminate other instances",
				match[1], spec.InstanceType, vcpuQuota(spec.InstanceType))
		},
	},
	{
		code:    "MaxSpotInstanceCountExceeded",
		pattern: regexp.MustCompile(`Max spot instance count exceeded`),
		actor:   condition.Operator,
		describe: func(InstanceSpec, []string) string {
			return "the account's quota of spot instances is used up: ask for more in Service Quotas, or terminate other instances"
		},
	},
	{
		code:    "SpotMaxPriceTooLow",
		pattern: regexp.MustCompile(`lower than the minimum required Spot request fulfillment price of ([0-9.]+)`),
		actor:   condition.Author,
		describe: func(spec InstanceSpec, match []string) string {
			return fmt.Sprintf("spot instances cost %s now, more than the maxPrice of InstanceGroup %s", match[1], spec.InstanceGroup)
		},
	},
	{
		code:    "InvalidAMIID.NotFound",
		pattern: regexp.MustCompile(`(?:image id '\[?|AMI ID ')(ami-[0-9a-f]+)\]?'(?: does not exist|.*no longer)`),
		actor:   condition.Author,
		describe: func(spec InstanceSpec, match []string) string {
			return fmt.Sprintf("the image %s%s does not exist any more: change spec.image of InstanceGroup %s",
				match[1], formatImageName(spec.Image, match[1]), spec.InstanceGroup)
		},
	},
	{
		code:    "InvalidAMIID.Unavailable",
		pattern: regexp.MustCompile(`(?:[Ii]mage|AMI)[^']*'\[?(ami-[0-9a-f]+)\]?' is (?:not available|not active|disabled|deregistered)`),
		actor:   condition.Author,
		describe: func(spec InstanceSpec, match []string) string {
			return fmt.Sprintf("the image %s%s may not be used any more: change spec.image of InstanceGroup %s",
				match[1], formatImageName(spec.Image, match[1]), spec.InstanceGroup)
		},
	},
	{
		code:    "Unsupported",
		pattern: regexp.MustCompile(`instance type \(([^)]+)\) is not supported in your requested Availability Zone \(([^)]+)\)`),
		actor:   condition.Author,
		describe: func(spec InstanceSpec, match []string) string {
			return fmt.Sprintf("%s has no %s: change spec.machineType of InstanceGroup %s, or the zones of its subnets",
				match[2], match[1], spec.InstanceGroup)
		},
	},
	{
		code:    "InvalidParameterValue",
		pattern: regexp.MustCompile(`architecture '([^']+)' of the specified instance type does not match the architecture '([^']+)'`),
		actor:   condition.Author,
		describe: func(spec InstanceSpec, match []string) string {
			return fmt.Sprintf("instances of type %s are %s, and the image %s is for %s: "+
				"change spec.image or spec.machineType of InstanceGroup %s",
				spec.InstanceType, match[1], spec.Image, match[2], spec.InstanceGroup)
		},
	},
	{
		code:    "InsufficientFreeAddressesInSubnet",
		pattern: regexp.MustCompile(`not enough free addresses in (?:the )?subnet(?: '(subnet-[0-9a-f]+)')?`),
		actor:   condition.Operator,
		describe: func(spec InstanceSpec, match []string) string {
			return fmt.Sprintf("its %s has no free addresses left: "+
				"terminate what is not needed there, or give InstanceGroup %s more subnets",
				strings.TrimSpace("subnet "+match[1]), spec.InstanceGroup)
		},
	},
	{
		code:    "InvalidKeyPair.NotFound",
		pattern: regexp.MustCompile(`key pair '([^']+)' does not exist`),
		actor:   condition.Operator,
		describe: func(_ InstanceSpec, match []string) string {
			return fmt.Sprintf("the key pair %s does not exist any more; the next reconcile recreates it if it belongs to the cluster",
				match[1])
		},
	},
}

// launchFailedSuffix ends every launch failure message, and adds no information.
const launchFailedSuffix = "Launching EC2 instance failed."

// ExplainLaunchFailure turns the message of a failed launch into an explanation that begins with EC2's error code, and returns who can fix
// the problem. An unknown message is quoted.
func ExplainLaunchFailure(message string, spec InstanceSpec) (sentence string, who condition.Actor) {
	for _, known := range launchErrors {
		if match := known.pattern.FindStringSubmatch(message); match != nil {
			return known.code + ": " + known.describe(spec, match), known.actor
		}
	}

	quoted := strings.TrimSuffix(strings.TrimSpace(message), launchFailedSuffix)
	return "AWS says: " + strings.TrimSpace(quoted), condition.Operator
}

// formatImageName returns " (name)", or "" if the manifest refers to the image by its ID.
func formatImageName(name, id string) string {
	if name == "" || name == id {
		return ""
	}
	return " (" + name + ")"
}

// vcpuQuotaFamilies has the instance families with their own On-Demand vCPU quota, by the prefix of their instance types. No
// prefix begins with another. See the EC2 guide on instance quotas.
var vcpuQuotaFamilies = map[string]string{
	"dl":  "DL",
	"f":   "F",
	"g":   "G and VT",
	"hpc": "HPC",
	"inf": "Inf",
	"p":   "P",
	"trn": "Trn",
	"u-":  "High Memory",
	"vt":  "G and VT",
	"x":   "X",
}

// vcpuQuota returns the name of the On-Demand vCPU quota that applies to an instance type.
func vcpuQuota(instanceType string) string {
	for prefix, family := range vcpuQuotaFamilies {
		if strings.HasPrefix(instanceType, prefix) {
			return "Running On-Demand " + family + " instances"
		}
	}
	return "Running On-Demand Standard (A, C, D, H, I, M, R, T, Z) instances"
}
