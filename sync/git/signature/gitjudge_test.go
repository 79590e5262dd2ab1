//go:build integration

package signature

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/sync/git/gitrepo"
)

// lenientPolicy allows every signer to change every path, so that only signatures are verified.
var lenientPolicy = strings.NewReplacer(`["*@example.com", host@example.net]`, `["*"]`, "[ada@example.com, grace@example.com]", `["*"]`).Replace(policyText)

// stricterThanGit matches the reasons for which Quorate refuses a signature that git accepts. Git checks whether a key was
// valid at the commit's own date, and ignores keys that the same push removes or revokes.
var stricterThanGit = regexp.MustCompile(`backdated@example\.com that expired on|that the same push removes|revoked key of|old@example\.com that had expired on 2026-03`)

// gitVerifier runs git verify-commit with the keys from one commit. The clock of gpg is set to verifyTime.
type gitVerifier struct {
	p          *signedRepo
	flags      []string
	lastOutput string
}

func newGitVerifier(p *signedRepo, commit string) *gitVerifier {
	p.t.Helper()
	dir, err := os.MkdirTemp("", "gpg") // the path of gpg-agent's socket must be short
	if err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() { os.RemoveAll(dir) })
	writeFile := func(name, text string) string {
		file := filepath.Join(dir, name)
		if err := os.WriteFile(file, []byte(text), 0o700); err != nil {
			p.t.Fatal(err)
		}
		return file
	}
	gpg := writeFile("gpg", "#!/bin/sh\nexec gpg --homedir "+dir+" --no-autostart --batch --faked-system-time "+verifyTime.Format("20060102T150405")+"! \"$@\"\n")
	for _, name := range []string{"grace", "old", "host"} {
		p.run([]byte(p.git("show", commit+":keys/"+name+".asc")), gpg, "--quiet", "--import")
	}
	return &gitVerifier{p: p, flags: []string{
		"-c", "gpg.program=" + gpg,
		"-c", "gpg.ssh.allowedSignersFile=" + writeFile("allowed_signers", p.git("show", commit+":keys/allowed_signers")),
		"-c", "gpg.ssh.revocationFile=" + writeFile("revoked", p.git("show", commit+":keys/revoked")),
	}}
}

// accepts reports whether git considers the commit's signature valid.
func (j *gitVerifier) accepts(commit string) bool {
	cmd := exec.CommandContext(j.p.t.Context(), "git", append(slices.Clone(j.flags), "verify-commit", commit)...)
	cmd.Dir = j.p.dir
	cmd.Env = append(os.Environ(), "GIT_CONFIG_GLOBAL=/dev/null", "GIT_CONFIG_SYSTEM=/dev/null", "TZ=UTC", "LC_ALL=C")
	out, err := cmd.CombinedOutput()
	j.lastOutput = string(out)
	return err == nil
}

// lenientPolicyAt returns the lenient policy with the keys from a commit.
func (p *signedRepo) lenientPolicyAt(commit string) Policy {
	p.t.Helper()
	policy, problems := Read([]byte(lenientPolicy), func(path string) ([]byte, error) { return p.repo.File(commit, path) })
	if len(problems) > 0 {
		p.t.Fatal(problems)
	}
	return policy
}

func TestGitAgreesAboutEverySignature(t *testing.T) {
	if n := strings.Count(lenientPolicy, `["*"]`); n != 2 {
		t.Fatalf("the policy is not lenient:\n%s", lenientPolicy)
	}
	var compared, accepted int
	for name, c := range pushCases {
		t.Run(name, func(t *testing.T) {
			p := newSignedRepo(t)
			before := p.head()
			git := newGitVerifier(p, before)
			policy := p.lenientPolicyAt(before)
			c.push(p)
			if _, err := p.repo.Head(t.Context()); err != nil {
				t.Fatal(err)
			}
			history, err := p.repo.Since(before, p.head())
			if err != nil {
				t.Fatal(err)
			}
			next := policy
			if _, err := p.repo.File(p.head(), "keys/allowed_signers"); err == nil && !strings.Contains(p.git("show", "HEAD:keys/allowed_signers"), "eve") {
				next = p.lenientPolicyAt(p.head())
			}
			for _, a := range history.Additions {
				a.Paths = nil
				ours := policy.VerifyHistory(before, a.Hash, gitrepo.History{IsDescendant: true, Additions: []gitrepo.AddedCommit{a}}, next, verifyTime)
				theirs := git.accepts(a.Hash)
				compared++
				switch {
				case !ours.Refused && theirs:
					accepted++
				case !ours.Refused:
					t.Errorf("Quorate accepts commit %.10s dated %s, but git refuses it:\n%s", a.Hash, a.When.Format(time.RFC3339), git.lastOutput)
				case theirs && !stricterThanGit.MatchString(ours.Reason.Cause()):
					t.Errorf("Quorate refuses a commit with %q, but git accepts it:\n%s", ours.Reason, git.lastOutput)
				}
			}
		})
	}
	if compared < 40 || accepted < 20 {
		t.Errorf("compared %d signatures and both accepted %d, want at least 40 and 20", compared, accepted)
	}
}
