package rollouts

import (
	"crypto/sha256"
	"encoding/hex"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/render"
)

// A Fingerprint has short hashes of a field's name and of its desired value. Want is empty if the value is.
type Fingerprint struct {
	Field string `json:"f"`
	Want  string `json:"w,omitempty"`
}

// newFingerprint returns the fingerprint of the field at path. owner is a resource, an instance group, or empty for the Cluster.
func newFingerprint(owner, path, want string) Fingerprint {
	f := Fingerprint{Field: shortHash(owner + " " + path)}
	if want != "" {
		f.Want = shortHash(want)
	}
	return f
}

// shortHash returns the beginning of the text's SHA-256 in hex. It is short because a record stores one or two for each field.
func shortHash(text string) string {
	const keptBytes = 6
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:keptBytes])
}

func fingerprintOf(d diff.Difference) Fingerprint {
	return newFingerprint(d.Ref.String(), d.Path, d.Want)
}

func listFingerprints(plan render.Plan) (all []Fingerprint) {
	for _, line := range plan.Lines {
		for _, d := range line.Change.Differences() {
			all = append(all, fingerprintOf(d))
		}
	}
	return all
}
