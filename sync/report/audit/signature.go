package audit

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
)

// A signer signs the records of one service. Its replicas share it through the spool.
type signer struct {
	key ed25519.PrivateKey
	// id is the public key in hex, as in [Record.Signer].
	id string
}

// newSigner derives a key from a random secret.
func newSigner(secret string) signer {
	seed := sha256.Sum256([]byte(secret))
	key := ed25519.NewKeyFromSeed(seed[:])
	return signer{key: key, id: hex.EncodeToString(key.Public().(ed25519.PublicKey))}
}

// sign returns the record with its signature. That covers the record's position, so a copy elsewhere is not valid.
func (s signer) sign(record Record) (Record, error) {
	record.Signer = s.id
	record.Signature = ""
	data, err := record.encode()
	if err != nil {
		return Record{}, err
	}

	record.Signature = hex.EncodeToString(ed25519.Sign(s.key, data))
	return record, nil
}

// provenSigner returns the record's Signer if its signature is valid, and otherwise "".
func (r hashedRecord) provenSigner() string {
	if r.signer == nil {
		return ""
	}
	return r.signer()
}

// proveSigner returns signer if that key has made the signature in a record's JSON, and otherwise "".
func proveSigner(data []byte, signer, signature string) string {
	key, err := hex.DecodeString(signer)
	if err != nil || len(key) != ed25519.PublicKeySize {
		return ""
	}
	decoded, err := hex.DecodeString(signature)
	if err != nil {
		return ""
	}

	// Encoding the record again would lose the fields of a later release.
	signed := bytes.Replace(data, []byte(`"signature":"`+signature+`",`), nil, 1)
	if !ed25519.Verify(key, signed, decoded) {
		return ""
	}
	return signer
}

// isUnsigned reports whether the record is intact, and claims no signer.
func (r hashedRecord) isUnsigned() bool { return r.data != nil && r.Signer == "" && r.Signature == "" }

// A provenance follows who signed a cluster's records, oldest first.
type provenance struct {
	// signer is the key of the newest genuine record, or "" if there was none yet.
	signer string
	// previous is the key that the last record names, genuine or not.
	previous string
}

// admit takes the next record. If that is forged, it returns why, as a clause to follow the record's name.
//
// A log may begin with unsigned records, which the earliest release wrote. That gives a forger nothing: whoever can replace a whole log
// can also sign it with a key of their own. The first signed record has the hash of the last unsigned one.
func (p *provenance) admit(record hashedRecord) (forgery string) {
	previous := p.previous
	p.previous = record.Signer

	if record.isUnsigned() && p.signer == "" && previous == "" {
		return ""
	}

	signer := record.provenSigner()
	if signer == "" {
		return "is forged or was edited: it has no valid signature"
	}

	isOtherKey := p.signer != "" && signer != p.signer
	if isOtherKey && record.TakesOverFrom != previous {
		return fmt.Sprintf("is forged: a stranger has signed it, whose key %.12s has not taken over from %.12s", signer, p.signer)
	}

	p.signer = signer
	return ""
}
