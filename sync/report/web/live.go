package web

import (
	"fmt"
	"net/http"
	"time"
)

const (
	// minEventInterval is the shortest time between two events. heartbeatInterval is the idle time before a "nothing" event.
	minEventInterval  = time.Second
	heartbeatInterval = 15 * time.Second
)

// serveEvents streams server-sent events: "changed" when any cluster data that the pages show changes, and "nothing" as a
// heartbeat. After "changed", live.js fetches its page again. That is cheap, because pages show stored results and never call
// AWS.
func (b *Board) serveEvents(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("X-Accel-Buffering", "no") // nginx would buffer the events
	controller := http.NewResponseController(w)

	event := "changed" // the board may have changed between the page load and this request
	for {
		// The channel is taken before the event is sent, so that no change during the pause below is missed.
		changed := b.nextChange()
		if _, err := fmt.Fprintf(w, "data: %s\n\n", event); err != nil {
			return
		}
		if err := controller.Flush(); err != nil {
			return
		}

		select {
		case <-time.After(minEventInterval):
		case <-r.Context().Done():
			return
		}

		select {
		case <-changed:
			event = "changed"
		case <-time.After(heartbeatInterval):
			event = "nothing"
		case <-r.Context().Done():
			return
		}
	}
}
