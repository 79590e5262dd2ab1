// Package webhook receives and authenticates webhook deliveries from a Git host.
//
// Start with [Handler]. It checks a delivery in this order: method, content type and size; signature (host.Proof); replay;
// payload. An event is only a hint to poll now, and the service then asks the host or the repository itself. So a lost
// delivery only causes a delay, and a forged one does no harm. Host-specific formats are in package host.
package webhook

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"mime"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/sync/git/host"
)

// maxBodyBytes bounds a delivery. GitHub sends up to 25 MB
// (https://docs.github.com/en/webhooks/webhook-events-and-payloads#payload-cap), but only for pushes of thousands of commits.
// The next poll finds whatever a rejected delivery announced.
const maxBodyBytes = 5 << 20

// Config configures a [Handler] for one repository.
type Config struct {
	Kind host.Kind
	// Repository is its path on the host: owner/name. Deliveries about others are refused.
	Repository string
	// Secret is called for each delivery, so that the secret can be rotated. For GitLab, a secret that starts with whsec_ is
	// a signing token. Any other GitLab secret is compared with the X-Gitlab-Token header.
	Secret func() (string, error)
	// Deliver receives each relevant event. It is called concurrently and must not block.
	Deliver func(host.WebhookEvent)
	Log     *slog.Logger
}

// Handler is the HTTP endpoint for a repository's webhook.
type Handler struct {
	cfg Config

	mu sync.Mutex
	// seen has the hashes of the deliveries that were accepted, to detect replays.
	seen map[[sha256.Size]byte]bool
	// recentReads has the most recent unauthenticated body reads, oldest first.
	recentReads []*bodyRead
}

// A bodyRead is the reading of one delivery's body. It is guarded by [Handler.mu].
type bodyRead struct {
	// abort is nil once the read has finished.
	abort func()
}

// New returns a Handler for cfg.
func New(cfg Config) *Handler {
	return &Handler{cfg: cfg, seen: map[[sha256.Size]byte]bool{}}
}

// rejection is an HTTP error response.
type rejection struct {
	status int
	reason string // for the administrators who check the host's list of deliveries
	cause  error  // only for the log; nil if reason says it all
}

func reject(status int, reason string) *rejection { return &rejection{status: status, reason: reason} }

func rejectBody(reason string, cause error) *rejection {
	return &rejection{status: http.StatusBadRequest, reason: reason, cause: cause}
}

var (
	errTooLarge = reject(http.StatusRequestEntityTooLarge, "the delivery is larger than 5 MiB")
	errUnsigned = reject(http.StatusUnauthorized, "the delivery's signature or token is missing, or does not match the secret")
)

// ServeHTTP responds with 202 to a relevant event, and with 204 to an authentic but irrelevant one.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	event, rejected := h.receive(w, r)
	switch {
	case rejected != nil:
		h.writeRejection(w, r, rejected)
	case isRelevant(event):
		h.cfg.Deliver(event)
		w.WriteHeader(http.StatusAccepted)
	default:
		w.WriteHeader(http.StatusNoContent)
	}
}

func (h *Handler) writeRejection(w http.ResponseWriter, r *http.Request, rejected *rejection) {
	if rejected.status == http.StatusMethodNotAllowed {
		w.Header().Set("Allow", http.MethodPost)
	}

	attrs := []any{"reason", rejected.reason, "status", rejected.status, "from", r.RemoteAddr}
	if rejected.cause != nil {
		attrs = append(attrs, "error", rejected.cause)
	}
	h.cfg.Log.Info("refused a webhook delivery", attrs...)
	http.Error(w, rejected.reason, rejected.status)
}

// isRelevant reports whether an event is about a ref or a pull request.
func isRelevant(event host.WebhookEvent) bool { return event.Ref != "" || event.Number > 0 }

