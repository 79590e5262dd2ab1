package apply_test

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/condition"
)

func TestLaunchFailureReportsCodeRemedyAndActor(t *testing.T) {
	spec := health.InstanceSpec{InstanceType: "c7g.large", Image: "ubuntu/noble", InstanceGroup: "batch"}
	for _, c := range []struct {
		message, code string
		who           condition.Actor
		names         []string
	}{
		{noCapacityMessage, "InsufficientInstanceCapacity", condition.AWS, []string{"m5.large", "us-east-1b", "mixedInstancesPolicy"}},
		{"We currently do not have sufficient capacity in the Availability Zone you requested.",
			"InsufficientInstanceCapacity", condition.AWS, []string{"c7g.large"}},
		{"There is no Spot capacity available that matches your request.",
			"InsufficientInstanceCapacity", condition.AWS, []string{"spot", "on-demand"}},
		{"You have requested more vCPU capacity than your current vCPU limit of 32 allows.",
			"VcpuLimitExceeded", condition.Operator, []string{"32 vCPUs", "Service Quotas"}},
		{"Max spot instance count exceeded.", "MaxSpotInstanceCountExceeded", condition.Operator, []string{"Service Quotas"}},
		{"Your Spot request price of 0.01 is lower than the minimum required Spot request fulfillment price of 0.0312.",
			"SpotMaxPriceTooLow", condition.Author, []string{"0.0312", "maxPrice", "batch"}},
		{"The image id '[ami-0abc]' does not exist.", "InvalidAMIID.NotFound", condition.Author, []string{"ami-0abc (ubuntu/noble)", "spec.image", "batch"}},
		{"The image id '[ami-0abc]' is disabled.", "InvalidAMIID.Unavailable", condition.Author, []string{"ami-0abc", "spec.image", "batch"}},
		{"Your requested instance type (m7i.large) is not supported in your requested Availability Zone (us-east-1e).",
			"Unsupported", condition.Author, []string{"us-east-1e has no m7i.large", "spec.machineType"}},
		{"The architecture 'arm64' of the specified instance type does not match the architecture 'x86_64' of the specified AMI.",
			"InvalidParameterValue", condition.Author, []string{"c7g.large are arm64", "ubuntu/noble is for x86_64"}},
		{"There are not enough free addresses in subnet 'subnet-0abc' to satisfy the requested number of instances.",
			"InsufficientFreeAddressesInSubnet", condition.Operator, []string{"subnet-0abc ", "batch"}},
		{"The key pair 'admin' does not exist.", "InvalidKeyPair.NotFound", condition.Operator, []string{"admin"}},
		{"A message that is new.", "AWS says", condition.Operator, []string{"A message that is new."}},
	} {
		got, who := health.ExplainLaunchFailure(c.message+" Launching EC2 instance failed. ", spec)
		if !strings.HasPrefix(got, c.code+": ") || who != c.who || strings.Contains(got, "Launching") {
			t.Errorf("got %q for actor %s, want code %s for %s", got, who, c.code, c.who)
		}
		for _, name := range c.names {
			if !strings.Contains(got, name) {
				t.Errorf("%q does not name %q", got, name)
			}
		}
	}
}

// Several instance families start with the same letter as a standard family.
func TestAnExhaustedQuotaIsNamedByTheInstanceFamily(t *testing.T) {
	for instanceType, quota := range map[string]string{
		"t3.large": "Standard", "trn1.2xlarge": "Trn",
		"i4i.large": "Standard", "inf2.xlarge": "Inf",
		"d3.xlarge": "Standard", "dl1.24xlarge": "DL",
		"h1.2xlarge": "Standard", "hpc7g.4xlarge": "HPC",
		"g5.xlarge": "G and VT", "vt1.3xlarge": "G and VT",
		"p5.48xlarge": "P", "f1.2xlarge": "F", "x2gd.large": "X", "u-6tb1.56xlarge": "High Memory",
	} {
		if got, _ := health.ExplainLaunchFailure("your current vCPU limit of 0", health.InstanceSpec{InstanceType: instanceType}); !strings.Contains(got, "On-Demand "+quota+" ") {
			t.Errorf("%s: %q, want the quota %s", instanceType, got, quota)
		}
	}
}
