//go:build integration

package signature

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ProtonMail/go-crypto/openpgp"
	"github.com/ProtonMail/go-crypto/openpgp/armor"
	"github.com/ProtonMail/go-crypto/openpgp/packet"

	"github.com/quorate/quorate/sim/statetest"
	"github.com/quorate/quorate/sync/git/gitrepo"
)

// verifyTime is the time at which all signatures are verified. Commits are dated shortly before it.
var verifyTime = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// signedRepo is a repository and the keys of its committers. It is built with the git and ssh-keygen binaries.
type signedRepo struct {
	t          *testing.T
	dir        string // working copy; the service follows its main branch
	keyDir     string
	when       time.Time // date of the next commit
	pgp        map[string]*openpgp.Entity
	verifier   Verifier
	repo       *gitrepo.Repo
	anchorFile string
}

const policyText = `signatures:
  allowedSignersFile: keys/allowed_signers
  revokedKeysFile: keys/revoked
  openpgp:
  - name: grace@example.com
    keyFile: keys/grace.asc
  - name: old@example.com
    keyFile: keys/old.asc
  - name: host@example.net
    keyFile: keys/host.asc
  allow:
  - path: "**"
    signers: ["*@example.com", host@example.net]
  - path: clusters/prod/**
    signers: [ada@example.com, grace@example.com]
`

// newSignedRepo returns a repository whose first commit contains the policy and is trusted.
func newSignedRepo(t *testing.T) *signedRepo {
	t.Helper()
	p := &signedRepo{t: t, dir: t.TempDir(), keyDir: t.TempDir(), when: verifyTime.Add(-time.Hour), pgp: map[string]*openpgp.Entity{}}
	p.git("init", "-q", "-b", "main")
	for _, name := range []string{"ada", "bob", "eve", "expired", "backdated", "early", "gone", "ca", "dora", "file"} {
		p.run(nil, "ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "", "-f", p.keyFile(name))
	}
	p.pgp["grace"] = p.newPGPKey("grace", 0, verifyTime.AddDate(0, -1, 0))
	p.pgp["old"] = p.newPGPKey("old", 24*time.Hour, verifyTime.AddDate(0, -1, 0))
	p.pgp["host"] = p.newPGPKey("host", 0, verifyTime.AddDate(0, -1, 0))
	p.pgp["mallory"] = p.newPGPKey("mallory", 0, verifyTime.AddDate(0, -1, 0))
	p.write("keys/allowed_signers", strings.Join([]string{
		"# who may sign",
		p.allowedSignerLine("ada", `namespaces="git"`), p.allowedSignerLine("bob", ""), p.allowedSignerLine("gone", ""),
		p.allowedSignerLine("expired", `valid-before="20260101"`), p.allowedSignerLine("backdated", `valid-before="20260201Z"`), p.allowedSignerLine("early", `valid-after="20260401"`),
		p.allowedSignerLine("file", `namespaces="file"`),
		"*@example.com cert-authority " + p.publicKey("ca"),
	}, "\n")+"\n")
	p.write("keys/revoked", p.publicKey("gone")+"\n")
	p.write("keys/grace.asc", p.exportPGPKey("grace"))
	p.write("keys/old.asc", p.exportPGPKey("old"))
	p.write("keys/host.asc", p.exportPGPKey("host"))
	p.write("quorate.yaml", policyText)
	p.write("clusters/prod/ha.yaml", "size: 1\n")
	p.write("clusters/dev/small.yaml", "size: 1\n")
	p.commit("")
	var err error
	if p.repo, err = gitrepo.Open(gitrepo.Config{URL: p.dir, Dir: t.TempDir()}); err != nil {
		t.Fatal(err)
	}
	p.anchorFile = filepath.Join(t.TempDir(), "applied.json")
	p.restart()
	if a := p.push(); a.Verdict.Refused {
		t.Fatalf("the first commit is refused: %+v", a)
	}
	return p
}

// restart reopens the anchor, as a restarted service does.
func (p *signedRepo) restart() {
	p.t.Helper()
	anchor, err := OpenAnchor(statetest.Document(p.t, p.anchorFile))
	if err != nil {
		p.t.Fatal(err)
	}
	p.verifier = Verifier{History: p.repo, Anchor: anchor, Now: func() time.Time { return verifyTime }}
}

// push fetches main and returns the verifier's decision on its head.
func (p *signedRepo) push() Admission {
	p.t.Helper()
	head, err := p.repo.Head(p.t.Context())
	if err != nil {
		p.t.Fatal(err)
	}
	a, err := p.verifier.Admit(head.Hash)
	if err != nil {
		p.t.Fatal(err)
	}
	return a
}

func (p *signedRepo) run(stdin []byte, program string, args ...string) string {
	p.t.Helper()
	cmd := exec.CommandContext(p.t.Context(), program, args...)
	cmd.Dir, cmd.Stdin = p.dir, bytes.NewReader(stdin)
	at := p.when.Format(time.RFC3339)
	cmd.Env = append(os.Environ(), "GIT_CONFIG_GLOBAL=/dev/null", "GIT_CONFIG_SYSTEM=/dev/null", "TZ=UTC",
		"GIT_AUTHOR_NAME=Ada", "GIT_AUTHOR_EMAIL=ada@example.com", "GIT_COMMITTER_NAME=Ada", "GIT_COMMITTER_EMAIL=ada@example.com",
		"GIT_AUTHOR_DATE="+at, "GIT_COMMITTER_DATE="+at, "GIT_EDITOR=true")
	out, err := cmd.CombinedOutput()
	if err != nil {
		p.t.Fatalf("%s %s: %v\n%s", program, strings.Join(args, " "), err, out)
	}
	return string(out)
}

func (p *signedRepo) git(args ...string) string { p.t.Helper(); return p.run(nil, "git", args...) }

func (p *signedRepo) keyFile(name string) string { return filepath.Join(p.keyDir, name) }

func (p *signedRepo) publicKey(name string) string {
	p.t.Helper()
	data, err := os.ReadFile(p.keyFile(name) + ".pub")
	if err != nil {
		p.t.Fatal(err)
	}
	return strings.TrimSpace(string(data))
}

func (p *signedRepo) allowedSignerLine(name, options string) string {
	return strings.Join(strings.Fields(name+"@example.com "+options+" "+p.publicKey(name)), " ")
}

func (p *signedRepo) write(path, text string) {
	p.t.Helper()
	name := filepath.Join(p.dir, path)
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		p.t.Fatal(err)
	}
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		p.t.Fatal(err)
	}
}

