package desired

import (
	"strconv"
	"testing"

	"github.com/quorate/quorate/internal/topology"
)

func TestAGroupLeavesRoomForQuoratesTags(t *testing.T) {
	tags := func(count int) topology.Tags {
		all := topology.Tags{}
		for i := range count {
			all[strconv.Itoa(i)] = ""
		}
		return all
	}

	tests := []struct {
		name     string
		resource topology.Resource
		wantErr  bool
	}{
		{
			name:     "a group may have 43",
			resource: topology.AutoScalingGroup{Tags: tags(43)},
		},
		{
			name:     "a group may not have 44",
			resource: topology.AutoScalingGroup{Tags: tags(44)},
			wantErr:  true,
		},
		{
			name:     "a subnet may have 50",
			resource: topology.Subnet{Tags: tags(50)},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if err := checkTagCount(test.resource); (err != nil) != test.wantErr {
				t.Errorf("got %v, want an error: %t", err, test.wantErr)
			}
		})
	}
}
