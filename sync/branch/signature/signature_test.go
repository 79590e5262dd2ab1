package signature

import (
	"crypto/ed25519"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ProtonMail/go-crypto/openpgp"
	"github.com/ProtonMail/go-crypto/openpgp/armor"
	"github.com/ProtonMail/go-crypto/openpgp/packet"
	"github.com/hiddeco/sshsig"
	"golang.org/x/crypto/ssh"
)

const payload = "tree 4b825dc642cb6eb9a060e54bf8d69288fbee4904\n\nAdd a cluster\n"

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// signWithSSH returns a new public key, and its signature of payload.
func signWithSSH(t *testing.T, namespace string) (key, signature string) {
	t.Helper()
	_, private, err := ed25519.GenerateKey(nil)
	check(t, err)
	signer, err := ssh.NewSignerFromKey(private)
	check(t, err)
	sig, err := sshsig.Sign(strings.NewReader(payload), signer, sshsig.HashSHA512, namespace)
	check(t, err)
	return string(ssh.MarshalAuthorizedKey(signer.PublicKey())), string(sshsig.Armor(sig))
}

// signWithOpenPGP returns a public key and its signature of payload, both an hour old. A key without a lifetime never expires.
func signWithOpenPGP(t *testing.T, lifetimeSeconds uint32, revoke bool) (key, signature string) {
	t.Helper()
	cfg := &packet.Config{
		Algorithm:       packet.PubKeyAlgoEdDSA,
		KeyLifetimeSecs: lifetimeSeconds,
		Time:            func() time.Time { return time.Now().Add(-time.Hour) },
	}
	entity, err := openpgp.NewEntity("Grace", "", "grace@example.com", cfg)
	check(t, err)
	var public, sig strings.Builder
	check(t, openpgp.ArmoredDetachSign(&sig, entity, strings.NewReader(payload), cfg))
	if revoke {
		check(t, entity.RevokeKey(packet.KeyCompromised, "", nil))
	}
	w, err := armor.Encode(&public, openpgp.PublicKeyType, nil)
	check(t, err)
	check(t, entity.Serialize(w))
	check(t, w.Close())
	return public.String() + "\n", sig.String()
}

func writeKeys(t *testing.T, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "keys")
	check(t, os.WriteFile(file, []byte(text), 0o600))
	return file
}

// The script only-signed-commits-are-applied verifies what git, ssh-keygen and gpg sign.
func TestVerify(t *testing.T) {
	sshKey, bySSH := signWithSSH(t, "git")
	fileKey, forAFile := signWithSSH(t, "file")
	_, byOtherSSH := signWithSSH(t, "git")
	pgpKey, byPGP := signWithOpenPGP(t, 0, false)
	expiredKey, byExpired := signWithOpenPGP(t, 600, false)
	revokedKey, byRevoked := signWithOpenPGP(t, 0, true)
	_, byOtherPGP := signWithOpenPGP(t, 0, false)
	keys, err := ReadKeys(writeKeys(t, "# the team\n\n"+fileKey+expiredKey+revokedKey+sshKey+pgpKey))
	check(t, err)
	for name, c := range map[string]struct {
		payload, signature string
		want               error
	}{
		"unsigned":                {payload, "", ErrUnsigned},
		"SSH":                     {payload, bySSH, nil},
		"SSH, another key":        {payload, byOtherSSH, errUntrusted},
		"SSH, another commit":     {payload + "!", bySSH, errInvalid},
		"SSH, another namespace":  {payload, forAFile, errInvalid},
		"SSH, truncated":          {payload, bySSH[:60], errInvalid},
		"OpenPGP":                 {payload, byPGP, nil},
		"OpenPGP, another key":    {payload, byOtherPGP, errUntrusted},
		"OpenPGP, another commit": {payload + "!", byPGP, errInvalid},
		"OpenPGP, expired since":  {payload, byExpired, errExpired},
		"OpenPGP, revoked since":  {payload, byRevoked, errRevoked},
		"OpenPGP, truncated":      {payload, byPGP[:60], errInvalid},
	} {
		fingerprint, err := keys.Verify([]byte(c.payload), c.signature)
		if !errors.Is(err, c.want) || (fingerprint != "") != (c.want == nil) {
			t.Errorf("%s: got the fingerprint %q and the error %v, want the error %v", name, fingerprint, err, c.want)
		}
	}
}

func TestReadKeysNamesTheFileAndLine(t *testing.T) {
	key, _ := signWithSSH(t, "git")
	for text, want := range map[string]string{
		"# none\n":                                     "keys has no key",
		key + "hush\n":                                 "keys:2: this is not a public key",
		"ada@example.com " + key:                       "keys:1: principals, options",
		`valid-before="20200101" ` + key:               "keys:1: principals, options",
		key + beginOpenPGPKey:                          "keys:2: the OpenPGP key has no END line",
		beginOpenPGPKey + "\n\nhush\n" + endOpenPGPKey: "keys:1: read the OpenPGP key",
	} {
		_, err := ReadKeys(writeKeys(t, text))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("%q: error = %v, want %q without the content of the file", text, err, want)
		}
	}
}
