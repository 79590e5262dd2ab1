// Package webhook answers: what does the Git host say has just happened, and is it really the host that says so?
//
// Start with [Handler]. It checks a delivery in this order: its method, type and size; who sent it (host.Proof);
// whether it came before; and what it says. An event is only a hint to poll now: the service asks the
// host or the repository again. So a lost delivery costs time, and a forged one nothing. What is special about each
// host is in package host.
package webhook

import (
	"crypto/sha256"
	"errors"
	"io"
	"log/slog"
	"mime"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/sync/hosts/host"
)

// maxBody bounds a delivery in bytes. GitHub sends up to 25 MB
// (https://docs.github.com/en/webhooks/webhook-events-and-payloads#payload-cap), but only for pushes of
// thousands of commits; what is refused is found by the next poll.
const maxBody = 5 << 20

// Config says whose deliveries are taken.
type Config struct {
	Kind host.Kind
	// Repository is its path on the host: owner/name. Deliveries about others are refused.
	Repository string
	// Secret is asked for each delivery, so that it may be rotated. A GitLab signing token is one that
	// starts with whsec_; other GitLab secrets are compared with what the delivery shows.
	Secret func() (string, error)
	// Deliver hears what happened, from several goroutines. It must not wait.
	Deliver func(host.Heard)
	Log     *slog.Logger
}

// Handler is the address that the host is told.
type Handler struct {
	cfg  Config
	seen map[[sha256.Size]byte]bool

	mu sync.Mutex
	// reading ends the latest readings of deliveries that have not proved themselves yet.
	reading []*func()
}

// New makes a handler.
func New(cfg Config) *Handler {
	return &Handler{cfg: cfg, seen: map[[sha256.Size]byte]bool{}}
}

// refusal is an answer that is not a success.
type refusal struct {
	status int
	reason string // for the administrators who check the host's list of deliveries
}

// ServeHTTP answers 202 to what is of use, and 204 to what is genuine but of none.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch heard, refused := h.take(w, r); {
	case refused != nil:
		h.refuse(w, r, refused)
	case useful(heard):
		h.cfg.Deliver(heard)
		w.WriteHeader(http.StatusAccepted)
	default:
		w.WriteHeader(http.StatusNoContent)
	}
}

func (h *Handler) refuse(w http.ResponseWriter, r *http.Request, why *refusal) {
	if why.status == http.StatusMethodNotAllowed {
		w.Header().Set("Allow", http.MethodPost)
	}
	h.cfg.Log.Info("refused a webhook delivery", "reason", why.reason, "status", why.status, "from", r.RemoteAddr)
	http.Error(w, why.reason, why.status)
}

func useful(heard host.Heard) bool { return heard.Ref != "" || heard.Number > 0 }

// take returns what happened.
func (h *Handler) take(w http.ResponseWriter, r *http.Request) (none host.Heard, refused *refusal) {
	if refused := wellFormed(r); refused != nil {
		return none, refused
	}
	secret, err := h.cfg.Secret()
	if err != nil {
		h.cfg.Log.Error("the webhook's secret cannot be read", "error", err)
		return none, &refusal{http.StatusServiceUnavailable, "the secret cannot be read"}
	}
	proof, enough := h.cfg.Kind.Proof(r.Header, secret)
	if !enough {
		return none, errUnsigned
	}
	body, refused := h.body(w, r, proof)
	if refused != nil {
		return none, refused
	}
	if !proof.Holds(body, secret, time.Now()) {
		return none, errUnsigned
	}
	if !h.first(body) {
		return none, &refusal{http.StatusConflict, "this delivery was taken before"}
	}
	return h.read(r.Header, body)
}

// maxAtOnce bounds the deliveries that are read before they have proved themselves, and so the memory that strangers
// can take.
const maxAtOnce = 16

// begin lets a delivery be read until as many others have come. No delivery is turned away: the newcomer may be the host, which
// sends a delivery within moments, and a stranger may be as slow as he likes.
func (h *Handler) begin(end func()) (done func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.reading = append(h.reading, &end); len(h.reading) > maxAtOnce {
		(*h.reading[0])()
		h.reading = h.reading[1:]
	}
	return func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		end = func() {}
	}
}

func (h *Handler) body(w http.ResponseWriter, r *http.Request, p host.Proof) ([]byte, *refusal) {
	if p.Signs() { // who showed the secret itself is no stranger
		defer h.begin(func() {
			// What cannot do so, such as a recorder of tests, has the body in memory.
			_ = http.NewResponseController(w).SetReadDeadline(time.Unix(1, 0))
		})()
	}
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBody))
	if _, large := errors.AsType[*http.MaxBytesError](err); large {
		return nil, errTooLarge
	}
	if err != nil {
		return nil, &refusal{http.StatusBadRequest, "the delivery ended early"}
	}
	return body, nil
}

func (h *Handler) read(header http.Header, body []byte) (host.Heard, *refusal) {
	heard, err := h.cfg.Kind.Heard(header, body)
	if err != nil {
		return heard, &refusal{http.StatusBadRequest, "the delivery is no JSON of the sort that is expected"}
	}
	if useful(heard) && !strings.EqualFold(heard.Repository, h.cfg.Repository) {
		return heard, &refusal{http.StatusUnprocessableEntity, "the delivery is about another repository"}
	}
	return heard, nil
}

func wellFormed(r *http.Request) *refusal {
	if r.Method != http.MethodPost {
		return &refusal{http.StatusMethodNotAllowed, "deliveries are posted"}
	}
	if kind, _, err := mime.ParseMediaType(r.Header.Get("Content-Type")); err != nil || kind != "application/json" {
		return &refusal{http.StatusUnsupportedMediaType, "deliveries must have the content type application/json"}
	}
	if r.ContentLength > maxBody {
		return errTooLarge
	}
	return nil
}

var (
	errTooLarge = &refusal{http.StatusRequestEntityTooLarge, "the delivery is larger than 5 MiB"}
	errUnsigned = &refusal{http.StatusUnauthorized, "the delivery does not prove that it knows the secret"}
)

// remembered bounds the memory of deliveries: some days of a busy repository.
const remembered = 10_000

// first says whether it is new, and remembers it.
func (h *Handler) first(body []byte) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	sum := sha256.Sum256(body)
	if h.seen[sum] {
		return false
	}
	if len(h.seen) >= remembered {
		clear(h.seen)
	}
	h.seen[sum] = true
	return true
}
