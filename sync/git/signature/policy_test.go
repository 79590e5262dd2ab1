package signature

import (
	"crypto/ed25519"
	"fmt"
	"io/fs"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/crypto/ssh"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/sync/git/gitrepo"
)

// publicKey returns an SSH public key that is derived deterministically from name.
func publicKey(t testing.TB, name string) string {
	t.Helper()
	seed := []byte(strings.Repeat(name+"-", 32))[:ed25519.SeedSize]
	key, err := ssh.NewPublicKey(ed25519.NewKeyFromSeed(seed).Public())
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(ssh.MarshalAuthorizedKey(key)))
}

func TestPolicyProblemsAreReportedWithTheirPosition(t *testing.T) {
	ada := publicKey(t, "ada")
	files := func(name string) ([]byte, error) {
		if name == "keys" {
			return []byte("# keys\nbroken\n"), nil
		}
		return nil, fs.ErrNotExist
	}
	for name, c := range map[string]struct{ policy, want string }{
		"none":              {"kind: Rules\n", ""},
		"good":              {"signatures:\n  allowedSigners: |\n    ada@example.com " + ada + "\n  allow:\n  - path: '**'\n    signers: [ada@example.com]\n", ""},
		"good by a pattern": {"signatures:\n  allowedSigners: ada@example.com " + ada + "\n  allow:\n  - path: '**'\n    signers: ['*@example.com']\n", ""},
		"vouched for":       {"signatures:\n  allowedSigners: '*@example.com cert-authority " + ada + "'\n  allow:\n  - path: '**'\n    signers: [bob@example.com]\n", ""},
		"a misspelt field":  {"signatures:\n  allowd: []\n", "quorate.yaml:2:"},
		"a field twice":     {"signatures:\n  allow: []\n  allow: []\n", "quorate.yaml:3:"},
		"nobody":            {"signatures:\n  revokedKeys: ''\n", "quorate.yaml:2:3: signatures.allow: no signer may change anything"},
		"a bad line":        {"signatures:\n  allowedSigners: |\n    # who\n    ada@example.com ssh-ed25519\n  allow: []\n", "quorate.yaml:4:1: signatures.allowedSigners: no public key is to be found on the line"},
		"a bad option":      {"signatures:\n  allowedSigners: |\n    ada@example.com valid=1 " + ada + "\n  allow: []\n", `quorate.yaml:3:1: signatures.allowedSigners: the option "valid" is not one of`},
		"a bad time":        {"signatures:\n  allowedSigners: |\n    ada@example.com valid-before=tomorrow " + ada + "\n  allow: []\n", `"tomorrow" is no time; write YYYYMMDD`},
		"a bad file":        {"signatures:\n  allowedSignersFile: keys\n  allow: []\n", "keys:2:1: the line must hold principals"},
		"no file":           {"signatures:\n  allowedSignersFile: none\n  allow: []\n", "quorate.yaml:2:23: signatures.allowedSignersFile: none cannot be read: file does not exist"},
		"both":              {"signatures:\n  allowedSigners: a\n  allowedSignersFile: keys\n  allow: []\n", "it is written here and in a file; keep one"},
		"a stranger":        {"signatures:\n  allowedSigners: ada@example.com " + ada + "\n  allow:\n  - path: '**'\n    signers: [eve@example.com]\n", `quorate.yaml:5:15: signatures.allow[0].signers[0]: "eve@example.com" has no key here`},
		"a path":            {"signatures:\n  allowedSigners: ada@example.com " + ada + "\n  allow:\n  - path: /prod\n    signers: [ada@example.com]\n", `quorate.yaml:4:11: signatures.allow[0].path: "/prod" is no pattern of paths`},
		"a bad revocation":  {"signatures:\n  allowedSigners: ada@example.com " + ada + "\n  revokedKeys: |\n    SHA256:short\n  allow:\n  - path: '**'\n    signers: [ada@example.com]\n", "quorate.yaml:4:1: signatures.revokedKeys: the line is neither a public key nor a fingerprint"},
		"a bad key":         {"signatures:\n  openpgp:\n  - name: grace\n    key: x\n  allow: []\n", "quorate.yaml:4:10: signatures.openpgp[0].key: it is no armored OpenPGP public key"},
		"no YAML":           {"signatures: [\n", "quorate.yaml:"},
		"text":              {"signatures: yes\n", "quorate.yaml:1:"},
		"a key over much":   {"? " + strings.Repeat("k", 500_000) + "\n: [" + strings.Repeat("x,", 100_000) + "]\n", "quorate.yaml:2:"},
	} {
		t.Run(name, func(t *testing.T) {
			policy, problems := Read([]byte(c.policy), files)
			var messages []string
			for _, p := range problems {
				messages = append(messages, p.String())
			}
			text := strings.Join(messages, "\n")
			if (c.want == "") != (text == "") || !strings.Contains(text, c.want) {
				t.Errorf("problems:\n%s\nwant %q", text, c.want)
			}
			if policy.InForce() != (c.want == "" && name != "none") {
				t.Errorf("InForce() = %t, want true only for a valid signature policy", policy.InForce())
			}
		})
	}
}

