package rollout_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

// A lineup is a cluster in which a commit gives the groups cp, db and web a new launch template. Each has one Ready node.
type lineup struct {
	in       input.Cluster
	groups   map[string]*lineupGroup
	baseline rollout.Baseline
	// others are resources that the plan creates, and whose steps are unfinished.
	others []topology.Resource
	// existing are resources beside the groups that AWS or the state store has.
	existing []topology.Resource
}

type lineupGroup struct {
	have, want topology.AutoScalingGroup
	// types has the instance type of each version of the launch template, the oldest first.
	types      []string
	wantedType string
	wantedKey  topology.Ref
	// versions has the template version of each instance.
	versions []int
}

func refOf(group string) topology.Ref { return topology.AutoScalingGroup{Name: group}.Ref() }

func newLineup() *lineup {
	l := &lineup{groups: map[string]*lineupGroup{}}
	l.baseline = rollout.Baseline{Observed: true, Instances: map[string]bool{}, Templates: map[string]bool{}}
	l.in.Mode = input.ModeApply
	l.in.At = time.Date(2026, 11, 21, 12, 0, 0, 0, time.UTC)
	l.in.Rolling = map[topology.Ref]topology.RollingUpdate{}
	l.in.Groups = map[topology.Ref]actual.GroupDetails{}
	l.in.Kubernetes.Nodes = actual.Nodes{HasAccess: true, ByInstance: map[string]kube.Node{}}
	l.in.Facts = actual.Facts{
		Desired:          map[topology.Ref]int{},
		Marks:            map[topology.Ref]groupstatus.Marks{},
		TemplateVersions: map[topology.Ref]map[string]topology.TemplateVersion{},
		AttachedTo:       map[topology.Ref]string{{Name: "etcd"}: "cp-0"},
	}

	for name, role := range map[string]topology.Role{"cp": topology.ControlPlane, "db": topology.Worker, "web": topology.Worker} {
		group := topology.AutoScalingGroup{
			Name:              name,
			Role:              role,
			Zones:             []string{"a"},
			Max:               3,
			LaunchTemplate:    topology.LaunchTemplate{Name: name}.Ref(),
			Follows:           topology.LatestVersion,
			KubernetesVersion: "1.34.2",
		}
		l.groups[name] = &lineupGroup{have: group, want: group, types: []string{"old"}, wantedType: "new", versions: []int{1}}
		l.in.Facts.Desired[group.Ref()] = 1
		l.in.Kubernetes.Nodes.ByInstance[name+"-0"] = kube.Node{Name: name + "-0", Ready: true}
		l.baseline.Instances[name+"-0"] = true
		l.baseline.Templates[topology.LaunchTemplate{Name: name, InstanceType: "old"}.Digest()] = true
	}
	return l
}

// observe returns the group's resources, and adds its instances and template versions to the input.
func (l *lineup) observe(g *lineupGroup) (have, want []topology.Resource) {
	latest := topology.LaunchTemplate{Name: g.have.Name}
	versions := map[string]topology.TemplateVersion{}
	for i, instanceType := range g.types {
		latest.InstanceType = instanceType
		versions[fmt.Sprint(i+1)] = topology.TemplateVersion{Digest: latest.Digest()}
	}
	l.in.Facts.TemplateVersions[latest.Ref()] = versions

	for i, version := range g.versions {
		l.in.Instances = append(l.in.Instances, topology.Instance{
			ID:                fmt.Sprint(g.have.Name, "-", i),
			Group:             g.have.Ref(),
			Role:              g.have.Role,
			Zone:              "a",
			State:             "running",
			Lifecycle:         "InService",
			Healthy:           true,
			Launched:          l.in.At.Add(-time.Hour),
			Template:          versions[fmt.Sprint(version)].Digest,
			TemplateVersion:   fmt.Sprint(version),
			KubernetesVersion: "1.34.2",
		})
	}

	wanted := topology.LaunchTemplate{Name: g.have.Name, InstanceType: g.wantedType, KeyPair: g.wantedKey}
	g.have.Template = latest.Digest()
	g.want.Template = wanted.Digest()
	return []topology.Resource{latest, g.have}, []topology.Resource{wanted, g.want}
}

