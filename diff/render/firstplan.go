package render

import (
	"slices"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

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
	"Once Quorate manages it, do not run terraform apply or destroy on it: see docs/how-to/adopt-from-terraform.md."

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
