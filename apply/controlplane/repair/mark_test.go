package repair

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/topology"
)

// These values are on the groups of running clusters, so every later version must read them.
func TestTagsKeepTheirStoredFormat(t *testing.T) {
	for text, mark := range map[string]Mark{
		"at=2026-11-21T04:00:00Z version=10":                                       {At: now.In(time.FixedZone("", 3600)), Version: "10"},
		"at=2026-11-21T04:00:00Z instance=i-1 doubt=true":                          {At: now, Instance: "i-1", Doubt: true},
		"at=2026-11-21T04:00:00Z for=d1 instance=i-1 count=3":                      {At: now, Digest: "d1", Instance: "i-1", Count: 3},
		"at=2026-11-21T04:00:00Z for=d1 instance=i-1 version=7 good=6 image=ami-7": {At: now, Digest: "d1", Instance: "i-1", Version: "7", Good: "6", Image: "ami-7"},
	} {
		if got := mark.String(); got != text {
			t.Errorf("written as %q, want %q", got, text)
		}
		if d := cmp.Diff(mark, parse(text+" field=of-a-later-version")); d != "" {
			t.Errorf("%q is read as (-want +got):\n%s", text, d)
		}
		if former := strings.Replace(text, "instance=", "machine=", 1); !cmp.Equal(mark, parse(former)) {
			t.Errorf("%q of an earlier build is read as %+v", former, parse(former))
		}
	}
}

func TestACommitVoidsTheHaltAndTheCountButNotTheWayBackOrTheOutage(t *testing.T) {
	mark := func(instance string) Mark { return Mark{At: now, Digest: "first", Instance: instance} }
	keys := []string{"quorate.dev/ended", "quorate.dev/halted", "quorate.dev/rolled-from", "quorate.dev/unhealthy"}
	tags := topology.Tags{"team": mark("i-0").String()}
	for i, instance := range []string{"i-1", "i-2", "i-3", "i-4"} {
		tags[keys[i]] = mark(instance).String()
	}
	for digest, want := range map[string]Marks{
		"first":  {Ended: mark("i-1"), Halt: mark("i-2"), From: mark("i-3"), Unhealthy: mark("i-4"), Old: keys},
		"second": {From: mark("i-3"), Unhealthy: mark("i-4"), Old: keys},
	} {
		if d := cmp.Diff(want, Read(tags, digest)); d != "" {
			t.Errorf("at the %s commit (-want +got):\n%s", digest, d)
		}
	}
}

func TestADamagedTagMovesNoPinAndIsRemoved(t *testing.T) {
	for _, value := range []string{"", "true", "= ==", "for=new good=6", "at=yesterday for=new good=6"} {
		n := master(time.Hour, back)
		n.Marks = Read(topology.Tags{topology.TagHalted: value}, n.Digest)
		if a := n.Judge(); a.Verb != Forget {
			t.Errorf("%q leads to %q: %s", value, a.Verb, a.Reason)
		}
	}
}