// withSigningFlags prepends the flags that make git sign with the named key. An empty name disables signing.
func (p *signedRepo) withSigningFlags(name string, args ...string) []string {
	if name == "" {
		return append([]string{"-c", "commit.gpgSign=false"}, args...)
	}
	return append([]string{"-c", "gpg.format=ssh", "-c", "commit.gpgSign=true", "-c", "user.signingKey=" + p.keyFile(name)}, args...)
}

// commit commits all changes, signed by signer, and returns the hash.
func (p *signedRepo) commit(signer string) string {
	p.t.Helper()
	p.git("add", "-A")
	p.git(p.withSigningFlags(signer, "commit", "-q", "--allow-empty", "-m", "Change")...)
	p.when = p.when.Add(time.Minute)
	return p.head()
}

func (p *signedRepo) head() string {
	p.t.Helper()
	return strings.TrimSpace(p.git("rev-parse", "HEAD"))
}

// commitFile changes one file and commits it.
func (p *signedRepo) commitFile(signer, path string) string {
	p.t.Helper()
	p.write(path, fmt.Sprintf("changed: %s by %s\n", p.when, signer))
	return p.commit(signer)
}

// merge merges a branch into main with a merge commit signed by signer.
func (p *signedRepo) merge(signer string, args ...string) string {
	p.t.Helper()
	p.git(p.withSigningFlags(signer, append([]string{"merge", "-q", "--no-ff", "-m", "Merge"}, args...)...)...)
	return p.head()
}

// editRawCommit replaces the head commit with the result of applying change to its raw object.
func (p *signedRepo) editRawCommit(change func(raw string) string) string {
	p.t.Helper()
	raw := p.git("cat-file", "commit", "HEAD")
	hash := strings.TrimSpace(p.run([]byte(change(raw)), "git", "hash-object", "-t", "commit", "-w", "--stdin"))
	p.git("update-ref", "refs/heads/main", hash)
	return hash
}

// attachSignature adds the signature that sign returns to the head commit.
func (p *signedRepo) attachSignature(sign func(raw string) string) string {
	p.t.Helper()
	return p.editRawCommit(func(raw string) string {
		header := "gpgsig " + strings.ReplaceAll(strings.TrimSpace(sign(raw)), "\n", "\n ")
		return strings.Replace(raw, "\n\n", "\n"+header+"\n\n", 1)
	})
}

func (p *signedRepo) newPGPKey(name string, lifetime time.Duration, made time.Time) *openpgp.Entity {
	p.t.Helper()
	config := &packet.Config{Time: func() time.Time { return made }, KeyLifetimeSecs: uint32(lifetime.Seconds()), Algorithm: packet.PubKeyAlgoEdDSA}
	e, err := openpgp.NewEntity(name, "", name+"@example.com", config)
	if err != nil {
		p.t.Fatal(err)
	}
	return e
}

func (p *signedRepo) exportPGPKey(name string) string {
	p.t.Helper()
	var out bytes.Buffer
	w, err := armor.Encode(&out, openpgp.PublicKeyType, nil)
	if err != nil {
		p.t.Fatal(err)
	}
	if err := p.pgp[name].Serialize(w); err != nil {
		p.t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		p.t.Fatal(err)
	}
	return out.String() + "\n"
}

// pgpSign signs the head commit with an OpenPGP key.
func (p *signedRepo) pgpSign(name string) string {
	p.t.Helper()
	return p.pgpSignAt(name, verifyTime.AddDate(0, -1, 0).Add(time.Hour)) // soon after the keys were created, when none had expired yet
}

func (p *signedRepo) pgpSignAt(name string, at time.Time) string {
	p.t.Helper()
	return p.attachSignature(func(raw string) string {
		var out bytes.Buffer
		config := &packet.Config{Time: func() time.Time { return at }}
		if err := openpgp.ArmoredDetachSign(&out, p.pgp[name], strings.NewReader(raw), config); err != nil {
			p.t.Fatal(err)
		}
		return out.String()
	})
}

// issueCertificate has the CA issue an SSH certificate for dora's key.
func (p *signedRepo) issueCertificate(principal, valid string) {
	p.t.Helper()
	args := []string{"-q", "-s", p.keyFile("ca"), "-I", "dora", "-V", valid}
	if principal != "" {
		args = append(args, "-n", principal)
	}
	p.run(nil, "ssh-keygen", append(args, p.keyFile("dora")+".pub")...)
}

// commitWithCertificate commits all changes, signed with dora's certificate.
func (p *signedRepo) commitWithCertificate() string {
	p.t.Helper()
	p.git("add", "-A")
	p.git("-c", "gpg.format=ssh", "-c", "commit.gpgSign=true", "-c", "user.signingKey="+p.keyFile("dora")+"-cert.pub", "commit", "-q", "-m", "Change")
	return p.head()
}
