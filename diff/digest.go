package diff

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/quorate/quorate/internal/topology"
)

// Digest returns a SHA-256 hash of the plan's changes, as 64 hex digits. Plans with the same changes have the same digest, in
// whatever order the changes are listed. Any other change, value or effect gives a different digest. Reasons and notes are not
// included.
func (p Plan) Digest() string {
	parts := []any{p.Cluster, p.Region, p.isTeardown}
	for _, c := range slices.SortedFunc(slices.Values(p.Changes), compareChanges) {
		want := json.RawMessage(topology.StableJSON(c.Want))
		parts = append(parts, c.Ref.String(), c.Effect, fieldDigests(c.Fields), want)
	}

	sum := sha256.New()
	encoder := json.NewEncoder(sum)
	for _, part := range parts {
		if err := encoder.Encode(part); err != nil {
			// Resources are plain values, so a value that JSON cannot encode is hashed as text.
			fmt.Fprintf(sum, "%+v\n", part)
		}
	}
	return hex.EncodeToString(sum.Sum(nil))
}

// fieldDigests returns the path, both values and the effect of each field, sorted. The JSON of a FieldChange would omit the
// effect.
func fieldDigests(fields []FieldChange) [][4]string {
	out := [][4]string{}
	for _, f := range fields {
		out = append(out, [4]string{f.Path, f.Have, f.Want, f.Effect.String()})
	}
	slices.SortFunc(out, func(a, b [4]string) int { return slices.Compare(a[:], b[:]) })
	return out
}
