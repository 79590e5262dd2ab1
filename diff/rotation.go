package diff

import (
	"slices"

	"github.com/quorate/quorate/diff/security"
	"github.com/quorate/quorate/internal/kopskeyset"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// A KeyRotation is the step of a rotation that a plan writes, leads to without another commit, or takes to the nodes.
type KeyRotation struct {
	// Step is empty if a keyset has been edited outside Quorate, and has not been read yet.
	Step    kopskeyset.Step `json:"step,omitempty"`
	Keysets []string        `json:"keysets"`
	// Begins is set if a commit asks for all three steps, and the first is not written yet.
	Begins bool `json:"begins,omitempty"`
}

// IsSet reports whether the plan has to do with a rotation.
func (r KeyRotation) IsSet() bool { return len(r.Keysets) > 0 }

// Reaches reports whether the nodes of a role boot with one of the keysets.
func (r KeyRotation) Reaches(role topology.Role) bool {
	if role == topology.Worker {
		return slices.ContainsFunc(r.Keysets, kopskeyset.ReachesWorkers)
	}
	return r.IsSet() && role.ServesAPI()
}

// Subject names the keysets in a sentence.
func (r KeyRotation) Subject() string {
	if len(r.Keysets) == 1 {
		return r.Keysets[0]
	}
	return printable.Count(len(r.Keysets), "keyset")
}

// listRisks leaves out [RiskSecurity], which comes from a finding.
func (r KeyRotation) listRisks() (risks []Risk) {
	if r.Reaches(topology.ControlPlane) {
		risks = append(risks, RiskQuorum)
	}
	if r.Reaches(topology.Worker) {
		risks = append(risks, RiskRolling)
	}

	// The later steps cut off the clients that are not ready for them.
	if r.IsSet() && (r.Begins || r.Step != kopskeyset.Add) {
		risks = append(risks, RiskDestructive)
	}
	return risks
}

// stepEffects says what each step does to a keyset: as a security finding, and as the values of a field.
var stepEffects = map[kopskeyset.Step]struct{ finding, before, after string }{
	"":                  {finding: "The trusted keys have changed in "},
	kopskeyset.Add:      {"A new key is trusted in ", "no new key", "a new key is trusted"},
	kopskeyset.Promote:  {"The new key signs in ", "the old key signs", "the new key signs"},
	kopskeyset.Distrust: {"The old keys are no longer trusted in ", "old keys are trusted", "old keys are distrusted"},
}

// RecordRotation sets [Plan.Rotation] and [Plan.KeyRolls], and adds the security finding.
func (p *Plan) RecordRotation(rotation KeyRotation, rolls []Change) {
	p.Rotation = rotation
	p.KeyRolls = rolls
	p.Security = append(slices.Clip(p.Security), security.Finding{
		Category: security.Authentication,
		Summary:  security.ShortenSummary(stepEffects[rotation.Step].finding + rotation.Subject()),
		Path:     "Keyset " + printable.List(rotation.Keysets),
	})
}

// NewRotationChange returns the change that writes one step into the keysets.
func NewRotationChange(write kopskeyset.Write) Change {
	change := Change{
		Ref:     topology.Ref{Kind: topology.KindKeyRotation, Name: string(write.Step)},
		Effect:  InPlace,
		Keysets: write,
	}

	effect := stepEffects[write.Step]
	for _, name := range write.Keysets() {
		change.Fields = append(change.Fields, FieldChange{Path: name, Have: effect.before, Want: effect.after, Effect: InPlace})
	}
	return change
}

// RotatesKeys reports whether the change writes a step of a key rotation.
func (c Change) RotatesKeys() bool { return c.Keysets.IsSet() }
