package kubeclient

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/quorate/quorate/internal/kube"
)

// healthcheckPort is the port of kops's kube-apiserver-healthcheck sidecar, which needs no client certificate.
const healthcheckPort = "3990"

// healthcheckUser is the user as which the sidecar calls its API server. The server denies this user for the first seconds,
// until it has loaded the RBAC roles. That denial does not mean that Quorate lacks a permission.
const healthcheckUser = "kube-apiserver-healthcheck"

// Readiness checks the API server of a node, through the pod proxy of any reachable API server. If the proxy cannot reach the
// node, the node's server counts as not ready, because both are in the same network.
func (c Cluster) Readiness(ctx context.Context, node string) kube.Readiness {
	pods := c.api.CoreV1().Pods(metav1.NamespaceSystem)
	body, err := pods.ProxyGet("", "kube-apiserver-"+node, healthcheckPort, "readyz", nil).DoRaw(ctx)

	switch {
	case err == nil:
		return kube.Readiness{Known: true, Ready: true}
	case apierrors.IsForbidden(err) && strings.Contains(err.Error()+string(body), healthcheckUser):
		return kube.Readiness{Known: true, Reason: "its API server is starting, and cannot authorize requests yet"}
	case apierrors.IsForbidden(err):
		return kube.Readiness{Reason: "Kubernetes denies the health check of its API server: in kube-system Quorate needs get on pods/proxy"}
	case isServerError(err):
		why := cmp.Or(failedChecks(string(body)), err.Error())
		return kube.Readiness{Known: true, Reason: "its API server is not ready: " + why}
	default:
		return kube.Readiness{Reason: "its API server could not be checked: " + err.Error()}
	}
}

// isServerError reports whether the API has answered with a status code of 500 or above.
func isServerError(err error) bool {
	var status apierrors.APIStatus
	return errors.As(err, &status) && status.Status().Code >= http.StatusInternalServerError
}

// failedChecks returns the names of the checks that a /readyz response marks with "[-]", separated by commas.
func failedChecks(body string) string {
	var names []string
	for line := range strings.Lines(body) {
		if check, failed := strings.CutPrefix(line, "[-]"); failed {
			name, _, _ := strings.Cut(check, " ")
			names = append(names, name)
		}
	}
	return strings.Join(names, ", ")
}