// planLineup plans a lineup with the real diff and order. The node web-1, if there is one, has been validated.
func planLineup(t *testing.T, edits []func(*lineup)) (input.Cluster, *rollout.State) {
	t.Helper()

	l := newLineup()
	for _, edit := range edits {
		edit(l)
	}

	have := l.existing
	want := l.others
	for _, name := range []string{"cp", "db", "web"} {
		groupHas, groupWants := l.observe(l.groups[name])
		have = append(have, groupHas...)
		want = append(want, groupWants...)
	}

	in := l.in
	in.Topology = topologyOf(t, have...)
	in.Want = topologyOf(t, want...)
	in.Plan = planner.Between(diff.Policy{Rolling: in.Rolling}, in.Want, in.Topology, in.Instances)
	in.Steps = order.Steps(in.Plan, nil)
	in = in.WithMode(in.Mode)

	record := rollout.Record{Active: true, Baseline: l.baseline, Validated: map[string]bool{"web-1": true}}
	return rollout.Advance(in.WithMachines(record.IsValidated), rollout.Checks{}, record)
}

type edits = []func(*lineup)

// webHasRolled gives web a second node from an earlier commit, whose rollout is unfinished.
func webHasRolled(l *lineup) {
	l.groups["web"].types = []string{"old", "earlier"}
	l.groups["web"].versions = []int{1, 2}
	l.in.Kubernetes.Nodes.ByInstance["web-1"] = kube.Node{Name: "web-1", Ready: true}
	l.in.Facts.Marks[refOf("web")] = groupstatus.ParseMarks(topology.Tags{topology.TagRolledFrom: "at=2026-11-21T11:00:00Z version=1"})
}

func webIsReverted(l *lineup) { l.groups["web"].wantedType = "old" }
func webGrows(l *lineup)      { l.groups["web"].want.Min = 2 }
func keyIsStuck(l *lineup)    { l.others = append(l.others, topology.KeyPair{Name: "key"}) }
func webNeedsKey(l *lineup)   { l.groups["web"].wantedKey = topology.KeyPair{Name: "key"}.Ref() }

func isRestored(l *lineup)    { l.in.RestoreStep.Name = "restore" }
func cpHasNoVolume(l *lineup) { clear(l.in.Facts.AttachedTo) }

func allUpgrade(l *lineup) {
	for _, g := range l.groups {
		g.want.KubernetesVersion = "1.35.1"
	}
}

func isPaused(l *lineup) {
	l.in.Mode = input.ModeFinishInFlight
	l.in.Paused.MessageID = condition.Paused
}

func isEmpty(group string, desired int) func(*lineup) {
	return func(l *lineup) {
		l.groups[group].versions = nil
		l.in.Facts.Desired[refOf(group)] = desired
	}
}

func cannotLaunch(group string) func(*lineup) {
	return func(l *lineup) {
		isEmpty(group, 1)(l)
		l.in.Groups[refOf(group)] = actual.GroupDetails{Launch: actual.Launch{Failure: "no capacity"}}
	}
}

func hasHalted(group string) func(*lineup) {
	return func(l *lineup) {
		l.in.Facts.Marks[refOf(group)] = groupstatus.ParseMarks(topology.Tags{topology.TagHalted: "at=2026-11-21T11:00:00Z"})
	}
}

func isHeld(group string) func(*lineup) {
	return func(l *lineup) { l.in.Rolling[refOf(group)] = topology.RollingUpdate{Held: true} }
}

func isWritten(group string) func(*lineup) {
	return func(l *lineup) { l.groups[group].types = append(l.groups[group].types, "new") }
}

func hasNoNode(instance string) func(*lineup) {
	return func(l *lineup) { delete(l.in.Kubernetes.Nodes.ByInstance, instance) }
}

func describeTurn(turn rollout.Turn) string {
	switch {
	case !turn.Behind.IsZero():
		return "after " + turn.Behind.Name
	case turn.Wait.IsSet():
		return string(turn.Wait.MessageID)
	}
	return strings.Join(append([]string{string(turn.Scope)}, turn.Instances...), " ")
}

