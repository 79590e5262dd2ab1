//go:build integration

package signature

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ProtonMail/go-crypto/openpgp/packet"

	"github.com/quorate/quorate/sim/statetest"
)

const dev, prod = "clusters/dev/small.yaml", "clusters/prod/ha.yaml"

// pushCases are pushes and their expected outcomes. An empty wantReason means that the push is applied.
// Each push function returns the commit that the verdict must name if the push is refused.
var pushCases = map[string]struct {
	push       func(p *signedRepo) string
	wantReason string
}{
	"signed":          {func(p *signedRepo) string { p.commitFile("bob", dev); return p.commitFile("ada", prod) }, ""},
	"an empty commit": {func(p *signedRepo) string { return p.commit("bob") }, ""},
	"unsigned":        {func(p *signedRepo) string { return p.commitFile("", dev) }, "is not signed"},
	"unsigned below":  {func(p *signedRepo) string { bad := p.commitFile("", dev); p.commitFile("ada", dev); return bad }, "is not signed"},
	"an unknown key":  {func(p *signedRepo) string { return p.commitFile("eve", dev) }, "is signed with a key that is not among the allowed signers: SHA256:"},
	"an expired key":  {func(p *signedRepo) string { return p.commitFile("expired", dev) }, "is signed with a key of expired@example.com that expired on 2026-01-01"},
	"an early key":    {func(p *signedRepo) string { return p.commitFile("early", dev) }, "is signed with a key of early@example.com that is good only from 2026-04-01"},
	"a revoked key":   {func(p *signedRepo) string { return p.commitFile("gone", dev) }, "is signed with a revoked key of gone@example.com"},
	"a key for files": {func(p *signedRepo) string { return p.commitFile("file", dev) }, "is signed with a key of file@example.com that is not for git"},
	"somebody else's": {func(p *signedRepo) string { return p.commitFile("bob", prod) }, "is signed by bob@example.com, who may not change clusters/prod/ha.yaml"},
	"another kind": {func(p *signedRepo) string {
		p.commitFile("", dev)
		return p.attachSignature(func(string) string { return "-----BEGIN SIGNED MESSAGE-----\nx" })
	}, "has a signature of a kind that is not read"},
	"rubbish": {func(p *signedRepo) string {
		p.commitFile("", dev)
		return p.attachSignature(func(string) string { return "-----BEGIN SSH SIGNATURE-----\nx" })
	}, "has a signature that cannot be read"},
	"edited afterwards": {func(p *signedRepo) string {
		p.commitFile("ada", dev)
		return p.editRawCommit(func(raw string) string { return strings.Replace(raw, "Change", "Charge", 1) })
	}, "has a signature that does not fit it"},
	"a backdated commit of an expired key": {func(p *signedRepo) string {
		p.when = time.Date(2026, 1, 15, 0, 0, 0, 0, time.UTC)
		return p.commitFile("backdated", dev)
	}, "is signed with a key of backdated@example.com that expired on 2026-02-01"},
	"another commit's signature": {func(p *signedRepo) string {
		p.commitFile("ada", dev)
		_, signature, _ := strings.Cut(p.git("cat-file", "commit", "HEAD"), "gpgsig ")
		signature, _, _ = strings.Cut(signature, "\n\n")
		p.commitFile("", dev)
		return p.attachSignature(func(string) string { return strings.ReplaceAll(signature, "\n ", "\n") })
	}, "has a signature that does not fit it"},
	"a signature made for files": {func(p *signedRepo) string {
		p.commitFile("", dev)
		return p.attachSignature(func(raw string) string {
			return p.run([]byte(raw), "ssh-keygen", "-q", "-Y", "sign", "-n", "file", "-f", p.keyFile("ada"))
		})
	}, `has a signature made for "file"`},

	"revoked in the same push": {func(p *signedRepo) string {
		bad := p.commitFile("bob", dev)
		p.write("keys/revoked", p.publicKey("gone")+"\n"+p.publicKey("bob")+"\n")
		p.write("quorate.yaml", policyText)
		p.commit("ada")
		return bad
	}, "is signed with a revoked key of bob@example.com"},
	"a key that is taken away in the same push": {func(p *signedRepo) string {
		bad := p.commitFile("bob", dev)
		p.write("keys/allowed_signers", p.allowedSignerLine("ada", "")+"\n")
		p.commit("ada")
		return bad
	}, "is signed with a key of bob@example.com that the same push removes"},
	"a key that ends in the same push": {func(p *signedRepo) string {
		bad := p.commitFile("bob", dev)
		p.write("keys/allowed_signers", p.allowedSignerLine("ada", "")+"\n"+p.allowedSignerLine("bob", `valid-before="20260201Z"`)+"\n")
		p.commit("ada")
		return bad
	}, "is signed with a key of bob@example.com that the same push removes"},
	"an OpenPGP key that is taken away in the same push": {func(p *signedRepo) string {
		p.commitFile("", dev)
		bad := p.pgpSign("grace")
		p.write("quorate.yaml", strings.Replace(strings.Replace(policyText, "  - name: grace@example.com\n    keyFile: keys/grace.asc\n", "", 1), ", grace@example.com", "", 1))
		p.commit("ada")
		return bad
	}, "is signed with a key of grace@example.com that the same push removes"},
	"somebody takes her own key away": {func(p *signedRepo) string {
		p.write("keys/allowed_signers", p.allowedSignerLine("bob", "")+"\n")
		p.write("quorate.yaml", strings.Replace(policyText, "[ada@example.com, grace", "[grace", 1))
		return p.commit("ada")
	}, "is signed with a key of ada@example.com that the same push removes"},
	"a key of one's own": {func(p *signedRepo) string {
		p.write("keys/allowed_signers", p.allowedSignerLine("eve", "")+"\n"+p.allowedSignerLine("ada", "")+"\n")
		return p.commit("eve")
	}, "is signed with a key that is not among the allowed signers"},
	"rights of one's own": {func(p *signedRepo) string {
		p.write("quorate.yaml", strings.Replace(policyText, "[ada@", "[bob@example.com, ada@", 1))
		return p.commit("bob")
	}, "is signed by bob@example.com, who may not change quorate.yaml: it says who may sign"},
	"rights that ada gives count from the next push on": {func(p *signedRepo) string {
		p.write("quorate.yaml", strings.Replace(policyText, "[ada@", "[bob@example.com, ada@", 1))
		p.commit("ada")
		return p.commitFile("bob", prod)
	}, "is signed by bob@example.com, who may not change clusters/prod/ha.yaml"},
	"a policy that cannot be read": {func(p *signedRepo) string {
		p.write("quorate.yaml", strings.Replace(policyText, "signers: [ada", "singers: [ada", 1))
		return p.commit("ada")
	}, "quorate.yaml:15:"},
	"a policy that is taken away": {func(p *signedRepo) string { p.git("rm", "-q", "quorate.yaml"); return p.commit("") }, "is not signed"},

	"a merge": {func(p *signedRepo) string {
		p.git("checkout", "-q", "-b", "feature")
		p.commitFile("ada", prod)
		p.git("checkout", "-q", "main")
		p.commitFile("bob", dev)
		return p.merge("bob", "feature")
	}, ""},
	"a merge whose side is unsigned": {func(p *signedRepo) string {
		p.git("checkout", "-q", "-b", "feature")
		bad := p.commitFile("", prod)
		p.git("checkout", "-q", "main")
		p.merge("ada", "feature")
		return bad
	}, "is not signed"},
	"an unsigned merge": {func(p *signedRepo) string {
		p.git("checkout", "-q", "-b", "feature")
		p.commitFile("ada", prod)
		p.git("checkout", "-q", "main")
		return p.merge("", "feature")
	}, "is not signed"},
	"a merge into which something is slipped": {func(p *signedRepo) string {
		p.git("checkout", "-q", "-b", "feature")
		p.commitFile("bob", dev)
		p.git("checkout", "-q", "main")
		p.git("merge", "-q", "--no-ff", "--no-commit", "feature")
		return p.commitFile("bob", prod)
	}, "is signed by bob@example.com, who may not change clusters/prod/ha.yaml"},
	"a merge that undoes what others did": {func(p *signedRepo) string {
		p.git("checkout", "-q", "-b", "feature")
		p.commitFile("bob", dev)
		p.git("checkout", "-q", "main")
		p.commitFile("ada", prod)
		// The merge takes prod from feature, although no commit on feature changed it.
		p.git("merge", "-q", "--no-ff", "--no-commit", "feature")
		p.git("checkout", "-q", "feature", "--", prod)
		return p.commit("bob")
	}, "is signed by bob@example.com, who may not change clusters/prod/ha.yaml"},
	"a merge that leaves something out": {func(p *signedRepo) string {
		p.git("checkout", "-q", "-b", "feature")
		p.commitFile("ada", prod)
		p.git("checkout", "-q", "main")
		p.commitFile("bob", dev)
		return p.merge("bob", "-s", "ours", "feature")
	}, "is signed by bob@example.com, who may not change clusters/prod/ha.yaml"},
	"a conflict that somebody else resolves": {func(p *signedRepo) string { return resolveConflict(p, "bob") }, "is signed by bob@example.com, who may not change clusters/prod/ha.yaml"},
	"a conflict that is resolved":            {func(p *signedRepo) string { return resolveConflict(p, "ada") }, ""},
	"a merge of three": {func(p *signedRepo) string {
		for _, branch := range []string{"one", "two"} {
			p.git("checkout", "-q", "-b", branch, "main")
			p.commitFile("ada", "clusters/prod/"+branch+".yaml")
		}
		p.git("checkout", "-q", "main")
		return p.merge("bob", "one", "two")
	}, "is signed by bob@example.com, who may not change clusters/prod/one.yaml"},

	"a merge by the host": {func(p *signedRepo) string {
		p.git("checkout", "-q", "-b", "feature")
		p.commitFile("ada", prod)
		p.git("checkout", "-q", "main")
		p.commitFile("bob", dev)
		p.merge("", "feature")
		return p.pgpSign("host")
	}, ""},
	"a merge by the host of something unsigned": {func(p *signedRepo) string {
		p.git("checkout", "-q", "-b", "feature")
		bad := p.commitFile("", dev)
		p.git("checkout", "-q", "main")
		p.merge("", "feature")
		p.pgpSign("host")
		return bad
	}, "is not signed"},
	"a merge by the host with something slipped in": {func(p *signedRepo) string {
		p.git("checkout", "-q", "-b", "feature")
		p.commitFile("bob", dev)
		p.git("checkout", "-q", "main")
		p.git("merge", "-q", "--no-ff", "--no-commit", "feature")
		p.commitFile("", prod)
		return p.pgpSign("host")
	}, "is signed by host@example.net, who may not change clusters/prod/ha.yaml"},
	"a squash by the host": {func(p *signedRepo) string { p.commitFile("", prod); return p.pgpSign("host") }, "is signed by host@example.net, who may not change clusters/prod/ha.yaml"},
	"a merge of three with something slipped in": {func(p *signedRepo) string {
		for _, branch := range []string{"one", "two"} {
			p.git("checkout", "-q", "-b", branch, "main")
			p.commitFile("bob", "clusters/dev/"+branch+".yaml")
		}
		p.git("checkout", "-q", "main")
		p.git("merge", "-q", "--no-ff", "--no-commit", "one", "two")
		return p.commitFile("bob", prod)
	}, "is signed by bob@example.com, who may not change clusters/prod/ha.yaml"},
	"a merge of a history of its own": {func(p *signedRepo) string {
		p.git("checkout", "-q", "--orphan", "other")
		p.git("rm", "-rfq", ".")
		p.commitFile("bob", "clusters/dev/other.yaml")
		p.git("checkout", "-q", "main")
		return p.merge("bob", "--allow-unrelated-histories", "other")
	}, ""},
	"a history of its own that is unsigned": {func(p *signedRepo) string {
		p.git("checkout", "-q", "--orphan", "other")
		p.git("rm", "-rfq", ".")
		bad := p.commitFile("", "clusters/dev/other.yaml")
		p.git("checkout", "-q", "main")
		p.merge("bob", "--allow-unrelated-histories", "other")
		return bad
	}, "is not signed"},

	"a rebase by its author":             {func(p *signedRepo) string { rebase(p, "ada"); return p.head() }, ""},
	"a rebase that loses the signatures": {func(p *signedRepo) string { rebase(p, ""); return p.head() }, "is not signed"},
	"a branch that was rewritten": {func(p *signedRepo) string {
		p.git("commit", "-q", "--amend", "-m", "Other")
		return p.commitFile("ada", dev)
	}, "the branch no longer contains commit"},
	"a mode": {func(p *signedRepo) string {
		p.git("update-index", "--chmod=+x", prod)
		p.git(p.withSigningFlags("bob", "commit", "-q", "-m", "Mode")...)
		return p.head()
	}, "who may not change clusters/prod/ha.yaml"},
	"a removal":             {func(p *signedRepo) string { p.git("rm", "-q", prod); return p.commit("bob") }, "who may not change clusters/prod/ha.yaml"},
	"a renaming":            {func(p *signedRepo) string { p.git("mv", prod, "clusters/dev/ha.yaml"); return p.commit("bob") }, "who may not change clusters/prod/ha.yaml"},
	"a name with a newline": {func(p *signedRepo) string { return p.commitFile("bob", "clusters/prod/a\nb") }, `who may not change clusters/prod/a\nb`},

	"OpenPGP": {func(p *signedRepo) string { p.commitFile("", prod); return p.pgpSign("grace") }, ""},
	"OpenPGP, signed after the commit's time": {func(p *signedRepo) string {
		p.commitFile("", prod)
		return p.pgpSignAt("grace", verifyTime.Add(-time.Second))
	}, ""},
	"OpenPGP, edited": {func(p *signedRepo) string {
		p.commitFile("", prod)
		p.pgpSign("grace")
		return p.editRawCommit(func(raw string) string { return raw + "more\n" })
	}, "has a signature that does not fit it"},
	"OpenPGP, expired": {func(p *signedRepo) string { p.commitFile("", dev); return p.pgpSign("old") }, "is signed with a key of old@example.com that had expired on"},
	"OpenPGP, unknown": {func(p *signedRepo) string { p.commitFile("", dev); return p.pgpSign("mallory") }, "is signed with an OpenPGP key that is not among the allowed signers"},
	"OpenPGP, revoked by itself in the same push": {func(p *signedRepo) string {
		p.commitFile("", dev)
		bad := p.pgpSign("grace")
		if err := p.pgp["grace"].RevokeKey(packet.KeyCompromised, "stolen", &packet.Config{Time: func() time.Time { return verifyTime }}); err != nil {
			p.t.Fatal(err)
		}
		p.write("keys/grace.asc", p.exportPGPKey("grace"))
		p.commit("ada")
		return bad
	}, "is signed with a revoked key of grace@example.com"},

	"a certificate": {func(p *signedRepo) string {
		p.issueCertificate("dora@example.com", "20260101:20270101")
		p.write(dev, "x")
		return p.commitWithCertificate()
	}, ""},
	"a certificate that expired": {func(p *signedRepo) string {
		p.issueCertificate("dora@example.com", "20250101:20260101")
		p.write(dev, "x")
		return p.commitWithCertificate()
	}, "is signed with a certificate of dora@example.com that is not good"},
	"a certificate for others": {func(p *signedRepo) string {
		p.issueCertificate("dora@evil.example.org", "20260101:20270101")
		p.write(dev, "x")
		return p.commitWithCertificate()
	}, "for whom its authority does not vouch here"},
	"a certificate without a name": {func(p *signedRepo) string {
		p.issueCertificate("", "20260101:20270101")
		p.write(dev, "x")
		return p.commitWithCertificate()
	}, "for whom its authority does not vouch here"},
	"a certificate beyond its path": {func(p *signedRepo) string {
		p.issueCertificate("dora@example.com", "20260101:20270101")
		p.write(prod, "x")
		return p.commitWithCertificate()
	}, "is signed by dora@example.com, who may not change clusters/prod/ha.yaml"},
}

