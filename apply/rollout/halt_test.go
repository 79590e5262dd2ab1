package rollout

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/topology"
)

func TestHasFixRequiresAChangeToTheFailedTemplateOrAddon(t *testing.T) {
	manifests := func(template, coredns, cilium string) topology.Topology {
		channel := fmt.Sprintf("spec:\n  addons:\n  - {name: coredns, manifestHash: %s}\n  - {name: cilium, manifestHash: %s}\n", coredns, cilium)
		want, err := topology.New(
			topology.AutoScalingGroup{Name: topology.AutoScalingGroup{Name: "a"}.Ref().Name, Template: template, Ownership: topology.Owned},
			topology.StoreFile{Path: topology.BootstrapChannel, Content: channel, Ownership: topology.Owned},
		)
		if err != nil {
			t.Fatal(err)
		}
		return want
	}
	failed := manifests("bad", "new", "old")
	halt := topology.Halt{At: time.Now(), Digest: "bad", Version: "2", Addons: hashAddons(failed, []string{"coredns"})}
	facts := actual.Facts{TemplateVersions: map[topology.Ref]map[string]topology.TemplateVersion{{}: {"2": {Digest: "bad, read again"}}}}
	for name, c := range map[string]struct {
		want  topology.Topology
		isFix bool
	}{
		"nothing has changed":       {failed, false},
		"only the digest is new":    {manifests("bad, read again", "new", "old"), false},
		"another addon has changed": {manifests("bad", "new", "new"), false},
		"the template has changed":  {manifests("good", "new", "old"), true},
		"the addon has changed":     {manifests("bad", "old", "old"), true},
		"the group is removed":      {topology.Topology{}, true},
	} {
		if got := HasFix(c.want, facts, topology.AutoScalingGroup{Name: "a"}.Ref(), halt); got != c.isFix {
			t.Errorf("%s: HasFix() = %t, want the opposite", name, got)
		}
	}
}

func TestAHaltKeepsTheReasonWhyAWSRefusedItsRollback(t *testing.T) {
	r := newRollout(t)
	r.reconcile(1)
	r.startRollout()
	r.setPodState(crashLoop, "agent-i-new")
	r.reconcile(11)

	r.plan.groups[0].Halted = true
	r.Record.RecordRollbackRefusal(groupA, "the key pair does not exist")
	r.save()
	r.reconcile(1)

	group := input.WorkerGroup{Group: input.Group{Ref: groupA, Health: r.validations[groupA]}}
	group.Marks.Halt = topology.Halt{At: r.in.At, Version: "2", Refused: "1", Irreversible: true}
	got := NextForWorkers(group).Reason.String()
	for _, want := range []string{crashLoop, "AWS refuses the rollback: the key pair does not exist", "version 1 can no longer be launched"} {
		if !strings.Contains(got, want) {
			t.Errorf("the halt is reported as %q, want it to contain %q", got, want)
		}
	}
}
