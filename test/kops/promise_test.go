//go:build integration

package kops

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sync/reconcile/planning"
)

// A promise is the first plan of an edit, as a reviewer gets it in JSON.
type promise struct {
	Overview render.Summary
	Changes  []struct {
		Ref    topology.Ref
		Effect string
		Fields []struct{ Want string }
	}
	Rollout struct {
		Stages []render.Stage
	}
	Kept         []diff.Kept
	Irreversible bool

	// ids tells which resource the plan means by a name.
	ids topology.Bindings
}

func readPromise(t *testing.T, planned planning.Planned) promise {
	var text bytes.Buffer
	if err := render.JSON(&text, planned.Render()); err != nil {
		t.Fatal(err)
	}

	p := promise{ids: planned.State.Bindings}
	if err := json.Unmarshal(text.Bytes(), &p); err != nil {
		t.Fatal(err)
	}
	t.Logf("the first plan: %v", p.Overview)
	return p
}

// row returns the text of a row of the plan's summary, or "".
func (p promise) row(label string) string {
	for _, row := range p.Overview.Rows {
		if row.Label == label {
			return strings.Join(row.Lines, " ")
		}
	}
	return ""
}

// kindsOfTypes has the simulator's types for which plans use another word.
var kindsOfTypes = map[string]topology.Kind{
	"auto-scaling-group":   topology.KindAutoScalingGroup,
	"iam-instance-profile": topology.KindInstanceProfile,
	"iam-oidc-provider":    topology.KindOIDCProvider,
	"natgateway":           topology.KindNATGateway,
	"object":               topology.KindStoreFile,
}

// means reports whether a name in the plan stands for a resource of the simulator.
func (p promise) means(ref topology.Ref, item awssim.Item) bool {
	if ref.Kind != cmp.Or(kindsOfTypes[item.Type], topology.Kind(item.Type)) {
		return false
	}

	path := strings.ReplaceAll(item.ID, "./", "/") // Route 53 ends names with a dot
	hasName := ref.Name == item.Name || strings.HasSuffix(ref.Name, "/"+item.Name) || strings.HasSuffix(path, "/"+ref.Name)
	return hasName || p.ids[ref] == item.ID
}

func (p promise) keeps(item awssim.Item) bool {
	return slices.ContainsFunc(p.Kept, func(kept diff.Kept) bool { return p.means(kept.Ref, item) })
}

func (p promise) keepsLabel(key string) bool {
	return slices.ContainsFunc(p.Kept, func(kept diff.Kept) bool { return kept.Part == "cloudLabels["+key+"]" })
}

func (p promise) isUnsureOf(ref topology.Ref) bool {
	for _, change := range p.Changes {
		for _, field := range change.Fields {
			if change.Ref == ref && strings.HasPrefix(field.Want, "not known yet") {
				return true
			}
		}
	}
	return false
}

// An outcome is what Quorate has promised for an edit, and what it has done.
type outcome struct {
	promise
	before, after account
}

// checkNodes fails unless exactly those nodes are gone that the plan has named. Where it cannot know yet what a group boots from,
// it must assume the worst, so those nodes may stay.
func (o outcome) checkNodes(t *testing.T) {
	gone := slices.DeleteFunc(slices.Clone(o.before.nodes), func(id string) bool { return slices.Contains(o.after.nodes, id) })

	var promised []string
	for _, stage := range o.Rollout.Stages {
		for _, instance := range stage.Instances {
			// These clusters have no Kubernetes, so nothing marks a node when an addon is updated.
			mayStay := o.isUnsureOf(stage.Group) || strings.Contains(instance.Reason, "needsRollingUpdate")
			if slices.Contains(gone, instance.ID) || !mayStay {
				promised = append(promised, instance.ID)
			}
		}
	}

	slices.Sort(promised)
	if !slices.Equal(gone, promised) {
		t.Errorf("the plan is wrong: it replaces the nodes %v, but %v are gone", promised, gone)
	}
}

// checkDeletions fails unless exactly those resources are gone that the plan has named.
func (o outcome) checkDeletions(t *testing.T) {
	gone := o.before.listMissingFrom(o.after)
	for _, change := range o.Changes {
		if change.Effect != "delete" && change.Effect != "replace" {
			continue
		}

		isMeant := func(item awssim.Item) bool { return o.means(change.Ref, item) }
		if !slices.ContainsFunc(gone, isMeant) {
			t.Errorf("the plan is wrong: it deletes %s, which is not gone", change.Ref)
		}
		gone = slices.DeleteFunc(gone, isMeant)
	}

	for _, item := range gone {
		t.Errorf("the plan is wrong: it does not delete %s, which is gone", describeItem(item))
	}
}

// listExtraDeletions returns what Quorate has deleted, and kops has kept.
func (o outcome) listExtraDeletions(byKops account) (found []difference) {
	for _, item := range o.before.listMissingFrom(o.after) {
		if byKops.has(item.ID) {
			found = append(found, difference{target: target{"deleted:" + item.Type, item.Name}, only: "Quorate"})
		}
	}
	return found
}

// checkReversibility fails unless the plan says that the edit cannot be undone exactly if something has kept the revert from undoing it.
func (o outcome) checkReversibility(t *testing.T, obstacles []string) {
	isIrreversible := len(obstacles) > 0
	warns := strings.Contains(o.row("Risk"), "cannot be undone")
	if o.Irreversible != isIrreversible || warns != isIrreversible {
		t.Errorf("the plan is wrong: it says irreversible=%t, %q and %q, but the obstacles to a revert are %q",
			o.Irreversible, o.row("Risk"), o.row("Rollback"), obstacles)
	}
}

// listLosses returns the resources that the edit has deleted, and that its revert has not restored.
func (o outcome) listLosses(revert outcome) (lost []string) {
	warnsOfAddresses := strings.Contains(o.row("Rollback"), "addresses")
	for _, item := range o.before.listMissingFrom(revert.after) {
		isUnique := item.Type == "elastic-ip" || item.Type == "volume"
		hasAddress := item.Type == "load-balancer" || item.Type == "classic-elb"
		isReplaceable := !isUnique && (!hasAddress || warnsOfAddresses)
		if !isReplaceable || !revert.after.hasNamesake(item) {
			lost = append(lost, describeItem(item)+" is lost")
		}
	}
	return lost
}

// listResidue returns how the cluster differs after the edit and its revert, apart from what the revert's plan lists
// as kept. earlier is Quorate's result for the manifests before the edit. A setting may match that too, because kops ignores some edits.
func (o outcome) listResidue(revert outcome, earlier account) (found []difference) {
	for _, item := range revert.after.resources {
		if !o.before.hasNamesake(item) && !revert.keeps(item) {
			found = append(found, difference{target: target{"stays:" + item.Type, item.Name}, only: "Quorate"})
		}
	}

	now := revert.after.settings
	compareWith := func(then writes) []difference {
		differences := now.subtract(then, "Quorate")
		for _, lost := range then.subtract(now, "Quorate") {
			lost.value = "no longer " + lost.value
			differences = append(differences, lost)
		}
		return differences
	}

	fromEarlier := compareWith(earlier.settings)
	for _, d := range compareWith(o.before.settings) {
		existsInBoth := now[d.target] != nil && o.before.settings[d.target] != nil
		isListed := d.operation == "stays:Tags" && revert.keepsLabel(d.parameter)
		if existsInBoth && !isListed && slices.Contains(fromEarlier, d) {
			found = append(found, d)
		}
	}
	return found
}
