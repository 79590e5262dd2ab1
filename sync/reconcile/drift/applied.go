package drift

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/topology"
)

// Key identifies what a cluster is asked to be, in 16 hexadecimal digits: its manifests, and the keys and secrets in its
// state store, which quorate rotate and quorate secret change without a commit. So do the images that it follows.
func Key(c desired.Cluster) string {
	return fmt.Sprintf("%.8x", sha256.Sum256([]byte(c.Unanswered+" "+c.SecretsDigest+c.FollowedImages)))
}

// Done is the value of [topology.TagApplied] when the manifests of the key are applied to their end, and Begun
// while they are on their way.
func Done(key string) string { return "done " + key }

// Begun is the other value; see [Done].
func Begun(key string) string { return "begun " + key }

// Applied reports whether the marks of groups say that the manifests of the key were applied to their end.
// Groups without the mark say nothing: they may have been made anew by hand. If others are on their way, or
// two groups contradict each other, then these were not.
func Applied(marks map[topology.Ref]topology.Tags, key string) bool {
	values := tagValues(marks)
	return len(values) == 1 && values[0] == Done(key)
}

// tagValues are the values of the marks, each once.
func tagValues(marks map[topology.Ref]topology.Tags) []string {
	var values []string
	for _, tags := range marks {
		if value := tags[topology.TagApplied]; value != "" && !slices.Contains(values, value) {
			values = append(values, value)
		}
	}
	return values
}

// Before is what is to be written on the groups before manifests of the key are applied; empty if nothing is.
// What was applied earlier is not any more from then on: who returns to it by a commit finds no drift, but
// the rest of what came between.
func Before(marks map[topology.Ref]topology.Tags, key string) string {
	if slices.ContainsFunc(tagValues(marks), func(v string) bool { return v != Begun(key) }) {
		return Begun(key)
	}
	return "" // what was not recorded need not be taken back
}

// After is what is to be written on the groups when the manifests of the key are applied to their end; empty
// if it is there.
func After(marks map[topology.Ref]topology.Tags, key string) string {
	for _, tags := range marks {
		if tags[topology.TagApplied] != Done(key) {
			return Done(key)
		}
	}
	return ""
}

// Groups are the security groups of a cluster that carry the mark.
func Groups(have topology.Topology) []topology.Ref {
	var refs []topology.Ref
	for _, g := range topology.Of[topology.SecurityGroup](have) {
		if g.Ownership == topology.Owned {
			refs = append(refs, g.Ref())
		}
	}
	return refs
}