func TestTheLastRuleThatMatchesDecides(t *testing.T) {
	p := Policy{sources: []string{File}, rules: []rule{
		{"**", []string{"*@example.com"}},
		{"clusters/prod/**", []string{"ada@example.com", "*@sre.example.com"}},
		{"clusters/prod/README.md", []string{"bob@example.com"}},
	}}
	got := map[string]string{}
	for _, name := range []string{"ada@example.com", "bob@example.com", "eve@sre.example.com"} {
		for _, path := range []string{"README.md", "clusters/prod/a/b.yaml", "clusters/prod/README.md", File} {
			if p.checkPath(identity{names: []string{name}}, "c1", path).Code == "" {
				got[path] += name + " "
			}
		}
	}
	want := map[string]string{
		"README.md":               "ada@example.com bob@example.com ",
		"clusters/prod/a/b.yaml":  "ada@example.com eve@sre.example.com ",
		"clusters/prod/README.md": "bob@example.com ",
	} // no signer may change quorate.yaml, because none is in every rule
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("allowed signers by path (-want +got):\n%s", d)
	}
	named := Policy{sources: p.sources, rules: append(p.rules, rule{File, []string{"ada@example.com"}})}
	if reason := named.checkPath(identity{names: []string{"ada@example.com"}}, "c1", File); reason.Code != "" {
		t.Errorf("checkPath() = %s, want ada allowed by the rule for the policy file", reason)
	}
	if reason := (Policy{rules: p.rules[1:]}).checkPath(identity{names: []string{"ada@example.com"}}, "c1", "x"); reason.Code != condition.PathWithoutSigner || reason.Cause() != "commit c1 changes x, and no rule says who may" {
		t.Errorf("checkPath() without a matching rule = %q, want PathWithoutSigner", reason)
	}
}

func TestPatternsMatchAsInOpenSSH(t *testing.T) {
	for _, c := range []struct {
		pattern, name string
		want          bool
	}{
		{"*", "", true}, {"a*", "abc", true}, {"a?c", "abc", true}, {"a?c", "ac", false}, {"*@example.com", "ada@example.com", true},
		{"*@example.com", "ada@example.com.evil.org", false}, {"", "a", false}, {"a*b*c", "a-b-b-c", true}, {"a", "ab", false},
	} {
		if got := matchesPattern(c.pattern, c.name); got != c.want {
			t.Errorf("matchesPattern(%q, %q) = %t, want the opposite", c.pattern, c.name, got)
		}
	}
	if matchesPatternList([]string{"*@example.com", "!eve@example.com"}, "eve@example.com") {
		t.Error("matchesPatternList() = true for a negated name, want false")
	}
}

func TestALostPolicyAllowsNothing(t *testing.T) {
	for _, push := range []gitrepo.History{{}, {IsDescendant: true, Additions: []gitrepo.AddedCommit{{Hash: "a", Signature: sshArmorBegin}}}} {
		if v := LostPolicy().VerifyHistory("", "a", push, Policy{}, time.Now()); !v.Refused {
			t.Errorf("push %+v was accepted, want it refused", push)
		}
	}
}

// FuzzSignatures checks that a malformed signature is refused and causes no panic.
func FuzzSignatures(f *testing.F) {
	f.Add(sshArmorBegin + "\nU1NIU0lH\n" + sshArmorEnd)
	f.Add("-----BEGIN PGP SIGNATURE-----\n\niQ==\n-----END PGP SIGNATURE-----\n")
	p, problems := Read([]byte("signatures:\n  allowedSigners: ada@example.com "+publicKey(f, "ada")+"\n  allow:\n  - path: '**'\n    signers: [ada@example.com]\n"), nil)
	if len(problems) > 0 {
		f.Fatal(problems)
	}
	f.Fuzz(func(t *testing.T, text string) {
		v := p.VerifyHistory("", "", gitrepo.History{IsDescendant: true, Additions: []gitrepo.AddedCommit{{Hash: strings.Repeat("a", 40), Signed: []byte("x"), Signature: text}}}, Policy{}, time.Now())
		if !v.Refused {
			t.Errorf("signature %q was accepted, want it refused", text)
		}
	})
}

// FuzzRead checks that Read does not panic on a malformed policy.
func FuzzRead(f *testing.F) {
	f.Add("signatures:\n  allowedSigners: |\n    a ssh-ed25519 x\n  allow:\n  - path: x\n")
	f.Fuzz(func(_ *testing.T, text string) {
		_, problems := Read([]byte(text), func(string) ([]byte, error) { return []byte(text), nil })
		_ = fmt.Sprint(problems)
	})
}
