package discovery

import (
	"slices"
	"testing"

	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/topology"
)

// If the order differed from that of the desired template, the group would be rolled endlessly.
func TestRootDeviceIsListedFirstRegardlessOfNames(t *testing.T) {
	var mappings []ec2types.LaunchTemplateBlockDeviceMapping
	for _, name := range []string{"xvdf", "/dev/xvda", "/dev/sdb"} {
		mappings = append(mappings, ec2types.LaunchTemplateBlockDeviceMapping{DeviceName: &name})
	}
	var got []string
	for _, device := range convertBlockDevices(mappings, "/dev/xvda") {
		got = append(got, device.Device)
	}
	if want := []string{topology.RootDevice, "/dev/sdb", "xvdf"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
