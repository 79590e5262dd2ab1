package host

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/hex"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

// maxAge is how old a delivery with a signed time may be, and how far ahead its clock.
// https://github.com/standard-webhooks/standard-webhooks/blob/main/spec/standard-webhooks.md
const maxAge = 5 * time.Minute

// signingPrefix starts a GitLab signing token; what follows is the key in base64.
const signingPrefix = "whsec_"

// A Proof is what a delivery shows for itself.
type Proof struct {
	// signatures cover signed with the body put behind it; empty if the secret itself was shown.
	signatures [][]byte
	signed     string
	at         time.Time // that signed covers; zero if there is none
	key        []byte
	shown      string
}

// Proof is what the delivery of a webhook shows for itself, before its body is read. It is false without any, or if the
// secret is empty: then the body is not read at all.
func (k Kind) Proof(header http.Header, secret string) (Proof, bool) {
	m := k.maker()
	if m == nil || secret == "" {
		return Proof{}, false
	}
	return m.proof(header, secret)
}

// Signs reports whether the body has to be read before the delivery is believed.
func (p Proof) Signs() bool { return len(p.signatures) > 0 }

// signedBody is GitHub's and Gitea's way: HMAC-SHA256 of the body, in hex.
func signedBody(signature, secret string) (Proof, bool) {
	sum, err := hex.DecodeString(signature)
	return Proof{signatures: [][]byte{sum}, key: []byte(secret)}, err == nil && len(sum) == sha256.Size
}

// standard is that of Standard Webhooks, which GitLab's signing tokens follow: the signature covers the
// id and the time as well, and there may be several while a key is changed.
func standard(header http.Header, secret string) (Proof, bool) {
	id := header.Get("Webhook-Id")
	at := header.Get("Webhook-Timestamp")
	seconds, err := strconv.ParseInt(at, 10, 64)
	if err != nil || id == "" {
		return Proof{}, false
	}
	key, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(secret, signingPrefix))
	if err != nil || len(key) == 0 {
		return Proof{}, false
	}
	p := Proof{signed: id + "." + at + ".", at: time.Unix(seconds, 0), key: key}
	for one := range strings.FieldsSeq(header.Get("Webhook-Signature")) {
		version, signature, _ := strings.Cut(one, ",")
		if sum, err := base64.StdEncoding.DecodeString(signature); err == nil && version == "v1" {
			p.signatures = append(p.signatures, sum)
		}
	}
	return p, len(p.signatures) > 0
}

// Holds compares in a time that says nothing about the secret.
func (p Proof) Holds(body []byte, secret string, now time.Time) bool {
	if len(p.signatures) == 0 {
		shown := sha256.Sum256([]byte(p.shown))
		want := sha256.Sum256([]byte(secret)) // of the same length
		return subtle.ConstantTimeCompare(shown[:], want[:]) == 1
	}
	if !p.at.IsZero() && now.Sub(p.at).Abs() > maxAge {
		return false
	}
	mac := hmac.New(sha256.New, p.key)
	mac.Write([]byte(p.signed))
	mac.Write(body)
	want := mac.Sum(nil)
	return slices.ContainsFunc(p.signatures, func(signature []byte) bool { return hmac.Equal(signature, want) })
}
