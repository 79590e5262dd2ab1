package rollout_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

func topologyOf(t *testing.T, resources ...topology.Resource) topology.Topology {
	t.Helper()
	all, err := topology.New(resources...)
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// A variation changes the input, or the step's change, of a roll to a new template.
type variation = func(*rollout.Input, *diff.Change)

func newRoll(role topology.Role, variations []variation) (rollout.Input, diff.Change) {
	group := topology.AutoScalingGroup{Name: "g", Role: role, KubernetesVersion: "1.34.2", Follows: topology.LatestVersion}
	group.LaunchTemplate = topology.LaunchTemplate{Name: "g"}.Ref()
	c := diff.Change{Ref: group.Ref(), Effect: diff.Roll, Have: group, Want: group, Fields: []diff.FieldChange{{Path: "template", Effect: diff.Roll}}}
	in := rollout.Input{Live: actual.Group{UsesLaunchTemplate: true, Version: "1", Desired: 1}}
	for _, vary := range variations {
		vary(&in, &c)
	}
	in.Plan.Changes = []diff.Change{c, {Ref: group.LaunchTemplate, Effect: diff.InPlace}}
	return in, c
}

func halted(in *rollout.Input, _ *diff.Change)      { in.Blocked.MessageID = condition.RollStillHalted }
func paused(in *rollout.Input, _ *diff.Change)      { in.Paused.MessageID = condition.Paused }
func pausedNow(in *rollout.Input, _ *diff.Change)   { in.PauseCheck.MessageID = condition.Paused }
func sameTemplate(_ *rollout.Input, c *diff.Change) { c.Fields = nil }
func deleted(_ *rollout.Input, c *diff.Change)      { c.Effect, c.Want = diff.Delete, nil }
func populated(_ *rollout.Input, c *diff.Change)    { c.Old = []diff.OldInstance{{Surplus: true}} }

func karpenterFile(_ *rollout.Input, c *diff.Change) {
	*c = diff.Change{Effect: diff.InPlace, Want: topology.StoreFile{Karpenter: true}}
}

func nodePool(_ *rollout.Input, c *diff.Change) {
	pool := topology.NodePool{Name: "spot"}
	*c = diff.Change{Ref: pool.Ref(), Effect: diff.Roll, Want: pool, Have: pool}
}

func begun(in *rollout.Input, _ *diff.Change) {
	in.Live.Marks = groupstatus.ParseMarks(topology.Tags{topology.TagRolledFrom: "at=2026-11-21T12:00:00Z version=7"})
}

func accepted(in *rollout.Input, _ *diff.Change) {
	in.Live.Marks.RolledFrom.Accepted = "1"
}

func written(in *rollout.Input, c *diff.Change) {
	in.Topology, _ = topology.New(c.Have, topology.LaunchTemplate{Name: "g"})
	c.Fields = nil
	c.Old = []diff.OldInstance{{Outdated: true}}
}

func pinned(_ *rollout.Input, c *diff.Change) {
	group := c.Have.(topology.AutoScalingGroup)
	group.Follows = ""
	c.Have = group
}

func recovering(in *rollout.Input, _ *diff.Change) {
	in.Current.Nodes = []health.Node{{Group: topology.Ref{Name: "other"}, NotReady: []condition.Condition{{MessageID: condition.NodeNotJoined}}}}
}

func wants(change func(*topology.AutoScalingGroup)) variation {
	return func(_ *rollout.Input, c *diff.Change) {
		group := c.Want.(topology.AutoScalingGroup)
		change(&group)
		c.Want = group
	}
}

var upgrades = wants(func(g *topology.AutoScalingGroup) { g.KubernetesVersion = "1.35.1" })

// describe also shows what happens inside the action that replaces a control-plane node.
func describe(d action.Decision) string {
	for _, a := range d.Actions {
		if a, is := a.(action.ReplaceControlPlaneNode); is {
			return "replace: " + action.Wait(a.Blocker).Then(a.Update).String()
		}
	}
	return strings.TrimPrefix(d.String(), "ReturnToService ")
}

func TestNext(t *testing.T) {
	const workers, controlPlane = topology.Worker, topology.ControlPlane
	shrinks := func(_ *rollout.Input, c *diff.Change) {
		c.Fields = []diff.FieldChange{{Path: "max", Effect: diff.InPlace}}
		c.Old = []diff.OldInstance{{Surplus: true}}
		c.Fields = append(c.Fields, diff.FieldChange{Path: diff.SurplusField, Effect: diff.Roll})
	}
	inPlace := func(_ *rollout.Input, c *diff.Change) { c.Effect = diff.InPlace }
	for name, c := range map[string]struct {
		role       topology.Role
		variations []variation
		want       string
	}{
		"the rollback point is recorded first":    {workers, nil, "ArchiveBootFiles Mark WriteTemplate wait:LeftToNext"},
		"Terraform has pinned the group":          {workers, []variation{pinned}, "ArchiveBootFiles Mark FollowLatest RemoveWorkers"},
		"AWS has not checked the template":        {workers, []variation{begun, written}, "CorrectBootFiles wait:LeftToNext"},
		"AWS has accepted it":                     {workers, []variation{begun, written, accepted}, "CorrectBootFiles RemoveWorkers"},
		"an unproven version does not replace it": {workers, []variation{begun}, "WriteTemplate wait:LeftToNext"},
		"the same template needs none":            {workers, []variation{sameTemplate}, "CorrectBootFiles RemoveWorkers"},
		"a lower maximum waits for the drain":     {workers, []variation{shrinks}, "CorrectBootFiles RemoveWorkers"},
		"workers follow the control plane":        {workers, []variation{recovering}, "wait:WorkersFollow"},
		"a halt stops workers":                    {workers, []variation{halted}, "wait:RollStillHalted"},
		"a pause stops a new template":            {workers, []variation{paused}, "wait:Paused"},
		"but not the drains in progress":          {workers, []variation{paused, begun, sameTemplate}, "RemoveWorkers wait:Paused"},
		"a pause arrives during the plan":         {workers, []variation{pausedNow}, "RemoveWorkers wait:Paused"},
		"a deleted group is drained":              {workers, []variation{deleted, populated}, "RemoveWorkers FinishTakeover"},
		"after the control plane":                 {workers, []variation{deleted, populated, recovering}, "wait:WorkersFollow"},
		"it is deleted once it is empty":          {workers, []variation{deleted}, "CheckPause DeleteWorkers FinishTakeover"},
		"Karpenter's files replace workers":       {workers, []variation{karpenterFile}, "CheckPause CorrectBootFiles Update"},
		"so a halt stops them":                    {workers, []variation{karpenterFile, halted}, "wait:RollStillHalted"},
		"a node pool has no template to write":    {workers, []variation{nodePool}, "RemoveWorkers"},
		"it follows the control plane":            {workers, []variation{nodePool, recovering}, "wait:WorkersFollow"},
		"a halt stops its deletion":               {workers, []variation{nodePool, deleted, halted}, "wait:RollStillHalted"},

		"a control-plane node":               {controlPlane, nil, "replace: ArchiveBootFiles Mark WriteTemplate wait:LeftToNext"},
		"an upgrade needs the newest commit": {controlPlane, []variation{upgrades}, "replace: ConfirmCommit ArchiveBootFiles Mark WriteTemplate wait:LeftToNext"},
		"a pause stops any new replacement":  {controlPlane, []variation{paused, sameTemplate}, "replace: wait:Paused"},
		"it lets a begun one finish":         {controlPlane, []variation{paused, sameTemplate, begun}, "replace: "},
		"but not with a later template":      {controlPlane, []variation{paused, begun}, "replace: wait:Paused"},
		"a halt stops a begun one too":       {controlPlane, []variation{halted, begun}, "replace: wait:RollStillHalted"},
		"its settings need the gate":         {controlPlane, []variation{inPlace, wants(func(g *topology.AutoScalingGroup) { g.Max = 2 })}, "CheckGate CorrectBootFiles Update"},
	} {
		in, change := newRoll(c.role, c.variations)
		if got := describe(rollout.Next(in, rollout.Untracked(condition.Condition{}), order.Step{Change: change})); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestNoTemplateIsWrittenWithoutTheRolloutsRecord(t *testing.T) {
	in, change := newRoll(topology.Worker, []variation{func(_ *rollout.Input, c *diff.Change) { c.Old = []diff.OldInstance{{}} }})
	got := describe(rollout.Next(in, rollout.Unrecorded(errors.New("denied")), order.Step{Change: change}))
	if want := "RemoveWorkers wait:StateUnreadable"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestBeforeEtcdChange(t *testing.T) {
	storeChange := func(f diff.FieldChange) variation {
		return func(_ *rollout.Input, c *diff.Change) {
			*c = diff.Change{Ref: topology.StoreFile{}.Ref(), Fields: []diff.FieldChange{f}}
		}
	}
	grows := storeChange(diff.FieldChange{Setting: "memberCount", Have: "1", Want: "3"})
	degraded := func(in *rollout.Input, _ *diff.Change) {
		in.Current.Nodes = []health.Node{{Problems: []condition.Condition{{}}}}
	}
	twoEmpty := func(in *rollout.Input, c *diff.Change) {
		in.Topology = topologyOf(t, c.Have, topology.LaunchTemplate{Name: "g"}, topology.AutoScalingGroup{Name: "other", Role: topology.ControlPlane})
	}
	for name, c := range map[string]struct {
		variations []variation
		want       string
	}{
		"an ordinary change":             {[]variation{twoEmpty}, ""},
		"a Kubernetes upgrade":           {[]variation{upgrades}, "ConfirmCommit"},
		"with two empty groups":          {[]variation{upgrades, twoEmpty}, "wait:UpgradeGated"},
		"an etcd upgrade":                {[]variation{storeChange(diff.FieldChange{Setting: "etcdVersion", Have: "3.5.31", Want: "3.6.12"})}, "ConfirmCommit TagInstance"},
		"a damaged file is rewritten":    {[]variation{storeChange(diff.FieldChange{Setting: "etcdVersion", Want: "3.6.12"})}, ""},
		"more members":                   {[]variation{grows}, "CheckPause"},
		"more members while one is down": {[]variation{grows, degraded}, "wait:EtcdGrowthGated"},
	} {
		in, _ := newRoll(topology.ControlPlane, c.variations)
		in.Current.Hosts = []actual.Host{{Instance: actual.Instance{ID: "i-1"}}}
		if got := rollout.BeforeEtcdChange(in.Cluster, in.Current).String(); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
