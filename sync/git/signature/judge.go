// Package signature verifies that every commit of a push is signed by an author who may change the files that it changes.
//
// Start with [Policy.VerifyHistory], a pure function of the commits and the current time. [Read] (policy.go) parses the policy from
// quorate.yaml. ssh.go and openpgp.go verify the two kinds of signature. No key server is contacted.
package signature

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/pathpattern"
	"github.com/quorate/quorate/sync/git/gitrepo"
)

// A Verdict is the result for a whole push. One refused commit blocks the push, because later commits contain its changes.
type Verdict struct {
	Refused bool
	Commit  string // the one that is refused
	Reason  condition.Condition
}

// VerifyHistory checks the history from the last applied commit to head. p is the policy of the last applied commit, so
// authors cannot grant themselves rights. next is the policy at head: keys that it revokes or removes are rejected
// immediately. If p does not require signatures, nothing is refused.
func (p Policy) VerifyHistory(applied, head string, history gitrepo.History, next Policy, now time.Time) Verdict {
	if !p.InForce() {
		return Verdict{}
	}
	if !history.IsDescendant {
		return Verdict{Refused: true, Commit: head, Reason: condition.Of(condition.TrustedCommitGone, "commit", shortHash(applied))}
	}
	for _, c := range history.Additions {
		if refusal := p.checkCommit(c, next, now); refusal.Code != "" {
			return Verdict{Refused: true, Commit: c.Hash, Reason: refusal}
		}
	}
	return Verdict{}
}

func shortHash(commit string) string { return fmt.Sprintf("%.10s", commit) }

// identity is the signer of a commit, with all the names that the policy has for the key.
type identity struct {
	names []string
	// keys are the fingerprints of the signing key and related keys. Revoking any of them invalidates the signature.
	keys []string
}

func (i identity) String() string { return strings.Join(i.names, ", ") }

// checkCommit returns the reason to refuse a commit, or the zero Condition if the commit is accepted.
func (p Policy) checkCommit(c gitrepo.AddedCommit, next Policy, now time.Time) condition.Condition {
	commit := shortHash(c.Hash)
	if strings.TrimSpace(c.Signature) == "" {
		return condition.Of(condition.CommitUnsigned, "commit", commit)
	}
	signer, err := p.verifyCommit(c, now)
	if err != nil {
		return condition.Of(condition.SignatureRefused, "commit", commit, "why", err)
	}
	for _, key := range signer.keys {
		if p.revoked[key] || next.revoked[key] {
			return condition.Of(condition.SigningKeyRevoked, "commit", commit, "key", "a revoked key of "+signer.String())
		}
	}
	// An operator may respond to a stolen key by removing it instead of revoking it.
	if _, err := next.verifyCommit(c, now); next.InForce() && err != nil {
		return condition.Of(condition.SigningKeyRevoked, "commit", commit, "key", "a key of "+signer.String()+" that the same push removes")
	}
	if len(c.Paths) == 0 && !slices.ContainsFunc(p.rules, func(r rule) bool { return r.allows(signer) }) {
		return condition.Of(condition.SignerNotAllowed, "commit", commit, "signer", signer, "path", "anything")
	}
	for _, path := range c.Paths {
		if refusal := p.checkPath(signer, commit, path); refusal.Code != "" {
			return refusal
		}
	}
	return condition.Condition{}
}

// verifyCommit verifies the signature and returns the signer. The key must be valid both at the commit's date and now,
// because an attacker with an expired key can backdate a commit.
func (p Policy) verifyCommit(c gitrepo.AddedCommit, now time.Time) (identity, error) {
	switch {
	case strings.HasPrefix(c.Signature, sshArmorBegin):
		return p.verifySSH(c, now)
	case strings.HasPrefix(c.Signature, "-----BEGIN PGP SIGNATURE-----"):
		return p.verifyOpenPGP(c, now)
	}
	return identity{}, errors.New("has a signature of a kind that is not read; sign with SSH or OpenPGP")
}

// checkPath returns the reason why signer may not change path, or the zero Condition if the change is allowed.
func (p Policy) checkPath(signer identity, commit, path string) condition.Condition {
	shown := strings.Trim(strconv.Quote(path), `"`)
	if p.isProtectedPolicyFile(path) {
		inEveryRule := !slices.ContainsFunc(p.rules, func(r rule) bool { return !r.allows(signer) })
		if inEveryRule {
			return condition.Condition{}
		}
		return condition.Of(condition.SignerNotAllowed, "commit", commit, "signer", signer, "path", shown+": it says who may sign, so its signer must be in every rule")
	}
	r, covered := p.ruleFor(path)
	switch {
	case !covered:
		return condition.Of(condition.PathWithoutSigner, "commit", commit, "path", shown)
	case !r.allows(signer):
		return condition.Of(condition.SignerNotAllowed, "commit", commit, "signer", signer, "path", shown)
	}
	return condition.Condition{}
}

// ruleFor returns the last rule that matches path, as in CODEOWNERS.
func (p Policy) ruleFor(path string) (rule, bool) {
	for _, r := range slices.Backward(p.rules) {
		if pathpattern.Match(r.path, path) {
			return r, true
		}
	}
	return rule{}, false
}

// isProtectedPolicyFile reports whether the policy is read from path and no rule names that exact path. A wildcard rule must
// not let its signers edit the policy and grant themselves more rights.
func (p Policy) isProtectedPolicyFile(path string) bool {
	named := slices.ContainsFunc(p.rules, func(r rule) bool { return r.path == path })
	return slices.Contains(p.sources, path) && !named
}

func (r rule) allows(signer identity) bool {
	return slices.ContainsFunc(r.signers, func(pattern string) bool {
		return slices.ContainsFunc(signer.names, func(name string) bool { return matchesPattern(pattern, name) })
	})
}

// matchesPattern matches name against an OpenSSH pattern, in which * is any text and ? is any one character.
func matchesPattern(pattern, name string) bool {
	quoted := strings.NewReplacer(`\*`, `.*`, `\?`, `.`).Replace(regexp.QuoteMeta(pattern))
	re, err := regexp.Compile(`(?s)^(?:` + quoted + `)$`)
	return err == nil && re.MatchString(name)
}
