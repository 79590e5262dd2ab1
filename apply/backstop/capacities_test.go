package backstop

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

func TestAFailedLaunchDoesNotLowerTheCapacityOfARollout(t *testing.T) {
	failed := actual.GroupDetails{PastLaunch: actual.Launch{Failure: "no capacity"}}
	tests := []struct {
		name string
		// The group has three members and a detached instance.
		recorded, desired, maxSize int
		details                    actual.GroupDetails
		// trialAge is how long ago the first new instance was launched, if there was one.
		canaryAge time.Duration
		isProven  bool
		want      int
	}{
		{
			name:     "the autoscaler cancels the surge",
			recorded: 4,
			desired:  3,
			maxSize:  9,
			details:  failed,
			want:     4,
		},
		{
			name:     "the autoscaler removes an idle node",
			recorded: 4,
			desired:  3,
			maxSize:  9,
			want:     3,
		},
		{
			name:      "the autoscaler empties the group by removing a canary that never joined",
			recorded:  1,
			maxSize:   9,
			canaryAge: 10 * time.Minute,
			want:      1,
		},
		{
			name:      "the autoscaler removes such a canary from a larger group",
			recorded:  4,
			desired:   3,
			maxSize:   9,
			canaryAge: 10 * time.Minute,
			want:      4,
		},
		{
			name:      "the group is scaled to zero while its canary boots",
			recorded:  1,
			maxSize:   9,
			canaryAge: time.Minute,
		},
		{
			name:      "the group is scaled to zero after its canary has worked",
			recorded:  1,
			maxSize:   9,
			canaryAge: 10 * time.Minute,
			isProven:  true,
		},
		{
			name:     "the autoscaler may give up its own scale-up",
			recorded: 4,
			desired:  6,
			maxSize:  9,
			details:  failed,
			want:     4,
		},
		{
			name:     "a scale-up counts once it has launched",
			recorded: 2,
			desired:  3,
			maxSize:  9,
			want:     3,
		},
		{
			name:     "a commit lowers maxSize",
			recorded: 4,
			desired:  3,
			maxSize:  2,
			details:  failed,
			want:     2,
		},
		{
			name:     "the scaling activities cannot be read",
			recorded: 4,
			desired:  3,
			maxSize:  9,
			details:  actual.GroupDetails{Err: errors.New("throttled")},
			want:     4,
		},
		{
			name:    "without a record the detached instance counts",
			desired: 3,
			maxSize: 9,
			details: failed,
			want:    4,
		},
		{
			name:      "without a record a late canary does not count beside the instance that it replaces",
			desired:   3,
			maxSize:   9,
			canaryAge: 10 * time.Minute,
			want:      3,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			groups, err := topology.New(
				topology.LaunchTemplate{Name: template.Name},
				topology.AutoScalingGroup{Name: nodes.Name, Role: topology.Worker, LaunchTemplate: template, Max: test.maxSize},
			)
			if err != nil {
				t.Fatal(err)
			}

			var in input.Cluster
			in.At = time.Now()
			in.Want = groups
			in.Topology = groups
			in.Rolling = map[topology.Ref]topology.RollingUpdate{nodes: {MaxSurge: topology.Count{N: 1}}}
			in.Facts.Desired = map[topology.Ref]int{nodes: test.desired}
			in.Groups = map[topology.Ref]actual.GroupDetails{nodes: test.details}
			in.Instances = slices.Repeat([]topology.Instance{{Group: nodes, State: "running", Lifecycle: "InService"}}, 3)
			in.Instances = append(in.Instances, topology.Instance{Detached: nodes, State: "running"})

			var record Record
			if test.recorded > 0 {
				record.Capacities = map[topology.Ref]int{nodes: test.recorded}
			}
			if test.canaryAge > 0 {
				start := in.At.Add(-test.canaryAge)
				in.Statuses = groupstatus.ByGroup{nodes: {BootCanary: groupstatus.BootCanary{Since: start, Start: start, Proven: test.isProven}}}
			}

			record.observeCapacities(in)
			if got := record.Capacities[nodes]; got != test.want {
				t.Errorf("capacity = %d, want %d", got, test.want)
			}
		})
	}
}
