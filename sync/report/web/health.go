package web

import (
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"sync"

	"github.com/quorate/quorate/internal/watchdog"
)

// Health tracks the liveness and readiness of the process. It is safe for concurrent use.
type Health struct {
	// Watchdog tracks the loops of the service.
	Watchdog watchdog.Watchdog

	stateDir string

	mu sync.Mutex
	// unready says why this replica could not lead. It is empty once it could.
	unready string
}

// NewHealth returns the Health of a service that is not ready yet. dir is its state directory.
func NewHealth(dir string) *Health {
	return &Health{stateDir: dir, unready: "it is not known yet which service leads"}
}

// SetUnready records why this replica could not lead, or "" if it could. The probe needs no sign-in, so reason must not have the
// errors of Git or AWS.
//
// A replica that was ready stays so. Readiness is there to stop an upgrade with a wrong token at its first pod. In an outage of Git or
// AWS, it would only take the webhooks away from all pods, and let a drain evict them together.
func (h *Health) SetUnready(reason string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.unready != "" {
		h.unready = reason
	}
}

// WasReady reports whether this replica has shown that it could lead.
func (h *Health) WasReady() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.unready == ""
}

// Alive implements the liveness probe. It returns an error that names the loops that are stuck, which only a restart can fix.
func (h *Health) Alive() error { return h.Watchdog.Check() }

// Ready implements the readiness probe. Its error has no paths, because the probe needs no sign-in.
func (h *Health) Ready() error {
	if err := checkWritable(h.stateDir); err != nil {
		if pathErr, hasPath := errors.AsType[*fs.PathError](err); hasPath {
			err = pathErr.Err
		}
		return fmt.Errorf("the cache folder cannot be written to: %w", err)
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	if h.unready != "" {
		return errors.New(h.unready)
	}
	return nil
}

// checkWritable returns an error unless a file can be created in dir, written and removed.
func checkWritable(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil { // it is a cache and may have been deleted
		return err
	}

	file, err := os.CreateTemp(dir, "ready-*")
	if err != nil {
		return err
	}

	// The file is closed and removed even if the write fails.
	_, writeErr := file.WriteString("?")
	closeErr := file.Close()
	removeErr := os.Remove(file.Name())
	return errors.Join(writeErr, closeErr, removeErr)
}

// probeHandler responds with 200 if check succeeds, and otherwise with 503 and the error.
func probeHandler(check func() error) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		if err := check(); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, "ok")
	}
}
