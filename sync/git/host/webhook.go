package host

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

// WebhookEvent is a parsed webhook event: a ref moved, or a pull request changed. Ref and Number are both zero for irrelevant
// events, such as a ping.
type WebhookEvent struct {
	Repository string // its path on the host
	Ref, After string // such as refs/heads/main, and its new commit, which is all zeros if the ref was deleted
	Number     int    // of the pull request that was opened, changed, closed, reviewed or commented on
}

// ParseWebhook parses the payload of a webhook delivery. The caller must have authenticated it.
func (k Kind) ParseWebhook(header http.Header, body []byte) (WebhookEvent, error) {
	host := k.provider()
	if host == nil {
		return WebhookEvent{}, nil
	}
	return host.parseWebhook(header, body)
}

// parseGitHubStyleEvent parses a payload in GitHub's format, which Gitea shares. It also accepts Gitea's review events. See
// https://docs.github.com/en/webhooks/webhook-events-and-payloads
func parseGitHubStyleEvent(eventType string, body []byte) (WebhookEvent, error) {
	var payload struct {
		Ref        string `json:"ref"`
		After      string `json:"after"`
		Number     int    `json:"number"`
		Repository struct {
			FullName string `json:"full_name"`
		} `json:"repository"`
		PullRequest struct {
			Number int `json:"number"`
		} `json:"pull_request"`
		Issue struct {
			Number      int       `json:"number"`
			PullRequest *struct{} `json:"pull_request"`
		} `json:"issue"`
	}
	if err := json.Unmarshal(body, &payload); err != nil {
		return WebhookEvent{}, fmt.Errorf("decode the webhook's payload: %w", err)
	}

	event := WebhookEvent{Repository: payload.Repository.FullName}
	switch eventType {
	case "push":
		event.Ref = payload.Ref
		event.After = payload.After
	case "pull_request", "pull_request_review", "pull_request_approved", "pull_request_rejected":
		event.Number = cmp.Or(payload.Number, payload.PullRequest.Number)
	case "issue_comment":
		if payload.Issue.PullRequest != nil {
			event.Number = payload.Issue.Number
		}
	}
	return event, nil
}

// maxTimestampSkew is how far a delivery's signed timestamp may be in the past or the future. See
// https://github.com/standard-webhooks/standard-webhooks/blob/main/spec/standard-webhooks.md
const maxTimestampSkew = 5 * time.Minute

// signingPrefix starts a GitLab signing token; what follows is the key in base64.
const signingPrefix = "whsec_"

// A Proof is the authentication data in the headers of a webhook delivery: HMAC signatures, or the secret itself.
type Proof struct {
	// signatures are HMACs of signedPrefix followed by the body. There are none if the delivery sent the secret as token.
	signatures   [][]byte
	signedPrefix string
	timestamp    time.Time // the time in signedPrefix; zero if there is none
	key          []byte
	token        string
}

// Proof extracts the authentication data from a delivery's headers. It returns false if there is no usable data or the secret
// is empty. The body should then not be read.
func (k Kind) Proof(header http.Header, secret string) (Proof, bool) {
	host := k.provider()
	if host == nil || secret == "" {
		return Proof{}, false
	}
	return host.webhookProof(header, secret)
}

// IsSignature reports whether the proof is a signature, which can be verified only after the body has been read.
func (p Proof) IsSignature() bool { return len(p.signatures) > 0 }

// parseHexSignature parses the signature of GitHub and Gitea: the HMAC-SHA256 of the body, in hex.
func parseHexSignature(signature, secret string) (Proof, bool) {
	sum, err := hex.DecodeString(signature)
	if err != nil {
		return Proof{}, false
	}
	if len(sum) != sha256.Size {
		return Proof{}, false
	}
	return Proof{signatures: [][]byte{sum}, key: []byte(secret)}, true
}

// parseStandardWebhook parses the headers of Standard Webhooks, which GitLab uses with signing tokens. The signature also
// covers the ID and the timestamp. There may be several signatures during a key rotation.
func parseStandardWebhook(header http.Header, secret string) (Proof, bool) {
	id := header.Get("Webhook-Id")
	if id == "" {
		return Proof{}, false
	}
	timestamp := header.Get("Webhook-Timestamp")
	seconds, err := strconv.ParseInt(timestamp, 10, 64)
	if err != nil {
		return Proof{}, false
	}

	key, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(secret, signingPrefix))
	if err != nil {
		return Proof{}, false
	}
	if len(key) == 0 {
		return Proof{}, false
	}

	proof := Proof{signedPrefix: id + "." + timestamp + ".", timestamp: time.Unix(seconds, 0), key: key}
	for field := range strings.FieldsSeq(header.Get("Webhook-Signature")) {
		version, signature, _ := strings.Cut(field, ",")
		if version != "v1" {
			continue
		}
		if sum, err := base64.StdEncoding.DecodeString(signature); err == nil {
			proof.signatures = append(proof.signatures, sum)
		}
	}
	return proof, len(proof.signatures) > 0
}

// Verify reports whether the proof authenticates the delivery. It compares in constant time.
func (p Proof) Verify(body []byte, secret string, now time.Time) bool {
	if !p.IsSignature() {
		got := sha256.Sum256([]byte(p.token))
		want := sha256.Sum256([]byte(secret)) // hashing gives both the same length
		return subtle.ConstantTimeCompare(got[:], want[:]) == 1
	}

	if !p.timestamp.IsZero() && now.Sub(p.timestamp).Abs() > maxTimestampSkew {
		return false
	}

	mac := hmac.New(sha256.New, p.key)
	mac.Write([]byte(p.signedPrefix))
	mac.Write(body)
	want := mac.Sum(nil)
	return slices.ContainsFunc(p.signatures, func(signature []byte) bool { return hmac.Equal(signature, want) })
}
