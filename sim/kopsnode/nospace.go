package kopsnode

import (
	"context"
	"net/http"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/quorate/quorate/sim/etcdmanager"
)

// errNoSpace is the error that a real API server returns when etcd is out of space.
var errNoSpace = &apierrors.StatusError{ErrStatus: metav1.Status{Status: metav1.StatusFailure, Code: http.StatusInternalServerError, Message: "etcdserver: mvcc: database space exceeded"}}

// rejectsWrites reports whether the main etcd behind the node's API server has the NOSPACE alarm.
func (n *node) rejectsWrites(ctx context.Context) bool {
	return slices.ContainsFunc(n.managers, func(m *etcdmanager.Manager) bool { return m.OutOfSpace(ctx, "main") })
}

// registerWhenWritable creates the Node of a kubelet that started while the API rejected writes. Its static pods run meanwhile.
func (n *node) registerWhenWritable(ctx context.Context) {
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		if servers := n.cluster.servingNodes(); len(servers) > 0 && !servers[0].rejectsWrites(ctx) {
			n.kubernetes.Register()
			return
		}
	}
}

// tryRegister creates the Node object, unless the API rejects writes.
func (n *node) tryRegister(ctx context.Context) (registered bool) {
	if servers := n.cluster.servingNodes(); len(servers) > 0 && servers[0].rejectsWrites(ctx) {
		return false
	}

	n.kubernetes.Register()
	return true
}
