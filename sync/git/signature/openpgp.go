package signature

import (
	"bytes"
	"crypto"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/ProtonMail/go-crypto/openpgp"
	"github.com/ProtonMail/go-crypto/openpgp/armor"
	pgperrors "github.com/ProtonMail/go-crypto/openpgp/errors"
	"github.com/ProtonMail/go-crypto/openpgp/packet"

	"github.com/quorate/quorate/sync/git/gitrepo"
)

// pgpSigner is a signer's OpenPGP key with all its subkeys.
type pgpSigner struct {
	name   string
	entity *openpgp.Entity
}

// strongHashes are the hash algorithms that a signature may use. The others are broken or nearly so.
var strongHashes = []crypto.Hash{crypto.SHA256, crypto.SHA384, crypto.SHA512, crypto.SHA3_256, crypto.SHA3_512}

// parsePGPKey parses exactly one armored public key.
func parsePGPKey(text string) (*openpgp.Entity, error) {
	entities, err := openpgp.ReadArmoredKeyRing(strings.NewReader(text))
	switch {
	case err != nil:
		return nil, fmt.Errorf("it is no armored OpenPGP public key: %w", err)
	case len(entities) != 1:
		return nil, fmt.Errorf("it holds %d keys; write one", len(entities))
	case entities[0].PrivateKey != nil:
		return nil, errors.New("it is a private key, which is no secret any more; export the public one, and revoke this")
	case len(entities[0].Identities) == 0:
		return nil, errors.New("it has no user id")
	}
	return entities[0], nil
}

// verifyOpenPGP verifies an OpenPGP signature and returns the first signer whose key accepts it.
func (p Policy) verifyOpenPGP(c gitrepo.AddedCommit, now time.Time) (identity, error) {
	sig, signedAt, err := readPGPSignature(c.Signature)
	if err != nil {
		return identity{}, errUnreadable
	}
	rejection := errors.New("is signed with an OpenPGP key that is not among the allowed signers")
	for _, s := range p.pgp {
		// As with SSH, the key must be valid both at the commit's date and now.
		for _, t := range []time.Time{c.When, now} {
			if err = s.verifySignature(c.Signed, sig, signedAt, t); err != nil {
				break
			}
		}
		if err == nil {
			return identity{[]string{s.name}, s.fingerprints()}, nil
		}
		if !errors.Is(err, errKeyMismatch) {
			rejection = err
		}
	}
	return identity{}, rejection
}

// readPGPSignature unpacks the armor, which must hold one signature and nothing else. It also returns the signature's time.
func readPGPSignature(text string) (data []byte, signedAt time.Time, err error) {
	block, err := armor.Decode(strings.NewReader(text))
	if err != nil || block.Type != openpgp.SignatureType {
		return nil, signedAt, errUnreadable
	}
	const maxBytes = 64 << 10
	if data, err = io.ReadAll(io.LimitReader(block.Body, maxBytes)); err != nil {
		return nil, signedAt, err
	}
	packets := packet.NewReader(bytes.NewReader(data))
	first, err := packets.Next()
	if err != nil {
		return nil, signedAt, err
	}
	sig, isSignature := first.(*packet.Signature)
	if _, err := packets.Next(); !isSignature || !errors.Is(err, io.EOF) {
		return nil, signedAt, errUnreadable
	}
	return data, sig.CreationTime, nil
}

// verifySignature verifies as of the time at, or as of signedAt if that is later. Git dates a commit before gpg signs it, and the
// library takes a signature from the future for an expired one.
func (s pgpSigner) verifySignature(signed, signature []byte, signedAt, at time.Time) error {
	asOf := slices.MaxFunc([]time.Time{at, signedAt}, time.Time.Compare)
	sig, _, err := openpgp.VerifyDetachedSignature(openpgp.EntityList{s.entity}, bytes.NewReader(signed), bytes.NewReader(signature), &packet.Config{Time: func() time.Time { return asOf }})
	switch {
	case errors.Is(err, pgperrors.ErrUnknownIssuer):
		return errKeyMismatch
	case errors.Is(err, pgperrors.ErrKeyExpired), errors.Is(err, pgperrors.ErrSignatureExpired):
		return fmt.Errorf("is signed with a key of %s that had expired on %s", s.name, asOf.UTC().Format(time.DateTime))
	case errors.Is(err, pgperrors.ErrKeyRevoked):
		return fmt.Errorf("is signed with a revoked key of %s", s.name)
	case err != nil:
		return errForged
	case !slices.Contains(strongHashes, sig.Hash):
		return errors.New("is signed with an algorithm or a key that is too weak")
	case at.Before(s.entity.PrimaryKey.CreationTime):
		return fmt.Errorf("says that it was made before the key of %s was", s.name)
	}
	return nil
}

// fingerprints returns the fingerprints of the key and its subkeys, in lower-case hexadecimal.
func (s pgpSigner) fingerprints() []string {
	all := []string{hex.EncodeToString(s.entity.PrimaryKey.Fingerprint)}
	for _, sub := range s.entity.Subkeys {
		all = append(all, hex.EncodeToString(sub.PublicKey.Fingerprint))
	}
	return all
}

// revokedFingerprints returns the fingerprints that the key's own revocation signatures revoke. A revoked primary key also
// revokes its subkeys.
func (s pgpSigner) revokedFingerprints() []string {
	if len(s.entity.Revocations) > 0 {
		return s.fingerprints()
	}
	var all []string
	for _, sub := range s.entity.Subkeys {
		if len(sub.Revocations) > 0 {
			all = append(all, hex.EncodeToString(sub.PublicKey.Fingerprint))
		}
	}
	return all
}