// resolveConflict changes prod on both branches and merges them. The resolver signs the merge commit.
func resolveConflict(p *signedRepo, resolver string) string {
	p.git("checkout", "-q", "-b", "feature")
	p.commitFile("ada", prod)
	p.git("checkout", "-q", "main")
	p.commitFile("ada", prod)
	p.git("merge", "-q", "--no-ff", "--no-commit", "-s", "ours", "feature")
	p.write(prod, "both: true\n")
	return p.commit(resolver)
}

// rebase rebases a signed feature commit onto main and fast-forwards main. An empty signer leaves the rebased commit unsigned.
func rebase(p *signedRepo, signer string) {
	p.git("checkout", "-q", "-b", "feature")
	p.commitFile("ada", prod)
	p.git("checkout", "-q", "main")
	p.commitFile("bob", dev)
	p.git("checkout", "-q", "feature")
	p.git(p.withSigningFlags(signer, "rebase", "-q", "main")...)
	p.git("checkout", "-q", "main")
	p.git("merge", "-q", "--ff-only", "feature")
}

func TestOnlyCommitsByAuthorizedSignersAreApplied(t *testing.T) {
	for name, c := range pushCases {
		t.Run(name, func(t *testing.T) {
			p := newSignedRepo(t)
			before := p.head()
			offending := c.push(p)
			head := p.head()
			a := p.push()
			if c.wantReason == "" {
				if a.Verdict.Refused || a.Commit != head || !a.InForce {
					t.Errorf("admission = %+v, want the head applied under the policy", a)
				}
				return
			}
			if !a.Verdict.Refused || a.Commit != before || a.Verdict.Commit != offending {
				t.Errorf("%.10s should be refused and %.10s stay applied: %+v", offending, before, a)
			}
			if !regexp.MustCompile(`^(commit `+offending[:10]+`|the branch)`).MatchString(a.Verdict.Reason.Cause()) || !strings.Contains(a.Verdict.Reason.Cause(), c.wantReason) {
				t.Errorf("reason = %q, want it to name the commit or branch and contain %q", a.Verdict.Reason.Cause(), c.wantReason)
			}
		})
	}
}

