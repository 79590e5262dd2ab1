package desired

import (
	"slices"
	"strings"
	"testing"
)

// existingSubnets puts the cluster into an existing VPC. The subnets have IDs instead of CIDRs.
var existingSubnets = []edit{
	{"  cloudProvider: aws\n", "  cloudProvider: aws\n  networkID: vpc-1\n"},
	{"  networkCIDR: 172.20.0.0/16\n", ""},
	{"cidr: 172.20.32.0/19", "id: subnet-a"},
	{"cidr: 172.20.64.0/19", "id: subnet-b"},
	{"cidr: 172.20.96.0/19", "id: subnet-c"},
	{"cidr: 172.20.0.0/22", "id: subnet-d"},
	{"cidr: 172.20.4.0/22", "id: subnet-e"},
	{"cidr: 172.20.8.0/22", "id: subnet-f"},
}

// kops reads the CIDR of an existing subnet from AWS, but never its zone: it derives the region from the zones before it calls
// AWS.
func TestASubnetGivenByIDNeedsItsZone(t *testing.T) {
	withoutZone := edit{"{name: a, zone: eu-west-1a,", "{name: a,"}
	clusters, problems := buildEdited(t, append(slices.Clone(existingSubnets), withoutZone)...)

	if len(clusters) != 0 {
		t.Errorf("got %d clusters, want none", len(clusters))
	}
	const want = "spec.subnets[0].zone: subnet a has no zone"
	if got := listProblems(problems); len(problems) != 1 || !strings.Contains(got, want) {
		t.Errorf("want only the problem %q, got:\n%s", want, got)
	}
}
