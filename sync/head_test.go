package sync

import (
	"crypto/ed25519"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hiddeco/sshsig"
	"golang.org/x/crypto/ssh"

	"github.com/quorate/quorate/sync/fleet/schedule"
	"github.com/quorate/quorate/sync/status"
)

// A signedBranch has a history, and signatures.
type signedBranch struct {
	*fakeBranch
	// ancestors maps the first letter of a commit to those of its ancestors. signed has those of the commits that key has signed.
	ancestors map[string]string
	signed    string
	key       ssh.Signer
}

func (b *signedBranch) Signature(commit string) (payload []byte, signature string, _ error) {
	if !strings.Contains(b.signed, commit[:1]) {
		return []byte(commit), "", nil
	}
	signed := must(sshsig.Sign(strings.NewReader(commit), b.key, sshsig.HashSHA512, "git"))
	return []byte(commit), string(sshsig.Armor(signed)), nil
}

func (b *signedBranch) IsDescendant(commit, older string) (bool, error) {
	return commit == older || strings.Contains(b.ancestors[commit[:1]], older[:1]), nil
}

func TestWhichHeadIsApplied(t *testing.T) {
	// A step polls the head twice, while the commits in signed have a trusted signature.
	type step struct {
		restart      bool
		head, signed string
		// runs is the commit that is reconciled, or "repair". audited is the code of the new audit record about the push.
		runs, audited string
	}
	unsigned := step{head: "b", signed: "a", audited: "CommitUnsigned"}
	for name, steps := range map[string][]step{
		"a signed commit on top of an unsigned one": {unsigned, {head: "c", signed: "ac", runs: "c"}},
		"the key is added later":                    {unsigned, {head: "b", signed: "ab", runs: "b"}},
		"a restart continues from the last head":    {unsigned, {restart: true, head: "b", signed: "a", runs: "a", audited: "CommitUnsigned"}},
		"a restart without a trusted commit":        {{restart: true, head: "b", runs: "repair", audited: "CommitUnsigned"}},
		"the key of the head is removed and added": {
			{restart: true, head: "a", runs: "repair", audited: "CommitUnsigned"},
			{head: "a", signed: "a", runs: "a"},
		},
		"a force push while no service runs": {
			{restart: true, head: "d", signed: "d", runs: "d", audited: "BranchRewritten"},
			{restart: true, head: "d", signed: "d", runs: "d"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				auditor := &fakeAuditor{}
				env := &testEnv{auditor: auditor}
				key := must(ssh.NewSignerFromKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))))
				cfg := Config{Repository: RepositoryConfig{TrustedKeysFile: writeSecret(t, string(ssh.MarshalAuthorizedKey(key.PublicKey())))}}
				repository := &signedBranch{fakeBranch: &env.branch, ancestors: map[string]string{"b": "a", "c": "ab"}, key: key}

				var running *term
				for _, current := range slices.Insert(steps, 0, step{restart: true, head: "a", signed: "a", runs: "a"}) {
					if current.restart {
						outside := env.fakes(t)
						outside.repository = repository
						running = reconcileQueued(t, openFakeTerm(t, cfg, outside))
					}
					repository.signed = current.signed
					auditor.records = nil
					env.branch.push(current.head, map[string]string{"one": manifestNamed("one.example.com") + "# " + current.head})
					for range 2 {
						running.poll(t.Context(), schedule.Poll)
						synctest.Wait()
					}
					runs := strings.TrimSuffix(strings.Join(env.takeRuns(), ", "), " one.example.com")
					var audited []string
					for _, r := range auditor.records {
						if r.Cluster == status.RepositoryName {
							audited = append(audited, r.Code)
						}
					}
					if runs != current.runs || strings.Join(audited, ", ") != current.audited {
						t.Errorf("%+v: ran %q, and audited %q", current, runs, audited)
					}
				}
			})
		})
	}
}
