package kube

import apierrors "k8s.io/apimachinery/pkg/api/errors"

// Readiness is the result of /readyz on one node's API server. An API server uses the etcd members on its own instance, so it
// is ready only if both of them, main and events, serve requests and have quorum.
type Readiness struct {
	// Known is false if the check could not be made.
	Known, Ready bool
	// Reason says why the API server is not ready, or why its readiness is unknown.
	Reason string
}

// IsAccessDenied reports whether an API server has answered, and has rejected the credentials or the request.
func IsAccessDenied(err error) bool {
	return apierrors.IsUnauthorized(err) || apierrors.IsForbidden(err)
}