// receive validates and authenticates a delivery, and returns its event.
func (h *Handler) receive(w http.ResponseWriter, r *http.Request) (host.WebhookEvent, *rejection) {
	if rejected := validateRequest(r); rejected != nil {
		return host.WebhookEvent{}, rejected
	}

	secret, err := h.cfg.Secret()
	if err != nil {
		h.cfg.Log.Error("cannot read the webhook's secret", "error", err)
		return host.WebhookEvent{}, reject(http.StatusServiceUnavailable, "the secret cannot be read")
	}
	proof, ok := h.cfg.Kind.Proof(r.Header, secret)
	if !ok {
		return host.WebhookEvent{}, errUnsigned
	}

	body, rejected := h.readBody(w, r, proof)
	if rejected != nil {
		return host.WebhookEvent{}, rejected
	}
	if !proof.Verify(body, secret, time.Now()) {
		return host.WebhookEvent{}, errUnsigned
	}

	// Only authentic deliveries are remembered, so that a forged one cannot fill the replay cache.
	if isNew := h.markSeen(body); !isNew {
		return host.WebhookEvent{}, reject(http.StatusConflict, "this delivery has already been received")
	}
	return h.parseEvent(r.Header, body)
}

// maxUnauthenticatedReads bounds how many bodies are read concurrently before their signatures can be checked. That bounds
// the memory that an attacker can use.
const maxUnauthenticatedReads = 16

// trackRead registers a body read, and calls abort if it is still running after maxUnauthenticatedReads newer ones have
// started. The oldest read is aborted instead of rejecting the newest: the Git host sends a delivery quickly, whereas an
// attacker can be arbitrarily slow. The caller calls done when the read has finished.
func (h *Handler) trackRead(abort func()) (done func()) {
	h.mu.Lock()
	defer h.mu.Unlock()

	read := &bodyRead{abort: abort}
	h.recentReads = append(h.recentReads, read)
	if len(h.recentReads) > maxUnauthenticatedReads {
		if oldest := h.recentReads[0]; oldest.abort != nil {
			oldest.abort()
		}
		h.recentReads = h.recentReads[1:]
	}

	return func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		read.abort = nil // it refers to the response, which must not be touched once the handler has returned
	}
}

func (h *Handler) readBody(w http.ResponseWriter, r *http.Request, proof host.Proof) ([]byte, *rejection) {
	if proof.IsSignature() { // otherwise the headers have already authenticated the sender
		done := h.trackRead(func() {
			longAgo := time.Unix(1, 0) // a deadline in the past interrupts the read

			// A writer without deadlines, such as a test recorder, already has the body in memory.
			_ = http.NewResponseController(w).SetReadDeadline(longAgo)
		})
		defer done()
	}

	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBodyBytes))
	if _, large := errors.AsType[*http.MaxBytesError](err); large {
		return nil, errTooLarge
	}
	if err != nil {
		return nil, rejectBody("the delivery's body is incomplete", err)
	}
	return body, nil
}

// parseEvent parses an authenticated delivery, and rejects events of other repositories.
func (h *Handler) parseEvent(header http.Header, body []byte) (host.WebhookEvent, *rejection) {
	event, err := h.cfg.Kind.ParseWebhook(header, body)
	if err != nil {
		return host.WebhookEvent{}, rejectBody("the delivery's body is not a webhook event in JSON", err)
	}

	if isRelevant(event) && !strings.EqualFold(event.Repository, h.cfg.Repository) {
		reason := fmt.Sprintf("the delivery is about another repository, %.200q; if that is the new name, set --repo to its URL",
			event.Repository)
		return host.WebhookEvent{}, reject(http.StatusUnprocessableEntity, reason)
	}
	return event, nil
}

func validateRequest(r *http.Request) *rejection {
	if r.Method != http.MethodPost {
		return reject(http.StatusMethodNotAllowed, "deliveries must use the method POST")
	}
	if !isJSON(r.Header.Get("Content-Type")) {
		return reject(http.StatusUnsupportedMediaType, "deliveries must have the content type application/json")
	}
	if r.ContentLength > maxBodyBytes {
		return errTooLarge
	}
	return nil
}

func isJSON(contentType string) bool {
	mediaType, _, err := mime.ParseMediaType(contentType)
	return err == nil && mediaType == "application/json"
}

// maxSeenDeliveries bounds the replay cache, which is cleared when full. It lasts some days in a busy repository.
const maxSeenDeliveries = 10_000

// markSeen adds body to the replay cache and reports whether it was new.
func (h *Handler) markSeen(body []byte) bool {
	h.mu.Lock()
	defer h.mu.Unlock()

	sum := sha256.Sum256(body)
	if h.seen[sum] {
		return false
	}

	if len(h.seen) >= maxSeenDeliveries {
		clear(h.seen)
	}
	h.seen[sum] = true
	return true
}