func TestDecideTurn(t *testing.T) {
	const inOrder = "all, after cp, after db"

	for name, c := range map[string]struct {
		edits edits
		// want has the turns of cp, db and web, as far as the plan changes them.
		want string
	}{
		"the control plane goes first":       {nil, inOrder},
		"a second good commit is no remedy":  {edits{webHasRolled}, inOrder},
		"a group that is about to launch":    {edits{isEmpty("web", 1)}, inOrder},
		"a revert goes ahead":                {edits{webHasRolled, webIsReverted}, "after web, after cp, fix web-1"},
		"also in the halt of another group":  {edits{webHasRolled, webIsReverted, hasHalted("db")}, "after web, after cp, fix web-1"},
		"also behind an unrelated resource":  {edits{webHasRolled, webIsReverted, keyIsStuck}, "after key, after cp, fix web-1"},
		"but not in a pause":                 {edits{webHasRolled, webIsReverted, isPaused}, "Paused, after cp, after db"},
		"nor before an upgrade":              {edits{webHasRolled, webIsReverted, allUpgrade}, "all, after cp, AwaitsAPIServers"},
		"workers that cannot launch":         {edits{cannotLaunch("web")}, "all, after cp, template"},
		"wait for what their template names": {edits{cannotLaunch("web"), keyIsStuck, webNeedsKey}, "after key, after cp, after key"},
		"and for an upgrade":                 {edits{cannotLaunch("web"), allUpgrade}, "all, after cp, AwaitsAPIServers"},
		"and never get what has halted":      {edits{cannotLaunch("web"), hasHalted("web")}, inOrder},
		"a worker that never joined":         {edits{hasNoNode("web-0")}, "all, after cp, template"},
		"is then replaced":                   {edits{hasNoNode("web-0"), isWritten("web")}, "all, after cp, fix web-0"},
		"a group that grows":                 {edits{webGrows}, "all, after cp, template"},
		"a group at zero":                    {edits{isEmpty("web", 0)}, "all, after cp, template"},
		"but not in an upgrade":              {edits{isEmpty("web", 0), allUpgrade}, inOrder},
		"or in a halt":                       {edits{isEmpty("web", 0), hasHalted("db")}, inOrder},
		"a held group":                       {edits{isHeld("db")}, "all, template, after db"},
		"then keeps no other waiting":        {edits{isHeld("db"), isWritten("db")}, "all, after cp"},
		"a held control plane in an upgrade": {edits{isHeld("cp"), isWritten("cp"), allUpgrade}, "APIServersHeld, after db"},

		"a zone that cannot launch needs no gate": {edits{cannotLaunch("cp")}, "template, after cp, after db"},
		"even if workers have halted":             {edits{cannotLaunch("cp"), hasHalted("web")}, "template, after cp, after db"},
		"it does to begin an upgrade":             {edits{cannotLaunch("cp"), allUpgrade}, inOrder},
		"and after its own halt":                  {edits{cannotLaunch("cp"), hasHalted("cp")}, inOrder},
		"a zone that is about to launch":          {edits{isEmpty("cp", 1)}, inOrder},
		"a restore comes first":                   {edits{isRestored, isHeld("db")}, "after restore, after restore, after restore"},
		"unless the zone does not start":          {edits{isRestored, cpHasNoVolume}, "template, after restore, after restore"},
		"which begins no upgrade":                 {edits{isRestored, cpHasNoVolume, allUpgrade}, "UpgradeAwaitsQuorum, after restore, after restore"},
		"a zone that is started":                  {edits{isEmpty("cp", 0)}, "template, after cp, after db"},
	} {
		in, state := planLineup(t, c.edits)

		var turns []string
		for _, step := range in.Steps {
			if step.Change.Ref.Kind == topology.KindAutoScalingGroup {
				turns = append(turns, describeTurn(rollout.DecideTurn(in, state, step)))
			}
		}

		if got := strings.Join(turns, ", "); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestKarpentersAddonWaitsForTheAPIServers(t *testing.T) {
	addon := func(version, ca string) topology.StoreFile {
		config := topology.BootFile{
			Path:    "igconfig/node/flex/nodeupconfig.yaml",
			Content: fmt.Sprintf("KeypairIDs:\n  kubernetes-ca: %q\nKubernetesVersion: %s\n", ca, version),
		}
		return topology.StoreFile{Path: "addons/karpenter.sh/k8s-1.19.yaml", Karpenter: true, With: []topology.BootFile{config}}
	}

	for name, c := range map[string]struct {
		edits  edits
		wanted topology.StoreFile
		want   string
	}{
		"a new version waits for the control plane": {
			edits:  edits{allUpgrade},
			wanted: addon("1.35.1", "1"),
			want:   "AwaitsAPIServers",
		},
		"a new version waits for a held control plane": {
			edits:  edits{isHeld("cp"), isWritten("cp"), allUpgrade},
			wanted: addon("1.35.1", "1"),
			want:   "APIServersHeld",
		},
		"a new CA waits for a held control plane": {
			edits:  edits{isHeld("cp"), isWritten("cp")},
			wanted: addon("1.34.2", "2"),
			want:   "APIServersHeld",
		},
		"any other change passes a held control plane": {
			edits:  edits{isHeld("cp"), isWritten("cp")},
			wanted: addon("1.34.2", "1"),
			want:   "all",
		},
	} {
		t.Run(name, func(t *testing.T) {
			in, state := planLineup(t, c.edits)
			change := diff.Change{
				Ref:    c.wanted.Ref(),
				Effect: diff.InPlace,
				Have:   addon("1.34.2", "1"),
				Want:   c.wanted,
			}

			turn := rollout.DecideTurn(in, state, order.Step{Change: change})

			if got := describeTurn(turn); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestAddCapacity(t *testing.T) {
	for name, c := range map[string]struct {
		edits      edits
		hasFailure bool
		want       string
	}{
		"nothing to add":           {},
		"behind the control plane": {edits: edits{webGrows, isWritten("web")}, want: "Update"},
		"not before a template that is about to be written": {edits: edits{webGrows}},
		"unless a step has failed":                          {edits: edits{webGrows, keyIsStuck, webNeedsKey}, hasFailure: true, want: "Update"},
		"or skew holds it back":                             {edits: edits{webGrows, allUpgrade}, want: "Update"},
		"in a halt":                                         {edits: edits{webGrows, hasHalted("web")}, want: "Update"},
		"in a pause":                                        {edits: edits{webGrows, isPaused}},
	} {
		in, _ := planLineup(t, c.edits)

		if got := rollout.AddCapacity(rollout.Input{Cluster: in}, in.StepOf(refOf("web")), c.hasFailure).String(); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestTheRollbackPointIsTheLastTemplateWithAValidatedNode(t *testing.T) {
	for name, c := range map[string]struct {
		edits  edits
		latest string
		want   string
	}{
		"a first commit":                  {nil, "1", "1"},
		"an empty group":                  {edits{isEmpty("web", 0)}, "1", "1"},
		"kops has written the template":   {edits{isWritten("web")}, "2", "1"},
		"an unfinished rollout has nodes": {edits{webHasRolled}, "2", "2"},
		"its only node does not work":     {edits{webHasRolled, hasNoNode("web-1")}, "2", "1"},
		"it is reverted":                  {edits{webHasRolled, webIsReverted}, "2", "1"},
	} {
		cluster, state := planLineup(t, c.edits)
		web := refOf("web")
		in := rollout.Input{
			Cluster: cluster,
			Turn:    rollout.Turn{Scope: rollout.ScopeTemplate},
			Live:    actual.Group{UsesLaunchTemplate: true, Version: c.latest, Marks: cluster.Facts.Marks[web]},
		}

		got := cluster.MarksOf(web).RolledFrom.Version
		for _, a := range rollout.Next(in, state, cluster.StepOf(web)).Actions {
			if mark, isMark := a.(action.Mark); isMark {
				got = mark.Value.(groupstatus.RollbackPoint).Version
			}
		}

		if got != c.want {
			t.Errorf("%s: a rollback would copy version %q, want %q", name, got, c.want)
		}
	}
}
