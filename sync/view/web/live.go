package web

import (
	"fmt"
	"net/http"
	"time"
)

const (
	// calm is how often a browser hears of changes at most, and beat how often it hears that there were none.
	calm = time.Second
	beat = 15 * time.Second
)

// events tells a browser that something has changed, and it asks for its page again. All of them are told of the same
// change, and what they see is what reconciles have left here: a page never calls AWS.
func (b *Board) events(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("X-Accel-Buffering", "no") // nginx would keep it back
	out := http.NewResponseController(w)
	for news := "changed"; ; { // the page may be older than the connection
		next := b.next()
		if _, err := fmt.Fprintf(w, "data: %s\n\n", news); err != nil || out.Flush() != nil {
			return
		}
		select {
		case <-time.After(calm):
		case <-r.Context().Done():
			return
		}
		select {
		case <-next:
			news = "changed"
		case <-time.After(beat):
			news = "nothing"
		case <-r.Context().Done():
			return
		}
	}
}
