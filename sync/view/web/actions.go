package web

import (
	"cmp"
	"errors"
	"net/http"
	"strings"

	"github.com/quorate/quorate/sync/state"
)

// maxFormBytes limits the body of a POST request.
const maxFormBytes = 8 << 10

var errNoReason = errors.New("enter a reason, so that others know why the cluster is paused")

// operatorAction returns the handler for a button on a cluster's page. The handler checks that the user is an operator, calls
// act, and redirects to that page. It responds with 404 if available is false or the cluster is unknown. A command asks for
// plain text, and gets 204 in place of the redirect, which it could not tell from that of a proxy's sign-in.
func (c Config) operatorAction(urls links, available bool, act func(r *http.Request, cluster string) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		cluster := r.PathValue("cluster")
		if !requestUser(r).Operator {
			http.Error(w, "Only operators may do this, and you are a viewer.", http.StatusForbidden)
			return
		}
		if _, known := c.Board.clusterPage(cluster, nil); !known || !available {
			http.Error(w, "The service has no such cluster, or only plans.", http.StatusNotFound)
			return
		}

		err := act(r, cluster)
		isCommand := r.Header.Get("Accept") == "text/plain"
		switch {
		case isCommand && err == nil:
			w.WriteHeader(http.StatusNoContent)
		case isCommand:
			http.Error(w, err.Error(), http.StatusBadGateway)
		case errors.Is(err, errNoReason):
			urls.writeMessagePage(w, http.StatusBadRequest, cluster+" was not paused", err.Error())
		case err != nil:
			urls.writeMessagePage(w, http.StatusBadGateway, "The state store did not confirm the change", err.Error())
		default:
			http.Redirect(w, r, urls.Link("clusters", cluster), http.StatusSeeOther)
		}
	}
}

func (c Config) handleCheck(r *http.Request, cluster string) error {
	c.Check(cluster, requestUser(r).Name)
	return nil
}

func (c Config) handlePause(r *http.Request, cluster string) error {
	request := newStateRequest(r)
	request.Reason = strings.TrimSpace(r.PostFormValue("reason"))
	if request.Reason == "" {
		return errNoReason
	}
	return c.Pause(r.Context(), cluster, request)
}

func (c Config) handleResume(r *http.Request, cluster string) error {
	return c.Resume(r.Context(), cluster, newStateRequest(r))
}

func newStateRequest(r *http.Request) state.Request {
	return state.Request{By: cmp.Or(requestUser(r).Name, "a local user of the UI"), Source: "ui"}
}
