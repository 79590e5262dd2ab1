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

	"github.com/quorate/quorate/internal/pathpattern"
	"github.com/quorate/quorate/sync/git/gitrepo"
)

// A Verdict is about a whole push: one commit that may not be applied holds all of it back, for a
// later commit contains it.
type Verdict struct {
	Refused bool
	// Commit is the one that is refused, and Reason the sentence that names it.
	Commit, Reason string
}

// Judge decides about the history from the last applied commit to the head of a push, under the policy of the last
// applied commit: so authors cannot grant themselves rights. Keys that next, the policy at the head, revokes or no longer has
// are revoked at once. A policy that is not in force refuses nothing.
func (p Policy) Judge(applied, head string, history gitrepo.History, next Policy, now time.Time) Verdict {
	if !p.InForce() {
		return Verdict{}
	}
	if !history.Descends {
		return Verdict{Refused: true, Commit: head, Reason: fmt.Sprintf(
			"the branch no longer holds commit %.10s, which was applied last; push a commit on top of it, or name another one as trusted", applied)}
	}
	for _, c := range history.Additions {
		if objection := p.judge(c, next, now); objection != "" {
			return Verdict{Refused: true, Commit: c.Hash, Reason: fmt.Sprintf("commit %.10s %s", c.Hash, objection)}
		}
	}
	return Verdict{}
}

// identity is who a signature is by: all the names that its key goes by.
type identity struct {
	names []string
	// keys are fingerprints of everything that, revoked, takes the signature's worth.
	keys []string
}

func (i identity) String() string { return strings.Join(i.names, ", ") }

// judge returns the objection as the end of a sentence about the commit; empty if there is none.
func (p Policy) judge(c gitrepo.Addition, next Policy, now time.Time) string {
	if strings.TrimSpace(c.Signature) == "" {
		return "is not signed"
	}
	who, err := p.verify(c, now)
	if err != nil {
		return err.Error()
	}
	for _, key := range who.keys {
		if p.revoked[key] || next.revoked[key] {
			return "is signed with a revoked key of " + who.String()
		}
	}
	// An operator who finds a stolen key may as well take its line away as list it.
	if _, err := next.verify(c, now); next.InForce() && err != nil {
		return fmt.Sprintf("is signed with a key of %s that the push itself takes away", who)
	}
	if len(c.Paths) == 0 && !slices.ContainsFunc(p.rules, func(r rule) bool { return r.allows(who) }) {
		return fmt.Sprintf("is signed by %s, who may not change anything", who)
	}
	for _, path := range c.Paths {
		if objection := p.may(who, path); objection != "" {
			return objection
		}
	}
	return ""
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
func (p Policy) may(who identity, path string) string {
	shown := strings.Trim(strconv.Quote(path), `"`)
	if p.guards(path) {
		if !slices.ContainsFunc(p.rules, func(r rule) bool { return !r.allows(who) }) {
			return ""
		}
		return fmt.Sprintf("is signed by %s, who may not change %s: it says who may sign, so only who is in every rule may", who, shown)
	}
	r, covered := p.ruleFor(path)
	switch {
	case !covered:
		return fmt.Sprintf("changes %s, and no rule says who may", shown)
	case !r.allows(who):
		return fmt.Sprintf("is signed by %s, who may not change %s", who, shown)
	}
	return ""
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
