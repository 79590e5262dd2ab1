package topology

import (
	"encoding/base32"
	"hash/fnv"
	"strconv"
	"strings"
)

const (
	maxIAMName  = 64 // characters of a role or instance profile, an AWS limit
	nameHashLen = 6  // characters, kops's choice
)

// MaxLoadBalancerName is the maximum length of a load balancer or target group name in AWS.
const MaxLoadBalancerName = 32

// IAMName returns kops's name for a role or instance profile. Text that exceeds IAM's length limit is truncated and gets a hash
// suffix.
func IAMName(text string) string { return truncateName(text, maxIAMName) }

// IsTruncatedIAMName reports whether a role name may have been truncated by [IAMName].
func IsTruncatedIAMName(name string) bool { return len(name) == maxIAMName }

// LoadBalancerName returns kops's AWS name for a load balancer or target group. kops always appends the hash, even if the name
// is short enough.
func LoadBalancerName(prefix, cluster string) string {
	return HashedName(prefix+"-"+strings.ReplaceAll(cluster, ".", "-"), MaxLoadBalancerName)
}

// HashedName appends a dash and a hash of text to text, as kops does. It truncates text so that the result has at most limit
// characters.
func HashedName(text string, limit int) string {
	keep := min(len(text), limit-1-nameHashLen)
	return text[:keep] + "-" + nameHash(text)
}

// MinorVersion returns the minor number of a Kubernetes version, such as 34 for v1.34.2. ok is false if the version cannot be
// parsed.
func MinorVersion(version string) (minor int, ok bool) {
	text, ok := strings.CutPrefix(strings.TrimPrefix(version, "v"), "1.")
	if !ok {
		return 0, false
	}

	text, _, _ = strings.Cut(text, ".")
	minor, err := strconv.Atoi(strings.TrimRight(text, "+"))
	if err != nil {
		return 0, false
	}
	return minor, true
}

// nameHash is FNV-1a in lower-case base32 with the extended-hex alphabet.
func nameHash(text string) string {
	h := fnv.New32a()
	h.Write([]byte(text))
	return strings.ToLower(base32.HexEncoding.EncodeToString(h.Sum(nil)))[:nameHashLen]
}

// kops's limits for the cluster name part of a resource name, before it appends a suffix.
const (
	maxQueuePrefix     = 75 // characters; SQS allows 80 in all
	maxEventRulePrefix = 40 // characters; EventBridge allows 64 in all
)

// TerminationQueueName returns kops's name for the SQS queue of a cluster's node termination handler.
func TerminationQueueName(cluster string) string {
	return truncateName(strings.ReplaceAll(cluster, ".", "-"), maxQueuePrefix) + "-nth"
}

// EventRuleName returns kops's name for a cluster's EventBridge rule for one event type. With an empty event, it returns the
// prefix of all the cluster's rule names.
func EventRuleName(cluster, event string) string {
	return truncateName(cluster, maxEventRulePrefix) + "-" + event
}

// truncateName returns text unchanged if it fits the limit, and its [HashedName] otherwise.
func truncateName(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	return HashedName(text, limit)
}

// TestPartition is the partition of kops's fictional test regions. Manifests for these regions may refer to any partition.
const TestPartition = "aws-test"

// partitions maps region name prefixes to AWS partitions.
var partitions = map[string]string{
	"us-gov-":  "aws-us-gov",
	"cn-":      "aws-cn",
	"eusc-":    "aws-eusc",
	"us-test-": TestPartition,
	"us-iso-":  "aws-iso",
	"us-isob-": "aws-iso-b",
	"us-isof-": "aws-iso-f",
	"eu-isoe-": "aws-iso-e",
}

// Partition returns the AWS partition of a region, such as aws or aws-cn.
func Partition(region string) string {
	for prefix, partition := range partitions {
		if strings.HasPrefix(region, prefix) {
			return partition
		}
	}
	return "aws"
}

// iamRegions has the one region of each partition in which IAM runs.
var iamRegions = map[string]string{
	"aws":        "us-east-1",
	"aws-us-gov": "us-gov-west-1",
	"aws-cn":     "cn-north-1",
	"aws-eusc":   "eusc-de-east-1",
	"aws-iso":    "us-iso-east-1",
	"aws-iso-b":  "us-isob-east-1",
	"aws-iso-f":  "us-isof-south-1",
	"aws-iso-e":  "eu-isoe-west-1",
}

// EventRegion returns the region in which CloudTrail records the changes to resources of the kind, for a cluster in the given one. Only
// one region of a partition has those of IAM (CloudTrail User Guide, "Global service events").
func (k Kind) EventRegion(region string) string {
	if home, isKnown := iamRegions[Partition(region)]; isKnown && k.IsIAM() {
		return home
	}
	return region
}
