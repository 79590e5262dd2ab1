package rollout_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

func bootsWith(keyset, id string) []topology.BootFile {
	return []topology.BootFile{{Path: "igconfig/node/x/nodeupconfig.yaml", Content: fmt.Sprintf("KeypairIDs:\n  %s: %q\n", keyset, id)}}
}

// promotes gives every group a new key pair to boot with, and has the control plane replaced already.
func promotes(keyset string) func(*lineup) {
	return func(l *lineup) {
		for _, g := range l.groups {
			g.have.BootFiles = bootsWith(keyset, "1")
			g.want.BootFiles = bootsWith(keyset, "2")
		}

		isWritten("cp")(l)
		l.groups["cp"].have.BootFiles = bootsWith(keyset, "2")
		l.groups["cp"].versions = []int{2}
	}
}

var promotesCA = promotes("kubernetes-ca")

func isFrozen(l *lineup)       { l.in.Paused.MessageID = condition.OnlyPlanned }
func cpHasOldNode(l *lineup)   { l.groups["cp"].versions = []int{1} }
func cpChangesAgain(l *lineup) { l.groups["cp"].wantedType = "later" }

func cpIsStarting(l *lineup) {
	l.in.Health = &health.ControlPlane{Nodes: []health.Node{{Group: refOf("cp"), NotReady: []condition.Condition{{MessageID: condition.OnlyPlanned}}}}}
	l.in.Facts.Marks[refOf("cp")] = groupstatus.ParseMarks(topology.Tags{topology.TagRolledFrom: "at=2026-11-21T11:00:00Z version=1"})
}

func hasRole(group string, role topology.Role) func(*lineup) {
	return func(l *lineup) { l.groups[group].have.Role, l.groups[group].want.Role = role, role }
}

func hasKarpenter(isHeld bool) func(*lineup) {
	return func(l *lineup) {
		addon := topology.StoreFile{Path: "addons/karpenter.sh/k8s-1.19.yaml", Karpenter: true, With: bootsWith("kubernetes-ca", "1")}
		l.existing = append(l.existing, addon)
		addon.With = bootsWith("kubernetes-ca", "2")
		l.others = append(l.others, addon)
		l.in.Rolling[topology.NodePool{Name: "flex"}.Ref()] = topology.RollingUpdate{Held: isHeld}
	}
}

func TestRejoin(t *testing.T) {
	const addon = "addons/karpenter.sh/k8s-1.19.yaml "

	for name, c := range map[string]struct {
		edits edits
		// want names what is written during a freeze.
		want string
	}{
		"an ordinary change waits":             {edits{isWritten("cp"), func(l *lineup) { l.groups["cp"].versions = []int{2} }}, ""},
		"a new CA":                             {edits{promotesCA}, "db web"},
		"a new CA of Cilium":                   {edits{promotes("etcd-clients-ca-cilium")}, "db web"},
		"a keyset that no node is issued from": {edits{promotes("service-account")}, ""},
		"an old control-plane node is left":    {edits{promotesCA, cpHasOldNode}, ""},
		"the last one may still roll back":     {edits{promotesCA, cpIsStarting}, ""},
		"the control plane changes again":      {edits{promotesCA, cpChangesAgain}, "db web"},
		"version skew holds":                   {edits{promotesCA, cpChangesAgain, allUpgrade}, ""},
		"an empty group":                       {edits{promotesCA, isEmpty("db", 0)}, "db web"},
		"a held group":                         {edits{promotesCA, isHeld("db")}, "db web"},
		"a bastion":                            {edits{promotesCA, hasRole("db", topology.Bastion)}, "web"},
		"API servers":                          {edits{promotesCA, hasRole("db", topology.APIServer)}, "db web"},
		"a halt stops only its own group":      {edits{promotesCA, hasHalted("db")}, "web"},
		"a missing resource":                   {edits{promotesCA, keyIsStuck, webNeedsKey}, "db"},
		"a restore":                            {edits{promotesCA, isRestored}, ""},
		"a pause":                              {edits{promotesCA, func(l *lineup) { l.in.Paused.MessageID = condition.Paused }}, ""},
		"Karpenter keeps its nodes":            {edits{promotesCA, hasKarpenter(true)}, addon + "db web"},
		"Karpenter would replace its nodes":    {edits{promotesCA, hasKarpenter(false)}, "db web"},
		"the new template cannot join either": {
			edits{promotesCA, func(l *lineup) { l.groups["db"].want.BootFiles = bootsWith("kubernetes-ca", "3") }}, "web",
		},
	} {
		t.Run(name, func(t *testing.T) {
			in, _ := planLineup(t, append(edits{isFrozen}, c.edits...))

			var written []string
			for ref := range in.Have().All() {
				if decision := rollout.Rejoin(rollout.Input{Cluster: in}, in.StepOf(ref)); len(decision.Actions) > 0 {
					written = append(written, ref.Name)
				}
			}
			slices.Sort(written)
			if got := strings.Join(written, " "); got != c.want {
				t.Errorf("written: %q, want %q", got, c.want)
			}
		})
	}
}

func TestAGroupThatIsShutOutGoesBeforeALaterChangeOfTheControlPlane(t *testing.T) {
	in, state := planLineup(t, edits{promotesCA, cpChangesAgain})
	if got := describeTurn(rollout.DecideTurn(in, state, in.StepOf(refOf("web")))); got != "template" {
		t.Errorf("the turn of web is %q, want template", got)
	}
}

func TestAGroupThatIsShutOutLaunchesNoWorker(t *testing.T) {
	for name, c := range map[string]struct {
		edits edits
		grows bool
	}{
		"an old control-plane node lets it in": {edits{promotesCA, webGrows, cpHasOldNode}, true},
		"none is left":                         {edits{promotesCA, webGrows, cpIsStarting}, false},
	} {
		in, _ := planLineup(t, c.edits)
		decision := rollout.AddCapacity(rollout.Input{Cluster: in}, in.StepOf(refOf("web")), false)
		if grows := len(decision.Actions) > 0; grows != c.grows {
			t.Errorf("%s: grows = %t, want %t", name, grows, c.grows)
		}
	}
}
