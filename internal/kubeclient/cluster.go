package kubeclient

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http/httptrace"
	"strings"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes"
)

// Cluster is the Kubernetes API of one cluster.
type Cluster struct {
	api kubernetes.Interface
	now func() time.Time

	// guard and until are set by [Cluster.WithGuard]. A nil guard allows everything.
	guard func(ctx context.Context, operation string) error
	until func() time.Time

	// pageTimeout bounds each request that reads nodes. timedOut is when such a request last timed out.
	pageTimeout time.Duration
	timedOut    *atomic.Pointer[time.Time]
}

// New returns a Cluster without calling the API server. If now is nil, it uses [time.Now].
func New(api kubernetes.Interface, now func() time.Time) Cluster {
	if now == nil {
		now = time.Now
	}
	return Cluster{api: api, now: now, pageTimeout: nodePageTimeout, timedOut: new(atomic.Pointer[time.Time])}
}

// WithGuard returns a copy of c that calls guard before each request that changes a node or removes a pod. If guard returns an
// error, the request is not sent. The request is canceled at the time that until returns. guard must not call the API server,
// because it also runs while a request is being written.
func (c Cluster) WithGuard(guard func(ctx context.Context, operation string) error, until func() time.Time) Cluster {
	c.guard = guard
	c.until = until
	return c
}

// sendGuarded sends one mutating request if the guard allows it. It checks the guard again just before the body is written to
// the socket, because client-go retries by itself, and a suspended process resumes before its timers fire.
func (c Cluster) sendGuarded(ctx context.Context, operation string, send func(context.Context) error) error {
	if c.guard == nil {
		return send(ctx)
	}
	if err := c.guard(ctx, operation); err != nil {
		return err
	}

	ctx, cancel := context.WithDeadline(ctx, c.until())
	defer cancel()

	var conn atomic.Pointer[net.Conn]
	trace := &httptrace.ClientTrace{
		GotConn: func(got httptrace.GotConnInfo) { conn.Store(&got.Conn) },
		WroteHeaders: func() {
			open := conn.Load()
			if open == nil {
				return
			}

			// A trace cannot fail a request. Closing the connection keeps the body from being sent.
			if err := c.guard(ctx, operation); err != nil {
				_ = (*open).Close()
			}
		},
	}
	return send(httptrace.WithClientTrace(ctx, trace))
}

const (
	// listPageSize is the number of objects per page of a list request. It is kubectl's default.
	listPageSize = 500
	// requestTimeout is the default of the API server's --request-timeout. It applies to each page, so a list takes as long as its
	// pages keep arriving.
	requestTimeout = time.Minute
)

// A listPage is a list of the API, such as a *corev1.PodList.
type listPage interface {
	runtime.Object
	GetContinue() string
}

// listEach calls visit with each object that a field selector matches, and holds only one page in memory. An empty selector matches all.
func listEach[L listPage, T runtime.Object](
	ctx context.Context,
	list func(context.Context, metav1.ListOptions) (L, error),
	fieldSelector string,
	visit func(T),
) error {
	options := metav1.ListOptions{Limit: listPageSize, FieldSelector: fieldSelector}
	for {
		limited, cancel := context.WithTimeout(ctx, requestTimeout)
		page, err := list(limited, options)
		cancel()
		if err != nil {
			return err
		}

		objects, err := meta.ExtractList(page)
		if err != nil {
			return fmt.Errorf("read a page: %w", err)
		}
		for _, object := range objects {
			visit(object.(T))
		}

		options.Continue = page.GetContinue()
		if options.Continue == "" {
			return nil
		}
	}
}

// ServerVersion returns the version of the API server, such as "v1.36.3".
func (c Cluster) ServerVersion() (string, error) {
	version, err := c.api.Discovery().ServerVersion()
	if err != nil {
		return "", fmt.Errorf("get the version of the API server: %w", err)
	}
	return version.GitVersion, nil
}

// addonPrefix is the prefix of the annotations in which kops's channels tool records each addon that it has applied.
const addonPrefix = "addons.k8s.io/"

// InstalledAddons returns the manifest hash of each addon that kops has applied in kube-system, by the addon's name. None
// was updated after updatedAt, by the API server's clock.
func (c Cluster) InstalledAddons(ctx context.Context) (hashes map[string]string, updatedAt time.Time, _ error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	namespace, err := c.api.CoreV1().Namespaces().Get(ctx, metav1.NamespaceSystem, metav1.GetOptions{})
	if err != nil {
		return nil, time.Time{}, fmt.Errorf("get namespace %s: %w", metav1.NamespaceSystem, err)
	}

	// kops annotates the namespace after it has applied an addon.
	for _, write := range namespace.ManagedFields {
		if write.Time != nil && write.Time.After(updatedAt) {
			updatedAt = write.Time.Time
		}
	}

	hashes = map[string]string{}
	for key, value := range namespace.Annotations {
		name, isAddon := strings.CutPrefix(key, addonPrefix)
		if !isAddon {
			continue
		}

		var installed struct {
			ManifestHash string `json:"manifestHash"`
		}
		if err := json.Unmarshal([]byte(value), &installed); err != nil {
			continue // kops did not write this annotation
		}
		hashes[name] = installed.ManifestHash
	}
	return hashes, updatedAt, nil
}
