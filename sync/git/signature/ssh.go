package signature

import (
	"bytes"
	"crypto"
	"crypto/rsa"
	_ "crypto/sha256" // for crypto.SHA256.New
	_ "crypto/sha512" // for crypto.SHA512.New
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/quorate/quorate/sync/git/gitrepo"
)

// The format of SSH signatures is OpenSSH's PROTOCOL.sshsig.
const (
	sshArmorBegin = "-----BEGIN SSH SIGNATURE-----"
	sshArmorEnd   = "-----END SSH SIGNATURE-----"
	sshMagic      = "SSHSIG"
	gitNamespace  = "git" // prevents a file's signature from being reused for a commit
	maxSSHSig     = 64 << 10
	minRSABits    = 2048
)

var errUnreadable = errors.New("has a signature that cannot be read")

// sshSig is the wire format of an SSH signature, after the magic prefix.
type sshSig struct {
	Version   uint32
	PublicKey []byte
	Namespace string
	Reserved  string
	Hash      string
	Signature []byte
}

func parseSSHSig(text string) (sshSig, error) {
	text = strings.TrimSpace(text)
	body, begins := strings.CutPrefix(text, sshArmorBegin)
	body, ends := strings.CutSuffix(body, sshArmorEnd)
	if !begins || !ends || len(text) > maxSSHSig {
		return sshSig{}, errUnreadable
	}
	data, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(body), ""))
	if err != nil || !bytes.HasPrefix(data, []byte(sshMagic)) {
		return sshSig{}, errUnreadable
	}
	var s sshSig
	if err := ssh.Unmarshal(data[len(sshMagic):], &s); err != nil || s.Version != 1 {
		return sshSig{}, errUnreadable
	}
	return s, nil
}

// verify checks that key made the signature over message, for git and with a strong algorithm.
func (s sshSig) verify(key ssh.PublicKey, message []byte) error {
	hash := map[string]crypto.Hash{"sha256": crypto.SHA256, "sha512": crypto.SHA512}[s.Hash]
	if hash == 0 || s.Namespace != gitNamespace {
		return fmt.Errorf("has a signature made for %q with %q, and not for git", s.Namespace, s.Hash)
	}
	var sig ssh.Signature
	if err := ssh.Unmarshal(s.Signature, &sig); err != nil {
		return errUnreadable
	}
	if isWeakKey(key) || sig.Format == ssh.KeyAlgoRSA {
		return errors.New("is signed with an algorithm or a key that is too weak")
	}
	h := hash.New()
	h.Write(message)
	signed := append([]byte(sshMagic), ssh.Marshal(struct {
		Namespace, Reserved, Hash string
		Sum                       []byte
	}{s.Namespace, s.Reserved, s.Hash, h.Sum(nil)})...)
	if key.Verify(signed, &sig) != nil || !hasUserPresence(key, sig) {
		return errForged
	}
	return nil
}

var errForged = errors.New("has a signature that does not fit it: it was changed after it was signed, or the signature is another commit's")

// isWeakKey reports whether key is a DSA key, or an RSA key with fewer than minRSABits.
func isWeakKey(key ssh.PublicKey) bool {
	if cert, ok := key.(*ssh.Certificate); ok {
		key = cert.Key
	}
	if key.Type() == "ssh-dss" {
		return true
	}
	if k, ok := key.(ssh.CryptoPublicKey); ok {
		if r, ok := k.CryptoPublicKey().(*rsa.PublicKey); ok {
			return r.N.BitLen() < minRSABits
		}
	}
	return false
}

// hasUserPresence reports whether the user touched the security key, which is the first bit of the flags after the signature
// (OpenSSH's PROTOCOL.u2f). It is true for keys that are not security keys.
func hasUserPresence(key ssh.PublicKey, sig ssh.Signature) bool {
	if !strings.HasPrefix(key.Type(), "sk-") {
		return true
	}
	return len(sig.Rest) > 0 && sig.Rest[0]&1 == 1
}

