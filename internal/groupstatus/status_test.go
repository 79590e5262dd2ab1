package groupstatus

import (
	"testing"
	"time"

	"github.com/quorate/quorate/internal/topology"
)

var (
	noon    = time.Date(2027, 1, 2, 12, 0, 0, 0, time.UTC)
	large   = Revision{Template: "large", Boot: "large"}
	tagged  = Revision{Template: "large, with a tag", Boot: "large"}
	rolling = topology.Tags{topology.TagRolledFrom: RollbackPoint{At: noon, Version: "1"}.String()}
)

func TestWhatRestartsTheTimeLimit(t *testing.T) {
	const used = 10 * time.Minute
	now := noon.Add(used)

	for name, tc := range map[string]struct {
		seen     Observation
		wantUsed time.Duration
	}{
		"a copy of the template does not": {
			seen:     Observation{Launches: large},
			wantUsed: used,
		},
		"nor does a cost tag": {
			seen:     Observation{Launches: tagged},
			wantUsed: used,
		},
		"another instance type does": {
			seen: Observation{Launches: Revision{Template: "small", Boot: "small"}},
		},
		"so does a rollback, even of labels alone": {
			seen: Observation{Launches: tagged, IsRolledBack: true},
		},
		"so does the end of a halt": {
			seen: Observation{Launches: large, EndedHalt: Halt{At: noon}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			previous := Status{BootCanary: BootCanary{Revision: large, Version: "2", WrittenAt: noon, Since: noon}}
			tc.seen.Marks = ParseMarks(rolling)
			tc.seen.Version = "3"
			tc.seen.Members = []Member{{Template: tc.seen.Launches.Template, Launched: now}}

			next := Advance(previous, tc.seen, tc.seen.Launches, now)

			if got := now.Sub(next.BootCanary.ReadySince(now)); got != tc.wantUsed {
				t.Errorf("the template has used %s, want %s", got, tc.wantUsed)
			}
		})
	}
}

func TestWhichTagsArePublishedAgain(t *testing.T) {
	halted := rolling.With(topology.Tags{topology.TagHalted: Halt{At: noon}.String()})
	contained := rolling.With(topology.Tags{topology.TagHalted: Halt{At: noon, KeepsNodes: true}.String()})
	later := noon.Add(time.Minute)
	working := Member{Template: "large", Launched: later, Readiness: Ready}

	for name, tc := range map[string]struct {
		saved topology.Tags
		seen  Observation
		want  int
	}{
		"none while the group has them": {
			saved: halted,
			seen:  Observation{Marks: ParseMarks(halted)},
		},
		"both once kops has deleted them": {
			saved: halted,
			want:  2,
		},
		"both if the node that kops has launched does not join": {
			saved: halted,
			seen:  Observation{Members: []Member{{Template: "large", Launched: later}}},
			want:  2,
		},
		"both if only the node that has failed is Ready": {
			saved: halted,
			seen:  Observation{Members: []Member{{Template: "large", Readiness: Ready}}},
			want:  2,
		},
		"none once kops has replaced all nodes with ones that work": {
			saved: halted,
			seen:  Observation{Members: []Member{working, working}},
		},
		"both if only one later node works": {
			saved: halted,
			seen:  Observation{Members: []Member{working, {Template: "old"}}},
			want:  2,
		},
		"both if that halt was for a workload": {
			saved: contained,
			seen:  Observation{Members: []Member{working, {Template: "old"}}},
			want:  2,
		},
	} {
		t.Run(name, func(t *testing.T) {
			recovered := Advance(Status{}, Observation{Marks: ParseMarks(tc.saved), IsRecordLost: true}, large, noon)

			next := Advance(recovered, tc.seen, large, later)

			if got := next.ListUnpublished(tc.seen.Marks); len(got) != tc.want {
				t.Errorf("ListUnpublished() = %v, want %d tags", got, tc.want)
			}
		})
	}
}

func TestATagThatQuorateDeletesLeavesTheStatus(t *testing.T) {
	group := topology.AutoScalingGroup{Name: "nodes"}.Ref()

	left := ByGroup{group: {Tags: rolling}}.WithTag(group, topology.TagRolledFrom, "")

	if len(left) > 0 {
		t.Errorf("statuses = %v, want none", left)
	}
}
