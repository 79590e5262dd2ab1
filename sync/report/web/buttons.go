package web

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/status"
)

// A PauseFunc pauses or resumes a cluster. It returns the pause that was in force before, or nil.
type PauseFunc func(ctx context.Context, cluster string, r state.Request) (previous *state.Pause, err error)

// ReplacedPauseHeader tells a command which pause its own has replaced. The value is escaped as in a query.
const ReplacedPauseHeader = "Quorate-Replaced-Pause"

var errNoReason = errors.New("enter a reason, so that others know why the cluster is paused")

// A button carries out an operator's request. replaced is another pause whose place that has taken, or nil.
type button func(r *http.Request, cluster string) (replaced *state.Pause, err error)

// isCommand reports whether a request comes from quorate --server, and not from a browser.
func isCommand(r *http.Request) bool { return r.Header.Get("Accept") == "text/plain" }

// operatorAction returns the handler for a button on a cluster's page. The handler checks that the user is allowed, calls
// press, and redirects to that page. It responds with 404 if available is false or the cluster is unknown. A command gets 204 in
// place of the redirect, which it could not tell from that of a proxy's sign-in.
func (c Config) operatorAction(urls links, isAllowed func(user) bool, available bool, press button) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		cluster := r.PathValue("cluster")
		if who := requestUser(r); !isAllowed(who) {
			http.Error(w, explainRefusal(who), http.StatusForbidden)
			return
		}
		if why := c.Board.explainStandby(); why != "" {
			http.Error(w, why, http.StatusServiceUnavailable)
			return
		}
		before, _, known := c.Board.findCluster(cluster)
		if !known || !available {
			http.Error(w, "The service has no such cluster, or only plans.", http.StatusNotFound)
			return
		}

		replaced, err := press(r, cluster)
		switch {
		case isCommand(r) && err == nil:
			if replaced != nil {
				w.Header().Set(ReplacedPauseHeader, url.QueryEscape(replaced.String()))
			}
			w.WriteHeader(http.StatusNoContent)
		case isCommand(r):
			http.Error(w, err.Error(), http.StatusBadGateway)
		case errors.Is(err, errNoReason):
			urls.writeMessagePage(w, http.StatusBadRequest, cluster+" was not paused", err.Error())
		case err != nil && path.Base(r.URL.Path) == "pause":
			urls.writeAnswer(w, http.StatusBadGateway, "unpaused", describeFailedPause(before, r.PostFormValue("reason"), err))
		case err != nil:
			urls.writeMessagePage(w, http.StatusBadGateway, cluster+describePauseState(before), describeUnconfirmed(err))
		case replaced != nil:
			text := fmt.Sprintf("Your pause has replaced this one: %s. Resume ends both, so ask that user first.", replaced)
			urls.writeMessagePage(w, http.StatusOK, cluster+" was already paused", text)
		default:
			http.Redirect(w, r, urls.Link("clusters", cluster), http.StatusSeeOther)
		}
	}
}

// failedPause is the content of the page after a pause has failed. It has the form again, with the reason that was entered.
type failedPause struct{ Cluster, Text, Reason string }

func describeFailedPause(cluster Cluster, reason string, err error) page {
	return page{
		Title: cluster.Name + describePauseState(cluster),
		Data:  failedPause{Cluster: cluster.Name, Text: describeUnconfirmed(err), Reason: reason},
	}
}

// describePauseState goes by what the service has last read, because that is what it acts on.
func describePauseState(cluster Cluster) string {
	if cluster.Pause != nil || cluster.Sync == status.Paused {
		return " is still paused"
	}
	return " is not paused"
}

func describeUnconfirmed(err error) string {
	return "The state store did not confirm the change: " + err.Error() +
		". If it has saved it nonetheless, the cluster's page will show that."
}

func explainRefusal(who user) string {
	if who.Local {
		return "Without sign-in, this needs a service with --local-operators. With access to AWS, run the command without --server."
	}
	return "Only operators may do this, and you are a viewer."
}

func (c Config) handleCheck(r *http.Request, cluster string) (*state.Pause, error) {
	c.Board.requestCheck(cluster) // first, because only a reconcile that begins afterwards answers it
	c.Check(cluster, newStateRequest(r).By)
	return nil, nil
}

func (c Config) handlePause(r *http.Request, cluster string) (*state.Pause, error) {
	request := newStateRequest(r)
	request.Reason = strings.TrimSpace(r.PostFormValue("reason"))
	if request.Reason == "" {
		return nil, errNoReason
	}

	previous, err := c.Pause(r.Context(), cluster, request)
	if err != nil {
		return nil, err
	}
	if isRepeat := previous != nil && previous.By == request.By && previous.Reason == request.Reason; isRepeat {
		return nil, nil
	}
	return previous, nil
}

func (c Config) handleResume(r *http.Request, cluster string) (*state.Pause, error) {
	_, err := c.Resume(r.Context(), cluster, newStateRequest(r))
	return nil, err
}

// newStateRequest says who has sent a request, and how. Without sign-in, a command names its own user. That proves nothing, and is
// recorded as such.
func newStateRequest(r *http.Request) state.Request {
	const maxNameLength = 100

	request := state.Request{By: "a local user of the UI", Source: "ui"}
	if isCommand(r) {
		request = state.Request{By: "a local user of quorate --server", Source: "cli"}
		if claimed := r.PostFormValue("user"); claimed != "" {
			request.By = printable.Shorten(printable.Line(claimed), maxNameLength) + ", not signed in"
		}
	}

	if name := requestUser(r).Name; name != "" {
		request.By = name
	}
	return request
}

// A Check is the last press of a cluster's button "Check now".
type Check struct {
	// Answered is zero until a reconcile that began after Requested has ended.
	Requested, Answered time.Time
}

func (b *Board) requestCheck(cluster string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.checks[cluster] = Check{Requested: b.now()}
	b.notifyChangeLocked()
}

// AnswerCheck is called once the status of a reconcile is on the board. A reconcile that began before the request may have missed
// what the user wants to see, so it is no answer.
func (b *Board) AnswerCheck(cluster string, began time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()

	check, isRequested := b.checks[cluster]
	if isRequested && check.Answered.IsZero() && !began.Before(check.Requested) {
		check.Answered = b.now()
		b.checks[cluster] = check
		b.notifyChangeLocked()
	}
}
