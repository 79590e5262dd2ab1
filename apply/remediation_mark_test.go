package apply_test

import (
	"testing"
	"time"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

func TestMalformedHaltTagIsNeitherRemovedNorRolledBack(t *testing.T) {
	for _, value := range []string{"", "true", "= ==", "for=new good=6", "at=yesterday for=new good=6"} {
		n := failingNode(time.Hour, nodeRecovered)
		n.Marks = groupstatus.ParseMarks(topology.Tags{topology.TagHalted: value})
		if a := apply.Remediate(n); a.Verb != "" {
			t.Errorf("tag %q leads to %q: %s; want nothing", value, a.Verb, a.Reason)
		}
	}
}

// Any user who may tag a group can write a mark. No mark substitutes for a failed health check.
func TestNoTagCausesATerminationWithoutTwoFailedChecks(t *testing.T) {
	values := []string{
		"", "instance=i-new", "at=0001-01-01T00:00:00Z instance=i-new doubt=true",
		"at=1970-01-01T00:00:00Z for=new instance=i-new version=6 good=7 count=-1 limit=-1h",
		"at=1970-01-01T00:00:00Z for=new instance=i-new doubt=true",
		"at=9999-12-31T23:59:59Z for=new instance=i-other version=7 good=6 count=99999999999999999999",
	}
	var tryAllTags func(tags topology.Tags, keys []string)
	tryAllTags = func(tags topology.Tags, keys []string) {
		if len(keys) > 0 {
			for _, tags[keys[0]] = range values {
				tryAllTags(tags, keys[1:])
			}
			return
		}
		for _, observation := range []func(*input.ControlPlaneGroup){nodeRecovered, onlyEtcdFails, unobservable} {
			for _, version := range []string{"6", "7"} {
				n := failingNode(time.Hour, observation)
				n.Marks, n.Instances[0].Version = groupstatus.ParseMarks(tags), version
				if a := apply.Remediate(n); a.Verb == action.VerbTerminate || a.Verb == action.VerbHalt {
					t.Fatalf("tags %q lead to %q: %s; want neither a termination nor a halt", tags, a.Verb, a.Reason)
				}
			}
		}
	}
	tryAllTags(topology.Tags{}, []string{topology.TagHalted, topology.TagRolledFrom, topology.TagTerminated, topology.TagUnhealthy})
}
