package render

import (
	"slices"

	"github.com/quorate/quorate/internal/kopskeyset"
)

// This file has what a plan says of a key rotation. Each text is "" for a plan without one.

// rotationHeadline returns a text such as "rotate kubernetes-ca, step 2 of 3: promote".
func (p Plan) rotationHeadline() string {
	if !p.Rotation.IsSet() {
		return ""
	}

	steps := map[kopskeyset.Step]string{
		kopskeyset.Add:      ", step 1 of 3: add",
		kopskeyset.Promote:  ", step 2 of 3: promote",
		kopskeyset.Distrust: ", step 3 of 3: distrust",
	}
	return "rotate " + p.Rotation.Subject() + steps[p.Rotation.Step]
}

// rotationStepsLine returns the line of the Replaces row that announces the later steps.
func (p Plan) rotationStepsLine() string {
	const each = "Each step of a key rotation replaces every node that has the keys"

	switch {
	case !p.Rotation.IsSet():
		return ""
	case p.Rotation.Step == kopskeyset.Add:
		return each + "; promote and distrust follow, each after a confirmation."
	case p.Rotation.Step == kopskeyset.Promote:
		return each + "; distrust follows after a confirmation."
	}
	return each + "."
}

// rotationAccessLine says which clients lose access.
func (p Plan) rotationAccessLine() string {
	rotation := p.Rotation
	hasCA := slices.Contains(rotation.Keysets, kopskeyset.KubernetesCA)

	switch {
	case !rotation.IsSet(), rotation.Step == kopskeyset.Add && !rotation.Begins:
		return ""
	case rotation.Step == kopskeyset.Promote && hasCA:
		return "⚠ Clients without the new CA certificate lose access to the API. New workers may not join until the control plane is replaced."
	case rotation.Step == kopskeyset.Promote:
		return "⚠ Whatever does not trust the new keys refuses what they sign."
	case rotation.Step == kopskeyset.Distrust:
		return "⚠ Certificates and tokens that the old keys have signed stop working."
	}
	return "⚠ Clients lose access unless they trust the new keys before promote, and have new credentials before distrust."
}