// verifySSH verifies an SSH signature, and returns the combined identity from all allowed signers that accept its key.
func (p Policy) verifySSH(c gitrepo.AddedCommit, now time.Time) (identity, error) {
	s, err := parseSSHSig(c.Signature)
	if err != nil {
		return identity{}, err
	}
	key, err := ssh.ParsePublicKey(s.PublicKey)
	if err != nil {
		return identity{}, errUnreadable
	}
	if err := s.verify(key, c.Signed); err != nil {
		return identity{}, err
	}
	rejection := fmt.Errorf("is signed with a key that is not among the allowed signers: %s", ssh.FingerprintSHA256(key))
	var signer identity
	for _, a := range p.ssh {
		found, err := a.identify(key, c.When, now)
		if err == nil {
			signer.names = append(signer.names, found.names...)
			signer.keys = append(signer.keys, found.keys...)
		} else if !errors.Is(err, errKeyMismatch) {
			rejection = err
		}
	}
	if len(signer.names) == 0 {
		return identity{}, rejection
	}
	return signer, nil
}

// allowedSigner is one line of an allowed signers file; see ssh-keygen(1), ALLOWED SIGNERS.
type allowedSigner struct {
	principals              []string // patterns; a leading ! negates
	key                     ssh.PublicKey
	authority               bool
	namespaces              []string // patterns; none means all
	validAfter, validBefore time.Time
}

// errKeyMismatch means that an allowed signer has a different key than the signature.
var errKeyMismatch = errors.New("another key")

// identify returns the identity that this line gives key, which must be valid at both committedAt and now. It returns
// errKeyMismatch if the line is for another key.
func (a allowedSigner) identify(key ssh.PublicKey, committedAt, now time.Time) (identity, error) {
	cert, isCertificate := key.(*ssh.Certificate)
	if isCertificate != a.authority {
		return identity{}, errKeyMismatch
	}
	names := a.principals
	keys := []string{ssh.FingerprintSHA256(key)}
	if isCertificate {
		if !bytes.Equal(cert.SignatureKey.Marshal(), a.key.Marshal()) {
			return identity{}, errKeyMismatch
		}
		var err error
		if names, err = a.certifiedPrincipals(cert, committedAt, now); err != nil {
			return identity{}, err
		}
		keys = append(keys, ssh.FingerprintSHA256(cert.Key), ssh.FingerprintSHA256(a.key))
	} else if !bytes.Equal(key.Marshal(), a.key.Marshal()) {
		return identity{}, errKeyMismatch
	}
	signer := identity{names, keys}
	if len(a.namespaces) > 0 && !matchesPatternList(a.namespaces, gitNamespace) {
		return identity{}, fmt.Errorf("is signed with a key of %s that is not for git", signer)
	}
	for _, t := range []time.Time{committedAt, now} {
		if !a.validAfter.IsZero() && t.Before(a.validAfter) {
			return identity{}, fmt.Errorf("is signed with a key of %s that is good only from %s", signer, a.validAfter.UTC().Format(time.DateTime))
		}
		if !a.validBefore.IsZero() && !t.Before(a.validBefore) {
			return identity{}, fmt.Errorf("is signed with a key of %s that expired on %s", signer, a.validBefore.UTC().Format(time.DateTime))
		}
	}
	return signer, nil
}

// certifiedPrincipals validates a certificate and returns those of its principals that this authority may certify.
func (a allowedSigner) certifiedPrincipals(cert *ssh.Certificate, committedAt, now time.Time) ([]string, error) {
	names := slices.DeleteFunc(slices.Clone(cert.ValidPrincipals), func(name string) bool { return !matchesPatternList(a.principals, name) })
	if len(names) == 0 || cert.CertType != ssh.UserCert {
		return nil, fmt.Errorf("is signed with a certificate for %s, for whom its authority does not vouch here", strings.Join(cert.ValidPrincipals, ", "))
	}
	for _, t := range []time.Time{committedAt, now} {
		checker := ssh.CertChecker{Clock: func() time.Time { return t }, SupportedCriticalOptions: []string{"force-command", "verify-required"}}
		if err := checker.CheckCert(names[0], cert); err != nil {
			return nil, fmt.Errorf("is signed with a certificate of %s that is not good: %w", names[0], err)
		}
	}
	return names, nil
}

// matchesPatternList matches name against an OpenSSH pattern list. A matching negated pattern overrides all others.
func matchesPatternList(patterns []string, name string) bool {
	for _, p := range patterns {
		if negated, ok := strings.CutPrefix(p, "!"); ok && matchesPattern(negated, name) {
			return false
		}
	}
	return slices.ContainsFunc(patterns, func(p string) bool { return matchesPattern(p, name) })
}
