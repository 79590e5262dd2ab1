package resource

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
)

func TestResizeIsVisibleOnceTheVolumeIsOptimizing(t *testing.T) {
	for _, c := range []struct {
		state    ec2types.VolumeModificationState
		from, to int32
		usable   bool
	}{
		{"modifying", 20, 40, false},
		{"failed", 20, 40, false},
		{"optimizing", 20, 40, true},
		{"completed", 20, 40, true},
		{"completed", 10, 20, false}, // AWS still shows the previous modification
		{"modifying", 40, 40, true},
	} {
		m := ec2types.VolumeModification{ModificationState: c.state, OriginalSize: aws.Int32(c.from), TargetSize: aws.Int32(c.to)}
		if got := isResizeVisible(m, 40); got != c.usable {
			t.Errorf("%s from %d to %d GiB: isResizeVisible() = %t, want the opposite", c.state, c.from, c.to, got)
		}
	}
}
