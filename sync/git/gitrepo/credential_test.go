package gitrepo

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/pem"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/go-git/go-git/v5/plumbing/transport"
	githttp "github.com/go-git/go-git/v5/plumbing/transport/http"
	gitssh "github.com/go-git/go-git/v5/plumbing/transport/ssh"
	"golang.org/x/crypto/ssh"
)

func writeFile(t *testing.T, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "credentials")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestAReplacedCredentialIsUsedAtTheNextPoll(t *testing.T) {
	o := newOrigin(t)
	o.commit(map[string]string{"a.yaml": "a"})
	token := "first"
	getCredentials := func(context.Context) (string, string, error) { return "x", token, nil }
	r := openWith(t, Config{URL: o.serve("second").url(), Dir: t.TempDir(), Auth: Auth{GetCredentials: getCredentials}})
	if _, err := r.Head(t.Context()); !errors.Is(err, ErrAuth) {
		t.Errorf("Head() with the old token = %v, want ErrAuth", err)
	}
	token = "second"
	if _, err := r.Head(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestTokenIsSentAsThePasswordOfTheURLsUser(t *testing.T) {
	for url, want := range map[string]string{"https://git.example.com/a/b": "git", "https://ada@git.example.com/a/b": "ada"} {
		endpoint, err := transport.NewEndpoint(url)
		if err != nil {
			t.Fatal(err)
		}
		method, err := Auth{Token: "hush"}.authMethod(t.Context(), endpoint)
		if as, ok := method.(*githttp.BasicAuth); err != nil || !ok || as.Username != want || as.Password != "hush" {
			t.Errorf("%s: authMethod() = %v, %v; want basic auth with the URL's user (or git) and the token", url, method, err)
		}
	}
}

func TestNoSecretGoesOverPlainHTTP(t *testing.T) {
	for name, a := range map[string]Auth{
		"token": {Token: "x"},
		"asked": {GetCredentials: func(context.Context) (string, string, error) { return "", "", nil }},
	} {
		if _, err := Open(Config{URL: "http://git.example.com/a/b", Dir: t.TempDir(), Auth: a}); err == nil || !strings.Contains(err.Error(), "only sent over https") {
			t.Errorf("%s: Open() = %v, want an error that credentials are only sent over https", name, err)
		}
	}
}

func TestAnSSHKeyMayHaveAPassphraseInAFile(t *testing.T) {
	_, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	block, err := ssh.MarshalPrivateKeyWithPassphrase(private, "", []byte("open sesame"))
	if err != nil {
		t.Fatal(err)
	}
	file := writeFile(t, string(pem.EncodeToMemory(block)))
	for name, c := range map[string]struct {
		passphrase string // path of the passphrase file
		opens      bool
	}{
		"the right one":  {writeFile(t, "open sesame\n"), true},
		"a wrong one":    {writeFile(t, "open barley"), false},
		"none":           {"", false},
		"a missing file": {"/no/such/file", false},
	} {
		s := sshAuth{Auth: Auth{SSHKeyFile: file, SSHPassphraseFile: c.passphrase}}
		if _, err := s.publicKeyAuth(gitssh.HostKeyCallbackHelper{}); (err == nil) != c.opens {
			t.Errorf("%s: publicKeyAuth() = %v, want success only with the right passphrase", name, err)
		}
	}
}

func TestAnInvalidURLIsReportedWithoutItsPassword(t *testing.T) {
	for _, password := range []string{"hush%zz", "hush/hush", "hush hush@hush"} {
		_, err := Open(Config{URL: "https://ada:" + password + "@git.example.com/a/b", Dir: t.TempDir()})
		if err == nil || strings.Contains(err.Error(), "hush") {
			t.Errorf("Open() with the password %q = %v, want an error without it", password, err)
		}
	}
}
