package creation

import (
	"testing"
	"time"

	"github.com/quorate/quorate/internal/topology"
)

func TestPrune(t *testing.T) {
	start := time.Date(2026, 8, 6, 12, 0, 0, 0, time.UTC)
	vpc, role := topology.VPC{Name: "a", Ownership: topology.Owned}, topology.IAMRole{Name: "a", Ownership: topology.Owned}
	other := topology.KeyPair{Name: "a"}.Ref()
	known, unknown := Entry{}.Renew("id", start), Entry{}.Renew("", start)
	for name, c := range map[string]struct {
		log   Log
		shown []topology.Resource
		after time.Duration
		kept  bool
	}{
		"not shown after five minutes":            {Log{vpc.Ref(): known}, nil, MaxLag, true},
		"not shown after six minutes":             {Log{vpc.Ref(): known}, nil, 6 * time.Minute, false},
		"shown":                                   {Log{vpc.Ref(): known}, []topology.Resource{vpc}, 0, false},
		"known, and another one is shown":         {Log{vpc.Ref(): known, role.Ref(): known}, []topology.Resource{role}, time.Second, true},
		"unknown outcome, and lag is not known":   {Log{vpc.Ref(): unknown}, nil, MaxLag, true},
		"unknown outcome, and reads still lag":    {Log{vpc.Ref(): unknown, role.Ref(): known, other: known}, []topology.Resource{role}, time.Second, true},
		"unknown outcome, and reads lag a minute": {Log{vpc.Ref(): unknown, role.Ref(): known}, []topology.Resource{role}, time.Minute, true},
		"unknown outcome, and reads do not lag":   {Log{vpc.Ref(): unknown, role.Ref(): known}, []topology.Resource{role}, time.Second, false},
	} {
		shown, err := topology.New(c.shown...)
		if err != nil {
			t.Fatal(err)
		}
		pruned := c.log.Prune(shown, start.Add(c.after))
		if len(c.shown) > 0 { // the measured lag decides what a later observation prunes
			pruned = pruned.Prune(shown, start.Add(c.after+30*time.Second))
		}
		if _, kept := pruned[vpc.Ref()]; kept != c.kept {
			t.Errorf("%s: entry kept = %t, want the opposite", name, kept)
		}
	}
}
