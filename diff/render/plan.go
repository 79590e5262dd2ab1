package render

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/security"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/prices"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// Plan holds everything that is displayed about the plan of one cluster.
type Plan struct {
	Cluster string
	Region  string
	Lines   []Line
	// Risk says how disruptive the riskiest change is, such as "rolling" or "destructive".
	Risk diff.Risk
	// IndirectRisk is set if Risk is higher than the risk of what the plan does.
	IndirectRisk diff.IndirectRisk
	// DeletesCluster is set if the plan deletes the whole cluster.
	DeletesCluster bool
	// NeverStarted is set if nothing shows that the cluster has ever had a node.
	NeverStarted bool
	// MayUpgrade is set if the plan replaces API servers whose version is unknown, and may be an older minor version.
	MayUpgrade bool
	// Rotation is zero unless the plan has to do with a key rotation.
	Rotation diff.KeyRotation
	// OnlyDrift is set if every change corrects drift that needs no confirmation.
	OnlyDrift bool
	// EditedAnnotations has the sorted names of the quorate.dev annotations that are added, changed or removed in any manifest.
	EditedAnnotations []string

	// Blockers lists what the plan would wait for if it started now. A blocker may also appear in Warnings.
	Blockers  []string
	Kept      []diff.Kept
	Unmanaged []diff.Unmanaged
	Leftovers []Leftover
	// Security lists the security-sensitive changes in the manifests.
	Security []security.Finding
	// Instances lists the instances that are terminated when the cluster is deleted.
	Instances []topology.Instance
	// At is when AWS was observed. If it is zero, the ages of leftovers are not shown.
	At time.Time

	// Held counts the outdated nodes that the plan leaves, because their groups have drainAndTerminate: false. It may be zero.
	Held condition.Condition
	// LostSettings lists the settings that nodes keep although their group has lost them.
	LostSettings []diff.LostSetting
	// Notes are informational messages that are not changes.
	Notes []diff.Note
	// Warnings are messages about the manifests that do not block the plan.
	Warnings []string

	// FirstPlan explains why an existing cluster differs from its manifests when Quorate takes it over. It is nil for a cluster
	// that is new, or that Quorate has applied before.
	FirstPlan *FirstPlan
	// Drift lists the changes that would undo edits made outside Git. They are left out of the plan, because quorate.dev/drift is
	// set to report.
	Drift []diff.Change
	// Confirmations lists the actions that the user must confirm with the annotation quorate.dev/confirm.
	Confirmations []confirm.Request

	// Rollout describes how instances are replaced. It lists no groups if none is replaced.
	Rollout Rollout
	// Cost is zero if the plan has no cost estimate.
	Cost prices.Comparison
}

// allWarnings returns a warning for each security group rule that was added outside Quorate and exposes a service such as SSH,
// followed by p.Warnings.
func (p Plan) allWarnings() []string {
	const exposure = "the unmanaged %s exposes %s. Revoke it, set quorate.dev/remove-unmanaged: %s, " +
		"or accept it with SecurityGroupRule/%s=Ignore in quorate.dev/lifecycle-overrides"

	var warnings []string
	for _, unmanaged := range p.Unmanaged {
		if unmanaged.Exposes != "" {
			warnings = append(warnings, fmt.Sprintf(exposure, unmanaged.Ref, unmanaged.Exposes, unmanaged.RemovalEntry(), unmanaged.Ref.Name))
		}
	}
	return append(warnings, p.Warnings...)
}

// isRefused reports whether any change is forbidden. No part of such a plan is applied.
func (p Plan) isRefused() bool {
	return p.anyChange(func(c diff.Change) bool { return c.Effect == diff.Forbid })
}

// A Line is one change with its position in the apply order. After lists the changes that it waits for, and OrderReason
// explains the position. Both are empty for a forbidden change, which is never applied.
type Line struct {
	Change      diff.Change
	After       []topology.Ref
	OrderReason string
	Zone        string
	// Irreversible is set for a change that cannot be undone.
	Irreversible bool
}

// irreversibleNote is shown with each change that cannot be undone.
const irreversibleNote = "neither a rollback nor a revert restores the old version, so a failure must be fixed forward"

// Irreversible reports whether any part of the whole change cannot be undone, or is not known to be reversible.
func (p Plan) Irreversible() bool {
	return p.explainIrreversible() != ""
}

// reason returns the reason of the change if it has one, and otherwise the reason for its position in the order.
func (l Line) reason() string {
	if l.Change.Reason.IsSet() {
		return l.Change.Reason.String()
	}
	return l.OrderReason
}

// Summary counts the changes by effect, such as "12 create, 3 roll".
func (p Plan) Summary() string {
	counts := p.countByEffect()
	var parts []string
	for effect := diff.Create; effect <= diff.Forbid; effect++ {
		if n := counts[effect]; n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, effect))
		}
	}

	if len(parts) == 0 {
		return "no changes"
	}
	return strings.Join(parts, ", ")
}

