// Package signature verifies the OpenPGP or SSH signature of a commit against trusted public keys.
package signature

import (
	"bytes"
	"crypto"
	"errors"
	"fmt"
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