func TestRefusedPushIsRepairedByDroppingTheUnsignedCommit(t *testing.T) {
	p := newSignedRepo(t)
	good := p.head()
	p.commitFile("", dev)
	p.commitFile("ada", dev)
	if a := p.push(); !a.Verdict.Refused {
		t.Fatalf("an unsigned commit was applied: %+v", a)
	}
	p.restart() // the refusal must survive a restart
	if a := p.push(); !a.Verdict.Refused || a.Commit != good {
		t.Fatalf("admission after a restart = %+v, want the push still refused", a)
	}
	p.git("reset", "-q", "--hard", good)
	p.commitFile("ada", dev)
	if a := p.push(); a.Verdict.Refused || a.Commit != p.head() || a.Commits != 1 {
		t.Errorf("the repaired branch is refused: %+v", a)
	}
}

func TestRollbackIsRefusedUnlessTheCommitIsPinned(t *testing.T) {
	p := newSignedRepo(t)
	old := p.commitFile("ada", prod)
	p.push()
	p.commitFile("ada", prod)
	last := p.push().Commit
	p.git("reset", "-q", "--hard", old)
	if a := p.push(); !a.Verdict.Refused || a.Commit != last || !strings.Contains(a.Verdict.Reason.Cause(), "no longer contains commit "+last[:10]) {
		t.Errorf("admission = %+v, want the rollback refused", a)
	}
	// Only the operator of the service can allow a rollback, by pinning the commit as trusted.
	if err := p.verifier.Anchor.Pin(old); err != nil {
		t.Fatal(err)
	}
	p.restart()
	if a := p.push(); a.Verdict.Refused || a.Commit != old {
		t.Errorf("admission = %+v, want the pinned commit applied", a)
	}
	p.commitFile("ada", prod)
	next := p.push().Commit
	if err := p.verifier.Anchor.Pin(old); err != nil || p.verifier.Anchor.Commit != next {
		t.Errorf("pinning the same commit again moved the anchor to %.10s (error %v), want it unchanged", p.verifier.Anchor.Commit, err)
	}
}

