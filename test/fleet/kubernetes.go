package fleet

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/quorate/quorate/sim/kopsnode"
	"github.com/quorate/quorate/sim/kubesim"
)

// routeKubernetes returns the handler of all API servers.
func (s *servers) routeKubernetes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/api/v1/namespaces/kube-system/pods/{name}/portforward", s.forwardPorts)
	mux.HandleFunc("/", s.serveKubernetes)
	return mux
}

// serveKubernetes fails the test for a request that the fake does not implement, so that no benchmark measures an error path.
func (s *servers) serveKubernetes(w http.ResponseWriter, r *http.Request) {
	if !kubesim.Implements(r) {
		s.t.Errorf("the fleet's API servers do not implement %s %s", r.Method, r.URL)
	}

	c := clusterOf(r)
	if c.currentFaults().leader() == "" {
		kubesim.WriteError(w, apierrors.NewInternalError(errors.New("etcdserver: no leader")))
		return
	}

	if r.URL.Path == "/api/v1/nodes" {
		c.completeTerminationHooks()
	}
	c.kubernetes.Handler().ServeHTTP(w, r)
}

// completeTerminationHooks acts as the node termination handler, which lets a drained instance terminate.
func (c *cluster) completeTerminationHooks() {
	for _, n := range c.listNodes() {
		if !c.kubernetes.IsDrained(n.host.InstanceID) {
			continue
		}

		group := n.host.Tags["aws:autoscaling:groupName"]
		instanceGroup, _, _ := strings.Cut(group, ".")
		_ = n.host.Complete(group, instanceGroup+"-NTHLifecycleHook", n.host.InstanceID) // fails until the instance is waiting on the hook
	}
}

func clusterOf(r *http.Request) *cluster {
	return r.Context().Value(http.LocalAddrContextKey).(endpoint).cluster
}

func (s *servers) forwardPorts(w http.ResponseWriter, r *http.Request) {
	for _, n := range clusterOf(r).listNodes() {
		if !strings.HasSuffix(r.PathValue("name"), n.host.InstanceID) {
			continue
		}
		_ = kopsnode.ForwardPorts(s.t.Context(), w, r, func(client io.ReadWriter, port uint16) error { //nolint:contextcheck // streams end with the test, and the client gets the error
			member, err := s.connectEtcd(&n, fmt.Sprint(port))
			if err != nil {
				return err
			}
			defer member.Close()
			go func() {
				defer member.Close()
				_, _ = io.Copy(member, client)
			}()
			_, _ = io.Copy(client, member)
			return nil
		})
		return
	}
	http.NotFound(w, r)
}
