package web

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/watchdog"
)

// Health tracks the liveness and readiness of the process. It is safe for concurrent use.
type Health struct {
	// Watchdog tracks the loops of the service.
	Watchdog watchdog.Watchdog

	stateDir     string
	pollInterval time.Duration
	now          func() time.Time

	mu sync.Mutex
	// standby is set while this replica is not the leader. unreadyReason says why it could not take over, or is empty.
	standby       bool
	unreadyReason string
	lastPoll      time.Time // time of the last successful poll
	// observeErrors has the error from each cluster's last observation of AWS, or nil if it succeeded.
	observeErrors map[string]error
}

// NewHealth returns the Health of a service that starts as a standby. dir is its state directory. interval is the time between
// polls of the repository; zero means 30 seconds.
func NewHealth(dir string, interval time.Duration) *Health {
	return &Health{
		stateDir:      dir,
		pollInterval:  cmp.Or(interval, 30*time.Second),
		now:           time.Now,
		standby:       true,
		unreadyReason: "it is not known yet which service leads",
		observeErrors: map[string]error{},
	}
}

// SetLeading records that this replica has become the leader.
func (h *Health) SetLeading() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.standby = false
}

// SetStandby records that another replica is the leader. reason says why this replica could not take over, or is empty if it
// could.
func (h *Health) SetStandby(reason string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.standby = true
	h.unreadyReason = reason
}

// RecordPoll records the result of polling the repository.
func (h *Health) RecordPoll(err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if err == nil {
		h.lastPoll = h.now()
	}
}

// RecordObservation records whether a reconcile could observe the cluster in AWS.
func (h *Health) RecordObservation(cluster string, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.observeErrors[cluster] = err
}

// Forget drops a cluster that is no longer managed. Its last success would keep the service ready for ever.
func (h *Health) Forget(cluster string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.observeErrors, cluster)
}

// Alive implements the liveness probe. It returns an error that names the loops that are stuck, which only a restart can fix.
func (h *Health) Alive() error { return h.Watchdog.Check() }

// Ready implements the readiness probe. It returns an error if the service cannot do its work now. The probe needs no
// sign-in, so the error leaves out paths, and the errors of Git and AWS, which are in the log.
func (h *Health) Ready() error {
	h.mu.Lock()
	defer h.mu.Unlock()

	switch {
	case h.standby && h.unreadyReason == "":
		return nil
	case h.standby:
		return errors.New("standby: " + h.unreadyReason)
	case h.lastPoll.IsZero():
		return errors.New("no repository was read yet")
	case !h.hasRecentPoll():
		return errors.New("the repository could not be read for some time")
	case h.allObservationsFailed():
		return errors.New("no cluster could be observed in AWS")
	}

	if err := checkWritable(h.stateDir); err != nil {
		if pathErr, hasPath := errors.AsType[*fs.PathError](err); hasPath {
			err = pathErr.Err
		}
		return fmt.Errorf("the state folder cannot be written to: %w", err)
	}
	return nil
}

// hasRecentPoll reports whether the repository was polled successfully within about three poll intervals. A single failed poll
// is normal.
func (h *Health) hasRecentPoll() bool {
	grace := 3*h.pollInterval + time.Minute
	return h.now().Sub(h.lastPoll) <= grace
}

// allObservationsFailed reports whether the last observation of every cluster failed. Failures of only some clusters do not make
// the service unready.
func (h *Health) allObservationsFailed() bool {
	errs := slices.Collect(maps.Values(h.observeErrors))
	return len(errs) > 0 && !slices.Contains(errs, nil)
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