func TestPermissionsGrantedInOnePushApplyToTheNext(t *testing.T) {
	p := newSignedRepo(t)
	p.write("quorate.yaml", strings.Replace(policyText, "[ada@", "[bob@example.com, ada@", 1))
	p.commit("ada")
	if a := p.push(); a.Verdict.Refused {
		t.Fatalf("admission = %+v, want ada's change to the policy applied", a)
	}
	p.commitFile("bob", prod)
	if a := p.push(); a.Verdict.Refused {
		t.Errorf("admission = %+v, want bob's change to prod applied under the new policy", a)
	}
}

func TestWithoutAPolicyEverythingIsApplied(t *testing.T) {
	p := newSignedRepo(t)
	p.git("rm", "-q", "quorate.yaml")
	p.commit("ada")
	if a := p.push(); a.Verdict.Refused {
		t.Fatalf("admission = %+v, want ada's removal of the policy applied", a)
	}
	p.commitFile("", prod)
	if a := p.push(); a.Verdict.Refused || a.InForce {
		t.Errorf("admission = %+v, want the unsigned commit applied with no policy in force", a)
	}
}

func TestDamagedAnchorIsNotTreatedAsAFirstStart(t *testing.T) {
	doc := statetest.Document(t, filepath.Join(t.TempDir(), "applied.json"))
	if err := doc.Save("no anchor"); err != nil {
		t.Fatal(err)
	}
	if _, err := OpenAnchor(doc); err == nil || !strings.Contains(err.Error(), "name a trusted commit") {
		t.Errorf("OpenAnchor() = %v, want an error that asks for a trusted commit", err)
	}
}
