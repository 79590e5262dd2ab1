package rollout

import (
	"testing"
	"time"

	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

func TestAKeyPairStaysWhileAGroupCanRollBack(t *testing.T) {
	group := topology.AutoScalingGroup{Name: "nodes"}
	rolled := topology.Tags{topology.TagRolledFrom: groupstatus.RollbackPoint{At: time.Now(), Version: "1"}.String()}
	for name, c := range map[string]struct {
		marks   topology.Tags
		desired int
		waits   bool
	}{
		"the rollout is not validated": {marks: rolled, desired: 1, waits: true},
		"it is validated":              {desired: 1},
		"the group is stopped":         {marks: rolled},
	} {
		var in input.Cluster
		in.Want, _ = topology.New(group)
		in.Facts.Marks = map[topology.Ref]groupstatus.Marks{group.Ref(): groupstatus.ParseMarks(c.marks)}
		in.Facts.Desired = map[topology.Ref]int{group.Ref(): c.desired}
		d := keepForRollback(in, diff.Change{Ref: topology.KeyPair{Name: "old"}.Ref(), Effect: diff.Delete})
		if waits := d.Wait.IsSet(); waits != c.waits {
			t.Errorf("%s: waits = %t, want %t", name, waits, c.waits)
		}
	}
}
