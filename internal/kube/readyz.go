package kube

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Readiness is what the API server of one node says of itself. It uses the members of etcd on its own instance,
// so it is ready only if they serve, main and events, and have a majority.
type Readiness struct {
	// Known is false if no API server could tell.
	Known, Ready bool
	// Reason says why it is not ready, or not known.
	Reason string
}

// healthcheckPort is where kops has every API server's health asked for without a certificate.
const healthcheckPort = "3990"

// healthcheckUser asks the API server behind that port. It is refused for the first seconds, until the server has read
// the roles of the cluster: such an answer is not about us.
const healthcheckUser = "kube-apiserver-healthcheck"

// Readiness asks the API server of a node through any API server that answers. If that one cannot reach it, it counts
// as not ready: the two are in the same network.
func (c Cluster) Readiness(ctx context.Context, node string) Readiness {
	said, err := c.api.CoreV1().Pods(metav1.NamespaceSystem).ProxyGet("", "kube-apiserver-"+node, healthcheckPort, "readyz", nil).DoRaw(ctx)
	var status apierrors.APIStatus
	switch {
	case err == nil:
		return Readiness{Known: true, Ready: true}
	case apierrors.IsForbidden(err) && strings.Contains(err.Error()+string(said), healthcheckUser):
		return Readiness{Known: true, Reason: "its API server is starting, and cannot authorize requests yet"}
	case apierrors.IsForbidden(err):
		return Readiness{Reason: "Kubernetes denies the health check of its API server: in kube-system Quorate needs get on pods/proxy"}
	case errors.As(err, &status) && status.Status().Code >= http.StatusInternalServerError:
		return Readiness{Known: true, Reason: "its API server is not ready: " + cmp.Or(failed(string(said)), err.Error())}
	}
	return Readiness{Reason: "its API server could not be checked: " + err.Error()}
}

// failed are the checks that an API server marks with a minus.
func failed(said string) string {
	var names []string
	for line := range strings.Lines(said) {
		if check, is := strings.CutPrefix(line, "[-]"); is {
			name, _, _ := strings.Cut(check, " ")
			names = append(names, name)
		}
	}
	return strings.Join(names, ", ")
}
