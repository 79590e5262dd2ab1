// Package signature answers one question: was every commit of a push signed by an author who may change what it changes?
//
// Start with [Policy.Judge], a pure function: commits come in as values, with the time at which they are judged. [Read]
// (policy.go) makes the policy from quorate.yaml; ssh.go and openpgp.go know the two kinds of signatures. No key server
// is asked.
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

// A Verdict is about a whole push: one commit that may not be applied holds all of it back, for a
// later commit contains it.
type Verdict struct {
	Refused bool
	Commit  string // the one that is refused
	Reason  condition.Condition
}

// Judge decides about the history from the last applied commit to the head of a push, under the policy of the last
// applied commit: so authors cannot grant themselves rights. Keys that next, the policy at the head, revokes or no longer has
// are revoked at once. A policy that is not in force refuses nothing.
func (p Policy) Judge(applied, head string, history gitrepo.History, next Policy, now time.Time) Verdict {
	if !p.InForce() {
		return Verdict{}
	}
	if !history.Descends {
		return Verdict{Refused: true, Commit: head, Reason: condition.Of(condition.TrustedCommitGone, "commit", short(applied))}
	}
	for _, c := range history.Additions {
		if objection := p.judge(c, next, now); objection.Code != "" {
			return Verdict{Refused: true, Commit: c.Hash, Reason: objection}
		}
	}
	return Verdict{}
}

func short(commit string) string { return fmt.Sprintf("%.10s", commit) }

// identity is who a signature is by: all the names that its key goes by.
type identity struct {
	names []string
	// keys are fingerprints of everything that, revoked, takes the signature's worth.
	keys []string
}

func (i identity) String() string { return strings.Join(i.names, ", ") }

// judge returns why the commit is refused; zero if it is not.
func (p Policy) judge(c gitrepo.Addition, next Policy, now time.Time) condition.Condition {
	commit := short(c.Hash)
	if strings.TrimSpace(c.Signature) == "" {
		return condition.Of(condition.CommitUnsigned, "commit", commit)
	}
	who, err := p.verify(c, now)
	if err != nil {
		return condition.Of(condition.SignatureRefused, "commit", commit, "why", err)
	}
	for _, key := range who.keys {
		if p.revoked[key] || next.revoked[key] {
			return condition.Of(condition.SigningKeyRevoked, "commit", commit, "signer", who)
		}
	}
	// An operator who finds a stolen key may as well take its line away as list it.
	if _, err := next.verify(c, now); next.InForce() && err != nil {
		return condition.Of(condition.SigningKeyRemoved, "commit", commit, "signer", who)
	}
	if len(c.Paths) == 0 && !slices.ContainsFunc(p.rules, func(r rule) bool { return r.allows(who) }) {
		return condition.Of(condition.SignerNotAllowed, "commit", commit, "signer", who, "path", "anything")
	}
	for _, path := range c.Paths {
		if objection := p.may(who, commit, path); objection.Code != "" {
			return objection
		}
	}
	return condition.Condition{}
}

// verify finds out whose signature it is. The key must be good when the commit says it was made,
// and still be good now: the thief of an expired key can write any time into a commit.
func (p Policy) verify(c gitrepo.Addition, now time.Time) (identity, error) {
	switch {
	case strings.HasPrefix(c.Signature, sshArmorBegin):
		return p.verifySSH(c, now)
	case strings.HasPrefix(c.Signature, "-----BEGIN PGP SIGNATURE-----"):
		return p.verifyOpenPGP(c, now)
	}
	return identity{}, errors.New("has a signature of a kind that is not read; sign with SSH or OpenPGP")
}

// may says nothing if the signer may change the path.
func (p Policy) may(who identity, commit, path string) condition.Condition {
	shown := strings.Trim(strconv.Quote(path), `"`)
	if p.guards(path) {
		if !slices.ContainsFunc(p.rules, func(r rule) bool { return !r.allows(who) }) {
			return condition.Condition{}
		}
		return condition.Of(condition.SignerNotAllowed, "commit", commit, "signer", who, "path", shown+": it says who may sign, so its signer must be in every rule")
	}
	r, covered := p.ruleFor(path)
	switch {
	case !covered:
		return condition.Of(condition.PathWithoutSigner, "commit", commit, "path", shown)
	case !r.allows(who):
		return condition.Of(condition.SignerNotAllowed, "commit", commit, "signer", who, "path", shown)
	}
	return condition.Condition{}
}

// ruleFor is the last rule that matches, as in CODEOWNERS.
func (p Policy) ruleFor(path string) (rule, bool) {
	for _, r := range slices.Backward(p.rules) {
		if pathpattern.Match(r.path, path) {
			return r, true
		}
	}
	return rule{}, false
}

// guards reports whether the path is one from which the policy is read and no rule names it outright:
// a rule for ** must not let signers grant themselves the rest.
func (p Policy) guards(path string) bool {
	named := slices.ContainsFunc(p.rules, func(r rule) bool { return r.path == path })
	return slices.Contains(p.sources, path) && !named
}

func (r rule) allows(who identity) bool {
	return slices.ContainsFunc(r.signers, func(pattern string) bool {
		return slices.ContainsFunc(who.names, func(name string) bool { return matches(pattern, name) })
	})
}

// matches is OpenSSH's idea of a pattern: * and ? stand for any characters.
func matches(pattern, name string) bool {
	quoted := strings.NewReplacer(`\*`, `.*`, `\?`, `.`).Replace(regexp.QuoteMeta(pattern))
	re, err := regexp.Compile(`(?s)^(?:` + quoted + `)$`)
	return err == nil && re.MatchString(name)
}
