// Package access opens the clients for a cluster's AWS account, state store, etcd and Kubernetes API.
//
// Start with [New]. A [Provider] opens and caches the clients. It builds the read-only [planning.Planner]
// that all commands share, and the [apply.Applier], whose clients work only while the cluster's lease is held.
package access

import (
	"context"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/channel"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/keysample"
	"github.com/quorate/quorate/internal/kubeclient"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
	"github.com/quorate/quorate/sync/reconcile/planning"
)

// Dialer opens connections to instances by their private addresses.
type Dialer = func(ctx context.Context, network, address string) (net.Conn, error)

// Config holds the credentials and routes that an operator gives on the command line.
type Config struct {
	// Role is the ARN of the IAM role to assume; empty for KOPS_AWS_ROLE_ARN or else the default credential chain.
	// Roles overrides it by cluster name.
	Role  string
	Roles map[string]string
	// ExternalID is sent when a role is assumed; empty for none. ExternalIDs overrides it by cluster name.
	ExternalID  string
	ExternalIDs map[string]string

	// Proxy is the URL of an HTTP or SOCKS5 proxy in front of the clusters; empty for none. Proxies overrides it by cluster name.
	Proxy   string
	Proxies map[string]string
	// Kubeconfig is a file with a context for each cluster, or a directory with a file for each.
	Kubeconfig string
	// UseKeys allows signing client certificates with the CA keys in the state store. If the role may not read the keys, that is
	// an error only with RequireKeys.
	UseKeys, RequireKeys bool

	// ReadOnly makes every client reject mutating calls.
	ReadOnly bool
	// RateLimit is the share of AWS's documented request rates that may be used, such as 0.5; zero for no limit.
	RateLimit float64
	// OnResponse, if set, is called after every AWS request, from many goroutines.
	OnResponse func(awsapi.RequestOutcome)

	// Environment replaces external systems in the demo and in tests. The zero value uses the real ones.
	Environment Environment
}

// Environment lets the demo and tests replace external systems. It cannot disable a safety check.
type Environment struct {
	// HTTP replaces the HTTP client for AWS. MaxBackoff replaces the longest delay before the SDK retries a call.
	HTTP       *http.Client
	MaxBackoff time.Duration
	// Now replaces AWS's clock.
	Now func() time.Time

	// Dial replaces the network between Quorate and the instances.
	Dial Dialer
	// ProbeInterval and ProbeTimeout scale the probes of etcd members to a faster clock.
	ProbeInterval, ProbeTimeout time.Duration
	// Etcd replaces the etcd members.
	Etcd Etcd
	// Kubernetes replaces the Kubernetes API of the named cluster. Returning nil simulates having no access to the API. Changes need
	// the lease, as with a real API. No port is forwarded through it.
	Kubernetes func(cluster string) *kubeclient.Cluster

	// Channel replaces the download of kops channels.
	Channel channel.Fetch
	// Renderer replaces the renderer that runs the installed kops. Kops goes further and also replaces kops's files in the state
	// store, for simulated instances that do not boot from them.
	Renderer bootfiles.Renderer
	Kops     Kops
	// Schema checks manifest fields when Renderer or Kops is set. If it is nil, fields are not checked in that case.
	Schema desired.SchemaFunc
}

// Etcd is the client of a cluster's etcd members. [etcdclient.Prober] implements it.
type Etcd interface {
	apply.Etcd
	FinishRestore(ctx context.Context, main etcdstatus.Cluster, sample keysample.Sample) (etcdstatus.Restored, error)
}

// Kops renders a cluster's manifests, and generates and rotates the keys that its instances read when they boot. [bootfiles.TopologyBuilder]
// implements it.
type Kops interface {
	planning.Kops
	Keys(cluster desired.Cluster) func(ctx context.Context, paths []string) (map[string]string, error)
	Rotate(ctx context.Context, cluster desired.Cluster, rotation rendering.Rotation) (map[string]string, error)
}

// A Provider assembles the planner and the applier of a cluster from its clients and kops. It is safe for concurrent use.
type Provider struct {
	*Accounts
	connector *connector
	channels  *channel.Watcher

	// foundKops has the clusters for which [Provider.CheckKops] has succeeded.
	foundKops sync.Map

	// kopsMu guards renderer and registries, which are nil until kops is first needed.
	kopsMu     sync.Mutex
	renderer   *rendering.Renderer
	registries rendering.Registries
}

// New creates a Provider. It makes no network call.
func New(cfg Config) *Provider {
	if cfg.Environment.Now == nil {
		cfg.Environment.Now = awsapi.Now
	}

	accounts := newAccounts(cfg)
	p := &Provider{Accounts: accounts, connector: &connector{cfg: cfg, accounts: accounts}}
	p.channels = channel.NewWatcher(p.Channels())
	return p
}

// Derive creates a Provider with different roles or permissions that shares p's connections, proxies and rate limits.
func (p *Provider) Derive(cfg Config) *Provider {
	cfg.Proxy = p.cfg.Proxy
	cfg.Proxies = p.cfg.Proxies
	derived := New(cfg)
	derived.pool = p.pool
	return derived
}
