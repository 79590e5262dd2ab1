package access

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/internal/kopsstore"
)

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
	clusters map[clusterKey]*clients
}

// A clusterKey identifies a cluster. It includes the region, because a commit can name another region for the same cluster.
type clusterKey struct{ region, name string }

func newAccounts(cfg Config) *Accounts {
	return &Accounts{
		cfg:       cfg,
		immutable: newAWSCache(cfg.Environment),
		calls:     &awsapi.Calls{},
		pool:      awsapi.NewPool(cfg.RateLimit),
		accounts:  map[Account]*accountClients{},
		clusters:  map[clusterKey]*clients{},
	}
}

// Now returns the current time according to AWS's clock.
func (a *Accounts) Now() time.Time { return a.cfg.Environment.Now() }

// AWSRequestCount returns the number of AWS requests sent so far, including retries.
func (a *Accounts) AWSRequestCount() int { return a.calls.Total() }

// TrimClients drops all cached clients once there are clients for limit or more clusters. It bounds memory, because pull requests can
// name any number of clusters.
//
// It also drops the entries that hold a lease. An applier that exists keeps its entry and its lease, but no longer sees a lease
// that is acquired later. So call it only on read-only Accounts.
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

// isAccountAssumed reports whether some clusters are mapped to roles, and the named one is not. An empty role maps a cluster to the
// default credentials.
func (a *Accounts) isAccountAssumed(cluster string) bool {
	_, isMapped := a.cfg.Roles[cluster]
	return len(a.cfg.Roles) > 0 && !isMapped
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
	balancers *discovery.Balancers
	// stores reads kops state stores. notes can also write Quorate's own objects in those buckets.
	stores, notes *kopsstore.Buckets
}

// clusterClients returns the cached clients of a cluster, and creates them on first use.
func (a *Accounts) clusterClients(ctx context.Context, cluster desired.Cluster) (*clients, error) {
	shared, err := a.openAccount(ctx, cluster)
	if err != nil {
		return nil, err
	}

	a.mu.Lock()
	defer a.mu.Unlock()

	key := clusterKey{region: cluster.Region, name: cluster.Name}
	if a.clusters[key] == nil {
		a.clusters[key] = &clients{accountClients: shared}
	}
	return a.clusters[key], nil
}

// openAccount returns the cached clients of the cluster's [Account], and creates them on first use.
func (a *Accounts) openAccount(ctx context.Context, cluster desired.Cluster) (*accountClients, error) {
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
		balancers: discovery.NewBalancers(),
		stores:    a.Buckets(location),
		notes:     a.WritableBuckets(location),
	}
	return a.accounts[key], nil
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

// The clients of [Accounts.WritableBuckets] retry only briefly, because they renew leases, which expire in the meantime.
const (
	writableBucketAttempts = 3
	writableBucketBackoff  = time.Second
)

// WritableBuckets opens state stores for writing without a lease. The only mutating calls allowed are PutObject and DeleteObject.
func (a *Accounts) WritableBuckets(cluster desired.Cluster) *kopsstore.Buckets {
	return kopsstore.NewBuckets(cluster.Region, func(ctx context.Context, region string) (awsapi.Clients, error) {
		options := a.awsOptions(cluster.Name, region)
		options.MaxAttempts = writableBucketAttempts
		options.MaxBackoff = min(cmp.Or(options.MaxBackoff, writableBucketBackoff), writableBucketBackoff)
		if !a.cfg.ReadOnly { // without a guard, the clients refuse every write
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
