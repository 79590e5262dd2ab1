package web

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/printable"
)

// stalled is how long the loop may take for one turn. It fetches the repository in it, which takes minutes
// for a large one over a bad line; a loop that hangs longer is to be started anew.
const stalled = 15 * time.Minute

// Health is what is known of the process itself. Its methods may be called from many goroutines at once.
type Health struct {
	folder string
	poll   time.Duration
	now    func() time.Time

	mu    sync.Mutex
	began time.Time
	turns map[string]time.Time // the last of each repository's loop
	// standby says that the service does not work now, and unready why it could not if it had to; empty if it could.
	standby bool
	unready string
	reads   map[string]time.Time // when a repository was last read
	// observed is how the last reconcile of each cluster could observe AWS.
	observed map[string]error
}

// NewHealth is that of a service that works from a state folder and checks the repository every poll.
func NewHealth(folder string, poll time.Duration) *Health {
	return &Health{folder: folder, poll: cmp.Or(poll, 30*time.Second), now: time.Now, began: time.Now(), turns: map[string]time.Time{}, standby: true, unready: "it is not known yet which service leads", reads: map[string]time.Time{}, observed: map[string]error{}}
}

// Turn says that the loop around a repository turned, or that the process checked again whether it may begin.
func (h *Health) Turn(repository string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.turns[repository] = h.now()
}

// Begin says that the state folder is ours.
func (h *Health) Begin() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.standby, h.began = false, h.now()
	clear(h.turns) // the loops begin
}

// StandBy says that another service leads, and why this one is not ready to follow it; empty if it is.
func (h *Health) StandBy(unready string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.standby = true
	h.unready = unready
	clear(h.turns)
	h.turns[""] = h.now()
}

// Read says how a check of a repository ended.
func (h *Health) Read(repository string, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if err == nil {
		h.reads[repository] = h.now()
	}
}

// Observed says how a reconcile could observe AWS.
func (h *Health) Observed(cluster string, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.observed[cluster] = err
}

// Forget drops a cluster that is no longer managed. Its last success would keep the service ready for ever.
func (h *Health) Forget(cluster string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.observed, cluster)
}

// Alive is an error if only a new process helps.
func (h *Health) Alive() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.turns) == 0 && h.overdue(h.began) {
		return errors.New("the loop has not begun")
	}
	for _, turn := range h.turns {
		if h.overdue(turn) {
			return fmt.Errorf("a loop has not turned for %s", printable.Duration(h.now().Sub(turn)))
		}
	}
	return nil
}

func (h *Health) overdue(turn time.Time) bool { return h.now().Sub(turn) > max(stalled, 5*h.poll) }

// Ready is an error if the service cannot do its work now. Its sentences name no error of others: a client that
// asks here may not be allowed to read them; they are in the log.
func (h *Health) Ready() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.standby && h.unready == "":
		return nil
	case h.standby:
		return errors.New("standby: " + h.unready)
	case len(h.reads) == 0:
		return errors.New("no repository was read yet")
	case !h.reading():
		return errors.New("no repository could be read for some time")
	case h.blind():
		return errors.New("no cluster could be observed in AWS")
	case !writable(h.folder):
		return errors.New("the state folder cannot be written to")
	}
	return nil
}

// reading reports that some repository was read lately: one poll that fails is weather, and one repository
// that cannot be read does not keep the others from being worked on.
func (h *Health) reading() bool {
	grace := 3*h.poll + time.Minute
	return slices.ContainsFunc(slices.Collect(maps.Values(h.reads)), func(read time.Time) bool { return h.now().Sub(read) <= grace })
}

// blind reports that the last check of every cluster failed; that some fail is their own trouble.
func (h *Health) blind() bool {
	ends := slices.Collect(maps.Values(h.observed))
	return len(ends) > 0 && !slices.Contains(ends, nil)
}

func writable(folder string) bool {
	_ = os.MkdirAll(folder, 0o700) // it is a cache and may have been deleted; a failure shows below
	f, err := os.CreateTemp(folder, "ready-*")
	if err != nil {
		return false
	}
	_, err = f.WriteString("?")
	return errors.Join(err, f.Close(), os.Remove(f.Name())) == nil
}

// probe answers 200 or 503, with a line that says why.
func probe(ask func() error) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		if err := ask(); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, "ok")
	}
}
