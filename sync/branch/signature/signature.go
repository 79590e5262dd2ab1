// Package signature verifies the OpenPGP or SSH signature of a commit against trusted public keys.
package signature

import (
	"bytes"
	"crypto"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/ProtonMail/go-crypto/openpgp"
	"github.com/ProtonMail/go-crypto/openpgp/armor"
	pgperrors "github.com/ProtonMail/go-crypto/openpgp/errors"
	"github.com/hiddeco/sshsig"
	"golang.org/x/crypto/ssh"
)

// gitNamespace is the namespace of Git's SSH signatures; see gitformat-signature(5). It keeps a signature that was made for
// another purpose from counting for a commit.
const gitNamespace = "git"

// strongHashes are the hashes that an OpenPGP signature may use. The library would also accept SHA-1.
var strongHashes = []crypto.Hash{crypto.SHA256, crypto.SHA384, crypto.SHA512, crypto.SHA3_256, crypto.SHA3_512}

// Errors of [Keys.Verify]. Their texts follow the name of a commit, as in "commit 3f78685 is not signed".
var (
	ErrUnsigned  = errors.New("is not signed")
	errUntrusted = errors.New("is signed with an untrusted key")
	errExpired   = errors.New("is signed with an expired key")
	errRevoked   = errors.New("is signed with a revoked key")
	errInvalid   = errors.New("has an invalid signature")
)

// Verify returns the fingerprint of the trusted key that signed payload, a commit object without its signature. signature is
// ASCII-armored; if it is empty, the error is [ErrUnsigned]. An OpenPGP key must be valid now, because the signer chooses the
// dates in a commit. No error quotes the signature, which is untrusted input.
func (k Keys) Verify(payload []byte, signature string) (fingerprint string, err error) {
	switch {
	case signature == "":
		return "", ErrUnsigned
	case strings.HasPrefix(signature, "-----BEGIN SSH SIGNATURE-----"):
		return k.verifySSH(payload, signature)
	case strings.HasPrefix(signature, "-----BEGIN PGP SIGNATURE-----"):
		return k.verifyOpenPGP(payload, signature)
	}
	return "", errors.New("is signed with neither OpenPGP nor SSH")
}

func (k Keys) verifySSH(payload []byte, signature string) (string, error) {
	sig, err := sshsig.Unarmor([]byte(signature))
	if err != nil {
		return "", errInvalid
	}

	fingerprint := ssh.FingerprintSHA256(sig.PublicKey)
	key, trusted := k.ssh[fingerprint]
	if !trusted {
		return "", errUntrusted
	}

	if err := sshsig.Verify(bytes.NewReader(payload), sig, key, sig.HashAlgorithm, gitNamespace); err != nil {
		return "", errInvalid
	}
	return fingerprint, nil
}

func (k Keys) verifyOpenPGP(payload []byte, signature string) (string, error) {
	block, err := armor.Decode(strings.NewReader(signature))
	if err != nil {
		return "", errInvalid
	}

	sig, signer, err := openpgp.VerifyDetachedSignature(k.openPGP, bytes.NewReader(payload), block.Body, nil)
	switch {
	case errors.Is(err, pgperrors.ErrUnknownIssuer):
		return "", errUntrusted
	case errors.Is(err, pgperrors.ErrKeyExpired):
		return "", errExpired
	case errors.Is(err, pgperrors.ErrKeyRevoked):
		return "", errRevoked
	case err != nil:
		return "", errInvalid
	case !slices.Contains(strongHashes, sig.Hash):
		return "", fmt.Errorf("is signed with the weak hash %s", sig.Hash)
	}
	return fmt.Sprintf("%X", signer.PrimaryKey.Fingerprint), nil
}

// The lines around an armored public key; see RFC 9580, section 6.2.
const (
	beginOpenPGPKey = "-----BEGIN PGP PUBLIC KEY BLOCK-----"
	endOpenPGPKey   = "-----END PGP PUBLIC KEY BLOCK-----"
)

// Keys are the public keys that may sign a commit. The zero value trusts no key.
type Keys struct {
	openPGP openpgp.EntityList
	ssh     map[string]ssh.PublicKey // by SHA-256 fingerprint
}

// ReadKeys reads a file of armored OpenPGP public keys and of SSH public keys, one on each line. It skips empty lines and lines
// that begin with #. Anything else is an error with the file and line. A file without a key is an error too.
func ReadKeys(file string) (Keys, error) {
	data, err := os.ReadFile(file)
	if err != nil {
		return Keys{}, fmt.Errorf("read the trusted keys: %w", err)
	}

	var lines []string
	for line := range strings.Lines(string(data)) {
		lines = append(lines, strings.TrimSpace(line))
	}

	keys := Keys{ssh: map[string]ssh.PublicKey{}}
	for i := 0; i < len(lines); {
		consumed, err := keys.addNext(lines[i:])
		if err != nil {
			return Keys{}, fmt.Errorf("%s:%d: %w", file, i+1, err)
		}
		i += consumed
	}

	if len(keys.openPGP) == 0 && len(keys.ssh) == 0 {
		return Keys{}, fmt.Errorf("%s has no key; add an OpenPGP or SSH public key", file)
	}
	return keys, nil
}

// addNext adds the key at the start of lines, if there is one, and returns the number of lines that it has read.
func (k *Keys) addNext(lines []string) (int, error) {
	line := lines[0]
	if line == "" || strings.HasPrefix(line, "#") {
		return 1, nil
	}
	if line == beginOpenPGPKey {
		return k.addOpenPGP(lines)
	}

	if err := k.addSSH(line); err != nil {
		return 0, err
	}
	return 1, nil
}

// addOpenPGP adds the keys of the armored block at the start of lines, and returns the number of lines in that block.
func (k *Keys) addOpenPGP(lines []string) (int, error) {
	end := slices.Index(lines, endOpenPGPKey)
	if end < 0 {
		return 0, errors.New("the OpenPGP key has no END line; export it again")
	}

	block := lines[:end+1]
	entities, err := openpgp.ReadArmoredKeyRing(strings.NewReader(strings.Join(block, "\n")))
	if err != nil {
		return 0, fmt.Errorf("read the OpenPGP key: %w; export it again", err)
	}
	k.openPGP = append(k.openPGP, entities...)
	return len(block), nil
}

// addSSH adds the key on a line. It rejects options and certificates, because their restrictions would not be enforced.
func (k *Keys) addSSH(line string) error {
	key, _, options, _, err := ssh.ParseAuthorizedKey([]byte(line))
	if err != nil { // the line is not quoted, because it may be part of a private key
		return errors.New("this is not a public key; write the content of an SSH .pub file, or the output of gpg --armor --export")
	}
	if _, isCertificate := key.(*ssh.Certificate); isCertificate || len(options) > 0 {
		return errors.New("principals, options and certificates are not supported; write only the SSH public key")
	}

	k.ssh[ssh.FingerprintSHA256(key)] = key
	return nil
}