func (p Plan) countByEffect() map[diff.Effect]int {
	counts := map[diff.Effect]int{}
	for _, l := range p.Lines {
		counts[l.Change.Effect]++
	}
	return counts
}

// FirstPlan explains the plan of a cluster that exists in AWS, and that Quorate has never applied.
type FirstPlan struct {
	// Terraform is set if the cluster appears to have been created with kops update cluster --target terraform.
	Terraform bool `json:"terraform"`
	// Causes explains why each resource differs. The JSON output has each cause next to its change instead.
	Causes map[topology.Ref]string `json:"-"`
	// Disruptive lists the resources whose changes remove, replace or overwrite something.
	Disruptive []topology.Ref `json:"disruptive,omitempty"`
}

// describeCause returns the line that explains why a resource differs. It returns "" if f is nil or has no cause for ref.
func (f *FirstPlan) describeCause(ref topology.Ref) string {
	if f == nil || f.Causes[ref] == "" {
		return ""
	}
	if slices.Contains(f.Disruptive, ref) {
		return "disruptive; cause: " + f.Causes[ref]
	}
	return "cause: " + f.Causes[ref]
}

const terraformAdvice = "This cluster appears to have been created with kops update cluster --target terraform. " +
	"Once Quorate manages it, do not run terraform apply or destroy on it: see https://github.com/quorate/quorate/blob/main/docs/how-to/take-a-cluster-out-of-terraform.md"

// firstPlanText returns the advice that is printed below the plan of an existing cluster that Quorate has never applied. It
// returns nil for other plans.
func (p Plan) firstPlanText() []string {
	first := p.FirstPlan
	if first == nil {
		return nil
	}

	var sentences []string
	if first.Terraform {
		sentences = append(sentences, terraformAdvice)
	}
	if len(p.Lines) == 0 || p.isRefused() {
		return sentences
	}

	const intro = "Quorate has never applied this cluster, and this first plan "
	if len(first.Disruptive) == 0 {
		return append(sentences, intro+"only adds, so it needs no confirmation.")
	}
	return append(sentences, intro+"removes, replaces or overwrites something in "+printable.Count(len(first.Disruptive), "change")+
		". To keep something as it is, write it into the manifests.")
}

// A Leftover is an AWS resource that has the cluster's tags but that no plan changes. It is only reported.
type Leftover struct {
	Kind topology.Kind `json:"kind"`
	ID   string        `json:"id"`
	Name string        `json:"name,omitempty"`
	// Created is zero if AWS does not report a creation time.
	Created time.Time `json:"created,omitzero"`
	// Age is filled in when the plan is rendered.
	Age    string `json:"age,omitempty"`
	Reason string `json:"reason"`
	// InTheWay is set if the leftover blocks the deletion of the cluster.
	InTheWay bool `json:"inTheWay,omitempty"`
}

// String describes the leftover in one line.
func (l Leftover) String() string {
	text := string(l.Kind) + " " + l.ID
	if l.Name != "" {
		text += " (" + l.Name + ")"
	}
	switch {
	case l.Age != "":
		text += ", " + l.Age + " old,"
	case !l.Created.IsZero():
		text += ", created on " + l.Created.UTC().Format(time.DateOnly) + ","
	}

	if l.InTheWay {
		return text + " blocks the deletion: " + l.Reason
	}
	return text + " is left over: " + l.Reason
}

// leftoversWithAge returns a copy of p.Leftovers with Age filled in where it is known.
func (p Plan) leftoversWithAge() []Leftover {
	aged := slices.Clone(p.Leftovers)
	for i, l := range aged {
		if !l.Created.IsZero() && !p.At.IsZero() {
			aged[i].Age = printable.Age(p.At.Sub(l.Created))
		}
	}
	return aged
}

// Page is the full plan of one cluster for a pull request, for when it does not fit in the comment. It holds nothing more
// sensitive than the comment does.
type Page struct {
	Cluster     string `json:"cluster"`
	Head        string `json:"head"`
	Base        string `json:"base"`
	Branch      string `json:"branch"`
	PullRequest int    `json:"pull"`
	// PullRequestURL is its page on the Git host.
	PullRequestURL string `json:"pullURL,omitempty"`

	// Risk says how disruptive the plan is, such as "rolling". Text is the message of the pull request's commit status.
	Risk  string   `json:"risk"`
	Text  string   `json:"text"`
	Notes []string `json:"notes,omitempty"`

	// Plan is the text that quorate plan prints. Digest is a hash of the plan's changes, and AWSStateDigest is a hash of the AWS
	// state that was observed at the time At.
	Plan           string    `json:"plan,omitempty"`
	Digest         string    `json:"digest"`
	AWSStateDigest string    `json:"seen"`
	At             time.Time `json:"at"`
}
