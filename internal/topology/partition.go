package topology

import "strings"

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
