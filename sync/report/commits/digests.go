package commits

import "github.com/quorate/quorate/sync/git/manifests"

// A digestKey is a commit and the default state store, on which the digests also depend.
type digestKey struct{ commit, store string }

// maxDigestCommits is the number of commits whose digests are cached.
const maxDigestCommits = 8

// digestAt returns the SpecDigest of a cluster's manifests at a commit, or "" if they can no longer be read.
func (r *Reporter) digestAt(commit, cluster string) string {
	store := r.cfg.Promotion.CurrentRulebook().Rules.StateStore
	cached, _ := r.digests.Get(digestKey{commit: commit, store: store})
	digests, _ := cached.(map[string]string)
	if digest := digests[cluster]; digest != "" {
		return digest
	}

	units, err := r.cfg.Manifests.At(commit, store)
	if err != nil {
		r.cfg.Log.Warn("cannot read an earlier commit; it counts as superseded", "commit", commit, "error", err)
		return ""
	}

	return r.RememberDigests(commit, store, units)[cluster]
}

// RememberDigests caches and returns the SpecDigest of each cluster among the units of a commit, which were read with the default state
// store. Call it for each head, because the mirror does not answer while a poll waits for the Git host.
func (r *Reporter) RememberDigests(commit, store string, units map[string]manifests.Unit) map[string]string {
	digests := map[string]string{}
	for name, c := range manifests.Clusters(units) {
		digests[name] = c.SpecDigest
	}
	r.digests.Add(digestKey{commit: commit, store: store}, digests)
	return digests
}
