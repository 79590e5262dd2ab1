package standalone

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/quorate/quorate/sim/kopsnode"
)

// The simulator's control paths, in addition to [FaultsPath]. They are not part of any AWS API.
const (
	// agePath takes a POST with the parameters id (an instance ID) and by (a duration). It moves the instance's launch time
	// that far into the past, so that a user need not wait for a timeout.
	agePath = "/_age"
	// ChannelPath serves the kops channel that the region publishes. PUT replaces it.
	ChannelPath = "/_channel"
	// callsPath lists how often each AWS operation was called (GET), or resets the counts (DELETE).
	callsPath = "/_calls"
	// SavePath takes a POST, which writes the region into its folder. A region that starts in a copy of that folder continues
	// from there. Stop this one before copying, so that its volumes no longer change.
	SavePath = "/_save"
	// kubernetesPath, followed by a cluster's name, serves the cluster's Kubernetes API without authentication.
	kubernetesPath = "/_kubernetes/"
)

func (r *Running) serveAge(w http.ResponseWriter, req *http.Request) {
	by, err := time.ParseDuration(req.FormValue("by"))
	switch {
	case req.Method != http.MethodPost:
		http.Error(w, "age: use POST", http.StatusMethodNotAllowed)
	case err != nil:
		http.Error(w, "age: by: "+err.Error(), http.StatusBadRequest)
	case !r.Region.Backdate(req.FormValue("id"), by):
		http.Error(w, fmt.Sprintf("age: there is no instance %q", req.FormValue("id")), http.StatusNotFound)
	}
}

// serveCalls prints lines such as "ec2:CreateVpc write 1". A dry run counts as a write.
func (r *Running) serveCalls(w http.ResponseWriter, req *http.Request) {
	if req.Method == http.MethodDelete {
		r.Region.ResetCalls()
	}
	for _, c := range r.Region.Calls() {
		kind := "read"
		if c.Mutating {
			kind = "write"
		}
		fmt.Fprintf(w, "%s:%s %s %d\n", c.Service, c.Operation, kind, c.Count)
	}
}

func (r *Running) serveKubernetes(w http.ResponseWriter, req *http.Request) {
	cluster, _, _ := strings.Cut(strings.TrimPrefix(req.URL.Path, kubernetesPath), "/")
	http.StripPrefix(kubernetesPath+cluster, r.Nodes.API(cluster)).ServeHTTP(w, req)
}

// serveChannel accepts any text, so that a user can also try a broken channel.
func (r *Running) serveChannel(w http.ResponseWriter, req *http.Request) {
	if req.Method == http.MethodPut {
		text, err := io.ReadAll(req.Body)
		if err != nil {
			http.Error(w, "channel: "+err.Error(), http.StatusBadRequest)
			return
		}
		r.channel.Store(&text)
	} else if text := r.channel.Load(); text != nil {
		w.Write(*text)
	} else {
		fmt.Fprint(w, kopsnode.StableChannel)
	}
}

func (r *Running) serveSave(w http.ResponseWriter, req *http.Request) {
	if req.Method != http.MethodPost {
		http.Error(w, "save: use POST", http.StatusMethodNotAllowed)
		return
	}
	data, err := r.Region.Save()
	if err == nil {
		err = os.WriteFile(r.savedRegion, data, 0o600)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusConflict)
		return
	}
	fmt.Fprintln(w, "saved")
}

// restoreRegion loads what [SavePath] has written, if anything.
func (r *Running) restoreRegion() error {
	data, err := os.ReadFile(r.savedRegion)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return r.Region.Restore(data)
}
