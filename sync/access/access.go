// Package access opens the clients for a cluster's AWS account, state store, etcd and Kubernetes API.
//
// Start with [New]. A [Provider] opens and caches the clients. It builds the read-only [planning.Planner]
// that all commands share, and the [apply.Applier], whose clients work only while the cluster's lease is held.
package access

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/history"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/channel"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
	"github.com/quorate/quorate/sync/reconcile/drift"
	"github.com/quorate/quorate/sync/reconcile/lease"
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
	Etcd apply.Etcd
	// Kubernetes replaces the Kubernetes API. Returning nil simulates having no access to the API.
	Kubernetes func() apply.Kubernetes

	// Channel replaces the download of kops channels.
	Channel channel.Fetch
	// Renderer replaces the renderer that runs the installed kops. Kops goes further and also replaces kops's files in the state
	// store, for simulated instances that do not boot from them.
	Renderer bootfiles.Renderer
	Kops     planning.Kops
	// Schema checks manifest fields when Renderer or Kops is set. If it is nil, fields are not checked in that case.
	Schema desired.SchemaFunc
}

// A Provider assembles the planner and the applier of a cluster from its clients and kops. It is safe for concurrent use.
type Provider struct {
	*Accounts
	connector *connector

	// kopsMu guards renderer and registries, which are nil until kops is first needed.
	kopsMu     sync.Mutex
	renderer   *rendering.Renderer
	registries rendering.Registries
}

// Accounts opens and caches the AWS clients and the state stores of clusters. It is safe for concurrent use.
type Accounts struct {
	cfg   Config
	calls *awsapi.Calls
	pool  *awsapi.Pool
	cache sync.Map // values read from state stores and STS; see readThroughCache
	// immutable caches data that never changes in AWS. Access it through cacheOf.
	immutable *durable.Cache

	mu       sync.Mutex
	accounts map[Account]*accountClients
	clusters map[string]*clients
}

// A connector finds the credentials and the route to a cluster's etcd members and Kubernetes API.
type connector struct {
	cfg      Config
	accounts *Accounts
	// transports maps a cluster name to the HTTP transport that was last used for its Kubernetes API.
	transports sync.Map
}

// New creates a Provider. It makes no network call.
func New(cfg Config) *Provider {
	if cfg.Environment.Now == nil {
		cfg.Environment.Now = awsapi.Now
	}

	accounts := &Accounts{
		cfg:       cfg,
		immutable: newAWSCache(cfg.Environment),
		calls:     &awsapi.Calls{},
		pool:      awsapi.NewPool(cfg.RateLimit),
		accounts:  map[Account]*accountClients{},
		clusters:  map[string]*clients{},
	}
	return &Provider{Accounts: accounts, connector: &connector{cfg: cfg, accounts: accounts}}
}

// Derive creates a Provider with different roles or permissions that shares p's connections, proxies and rate limits.
func (p *Provider) Derive(cfg Config) *Provider {
	cfg.Proxy = p.cfg.Proxy
	cfg.Proxies = p.cfg.Proxies
	derived := New(cfg)
	derived.pool = p.pool
	return derived
}

// Now returns the current time according to AWS's clock.
func (a *Accounts) Now() time.Time { return a.cfg.Environment.Now() }

// AWSRequestCount returns the number of AWS requests sent so far, including retries.
func (a *Accounts) AWSRequestCount() int { return a.calls.Total() }

// TrimClients drops all cached clients once there are clients for limit or more clusters. It bounds memory, because pull requests can
// name any number of clusters.
func (a *Accounts) TrimClients(limit int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.clusters) >= limit {
		clear(a.clusters)
		clear(a.accounts)
		a.cache.Clear()
	}
}

// An Account is a combination of region and IAM role. Clusters with the same Account share their clients and their listing of load
// balancers.
type Account struct {
	Region string
	// Role and ExternalID are empty for the default credentials.
	Role, ExternalID string
}

// AccountOf returns the region and role that are used for a cluster. It needs only the cluster's Name and Region.
func (a *Accounts) AccountOf(cluster desired.Cluster) Account {
	return Account{
		Region:     cluster.Region,
		Role:       cmp.Or(a.cfg.Roles[cluster.Name], a.cfg.Role),
		ExternalID: cmp.Or(a.cfg.ExternalIDs[cluster.Name], a.cfg.ExternalID),
	}
}

// awsOptions returns the options for read-only AWS clients that use the cluster's role in the given region.
func (a *Accounts) awsOptions(cluster, region string) awsapi.Options {
	account := a.AccountOf(desired.Cluster{Name: cluster, Region: region})
	options := awsapi.Options{
		Region:      region,
		RoleARN:     account.Role,
		ExternalID:  account.ExternalID,
		SessionName: sessionName(""),
		Pool:        a.pool,
		Calls:       a.calls,
		OnResponse:  a.cfg.OnResponse,
		HTTP:        a.cfg.Environment.HTTP,
		MaxBackoff:  a.cfg.Environment.MaxBackoff,
	}

	// kops assumes this role for the cluster's resources, but not for the state store, which is often in the caller's account.
	if options.RoleARN == "" {
		options.RoleARN = os.Getenv("KOPS_AWS_ROLE_ARN")
		options.S3WithoutRole = true
	}
	return options
}

// accountClients are shared by the clusters of an [Account].
type accountClients struct {
	reader    awsapi.Clients
	balancers *actual.Balancers
	// stores reads kops state stores. notes can also write Quorate's own objects in those buckets.
	stores, notes *kopsstore.Buckets
}

