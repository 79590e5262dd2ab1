package topology

import "strings"

// TestPartition is that of kops's own regions that do not exist, whose manifests mention other partitions at will.
const TestPartition = "aws-test"

// partitions are those of AWS, by the prefix of their regions' names.
var partitions = map[string]string{
	"us-gov-": "aws-us-gov", "cn-": "aws-cn", "eusc-": "aws-eusc", "us-test-": TestPartition,
	"us-iso-": "aws-iso", "us-isob-": "aws-iso-b", "us-isof-": "aws-iso-f", "eu-isoe-": "aws-iso-e",
}

// Partition is the part of AWS that a region is in, as in aws or aws-cn.
func Partition(region string) string {
	for prefix, partition := range partitions {
		if strings.HasPrefix(region, prefix) {
			return partition
		}
	}
	return "aws"
}