// clients holds the AWS clients and the current lease of one cluster.
type clients struct {
	*accountClients
	// lease is the lock on the cluster that the running reconcile holds. It is nil before the first reconcile.
	lease atomic.Pointer[lease.Lease]
}

// requireLease rejects a mutating call unless the cluster's lease is held.
func (c *clients) requireLease(ctx context.Context, operation string) error {
	held := c.lease.Load()
	if held == nil {
		return fmt.Errorf("%s was not sent: the lease is not held", operation)
	}
	return held.Guard(ctx, operation)
}

// leaseDeadline returns the time by which mutating calls must have finished. It is zero if there is no lease.
func (c *clients) leaseDeadline() time.Time {
	if held := c.lease.Load(); held != nil {
		return held.Deadline()
	}
	return time.Time{}
}

// clusterClients returns the cached clients of a cluster, and creates them on first use.
func (a *Accounts) clusterClients(ctx context.Context, cluster desired.Cluster) (*clients, error) {
	shared, err := a.accountClients(ctx, cluster)
	if err != nil {
		return nil, err
	}

	a.mu.Lock()
	defer a.mu.Unlock()

	key := cluster.Region + "/" + cluster.Name
	if a.clusters[key] == nil {
		a.clusters[key] = &clients{accountClients: shared}
	}
	return a.clusters[key], nil
}

// accountClients returns the cached clients of the cluster's [Account], and creates them on first use.
func (a *Accounts) accountClients(ctx context.Context, cluster desired.Cluster) (*accountClients, error) {
	a.mu.Lock()
	defer a.mu.Unlock()

	key := a.AccountOf(cluster)
	if cached := a.accounts[key]; cached != nil {
		return cached, nil
	}

	reader, err := awsapi.Load(ctx, a.awsOptions(cluster.Name, cluster.Region))
	if err != nil {
		return nil, err
	}

	// The clients outlive the cluster's manifests, and must not keep them in memory.
	location := desired.Cluster{Name: cluster.Name, Region: cluster.Region}
	a.accounts[key] = &accountClients{
		reader:    reader,
		balancers: actual.NewBalancers(),
		stores:    a.Buckets(location),
		notes:     a.WritableBuckets(location),
	}
	return a.accounts[key], nil
}

// newWriteClients returns AWS clients that can change the cluster while its lease is held. An assumed role gets a new session for
// each commit.
func (a *Accounts) newWriteClients(ctx context.Context, c *clients, cluster desired.Cluster, commit string) (awsapi.Clients, error) {
	options := a.awsOptions(cluster.Name, cluster.Region)
	options.SessionName = sessionName(commit)
	if !a.cfg.ReadOnly {
		options.Guard = c.requireLease
		options.LeaseDeadline = c.leaseDeadline
	}
	return awsapi.Load(ctx, options)
}

// sessionName returns the STS session name. It includes the commit, so that a CloudTrail event can be traced back to Git. STS
// allows 64 characters.
func sessionName(commit string) string {
	if commit == "" {
		return "quorate"
	}
	return fmt.Sprintf("quorate-%.40s", commit)
}

// Buckets opens state stores for reading, with the role of the cluster.
func (a *Accounts) Buckets(cluster desired.Cluster) *kopsstore.Buckets {
	return kopsstore.NewBuckets(cluster.Region, func(ctx context.Context, region string) (awsapi.Clients, error) {
		return awsapi.Load(ctx, a.awsOptions(cluster.Name, region))
	})
}

// WritableBuckets opens state stores for writing without a lease. The only mutating calls allowed are PutObject and DeleteObject.
func (a *Accounts) WritableBuckets(cluster desired.Cluster) *kopsstore.Buckets {
	return kopsstore.NewBuckets(cluster.Region, func(ctx context.Context, region string) (awsapi.Clients, error) {
		options := a.awsOptions(cluster.Name, region)
		options.MaxAttempts = 3
		options.MaxBackoff = min(cmp.Or(options.MaxBackoff, time.Second), time.Second)
		if !a.cfg.ReadOnly {
			options.Guard = allowObjectWrites
		}
		return awsapi.Load(ctx, options)
	})
}

func allowObjectWrites(_ context.Context, operation string) error {
	if operation != "PutObject" && operation != "DeleteObject" {
		return fmt.Errorf("%s was not sent: these clients only write S3 objects", operation)
	}
	return nil
}

// Notes opens the .quorate folder beside the cluster's folder in its state store.
func (a *Accounts) Notes(ctx context.Context, cluster desired.Cluster) (kopsstore.Notes, error) {
	opened, err := a.clusterClients(ctx, cluster)
	if err != nil {
		return nil, err
	}
	return opened.notes.Notes(ctx, cluster.ConfigBase)
}

// Events returns a function that queries CloudTrail for who changed a resource of the cluster.
func (a *Accounts) Events(ctx context.Context, cluster desired.Cluster) (drift.Events, error) {
	opened, err := a.clusterClients(ctx, cluster)
	if err != nil {
		return nil, err
	}

	past := history.FromClients(opened.reader)
	return func(ctx context.Context, id string, since time.Time) ([]drift.Event, error) {
		changes, err := past.Changes(ctx, id, since)
		if err != nil {
			return nil, err
		}

		var events []drift.Event
		for _, change := range changes {
			events = append(events, drift.Event(change))
		}
		return events, nil
	}, nil
}
