package sync

import (
	"cmp"
	"log/slog"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/prices"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/fleet/schedule"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/report/notify"
	"github.com/quorate/quorate/sync/report/web"
)

// defaultParallel is the default of [Config.Parallel].
const defaultParallel = 4

// Config holds everything that an operator can set. Safeguards cannot be configured: [New] always enables all of them.
type Config struct {
	Repository RepositoryConfig
	Schedule   schedule.Config
	// Shard names this service among several that manage different folders of a repository; empty if there are no others.
	Shard string
	// StateDir is the local directory for Git mirrors and caches. Empty means the folder quorate in the user's cache directory.
	StateDir string
	// StateStore, if set, is the URL of a state store of the clusters. A service that starts with an empty StateDir while
	// Git is down finds its state there.
	StateStore string

	// Parallel is how many clusters are reconciled at once; zero means 4.
	Parallel int
	// HealthInterval is the time between two probes of a cluster's health; zero means 30 s.
	HealthInterval time.Duration
	// PlanOnly makes the service only post what it would do. All its AWS clients are read-only.
	PlanOnly bool

	// Access configures the connections to AWS and to the clusters.
	Access       access.Config
	PullRequests PullRequestConfig
	Web          WebConfig
	// WebhookAddress is where webhooks are received, such as ":8080"; empty for none.
	WebhookAddress string

	// NotifyFile is the file that lists the receivers of notifications. If it is empty, they are read from $QUORATE_NOTIFY.
	NotifyFile string
	// Receivers get notifications in addition to those from NotifyFile or the environment.
	Receivers []notify.Receiver

	// Prices are used to estimate costs in plans.
	Prices prices.Table
	// Version is shown in metrics and written into the audit log.
	Version string
	// Log is required.
	Log       *slog.Logger
	Listeners Listeners
}

// RepositoryConfig names the repository, ref and folder that the service watches, and the credentials for them.
type RepositoryConfig struct {
	// Git has the URL and the branch, tag or commit. Its Dir is ignored: the mirrors are in [Config.StateDir].
	Git gitrepo.Config
	// TokenFile contains the token for fetches and pushes. If it is empty, the credential of Host is used.
	TokenFile string
	// Path is the folder that holds the clusters; empty for the whole repository.
	Path string
	Host host.Config
	// WebhookSecretFile contains the secret that webhooks are signed with. [Config.WebhookAddress] requires it.
	WebhookSecretFile string
	// TrustedKeysFile lists the public keys of which one must have signed the head. If it is empty, signatures are not required.
	TrustedKeysFile string
}

// branch returns the branch into which pull requests are merged.
func (c RepositoryConfig) branch() string { return cmp.Or(c.Git.Branch, "main") }

// PullRequestConfig configures the plans of pull requests.
type PullRequestConfig struct {
	// PlanForks plans pull requests from forks without waiting for a /quorate plan comment.
	PlanForks bool
	// WithoutSandbox plans the other pull requests even if kops cannot be confined.
	WithoutSandbox bool
	// Role and Roles replace those of [Config.Access] for these plans.
	Role  string
	Roles map[string]string
	// MaxAge is the age at which a plan is recomputed even though no change is known. Zero means never.
	MaxAge time.Duration
	// MaxClusters is how many clusters one pull request may touch.
	MaxClusters int
}

// WebConfig configures the server for the UI, the health probes and the metrics.
type WebConfig struct {
	// Address is where to listen, such as ":8081". Empty disables the server.
	Address string
	// PublicURL, if set, makes statuses and notifications link to the UI.
	PublicURL *url.URL
	// HostNames are the host names that browsers may use in addition to that of PublicURL.
	HostNames []string
	// SignIn configures authentication. If it is nil, only the local host may see the UI.
	SignIn *web.SignIn
	// LocalOperators lets the users of the local host pause and resume without sign-in.
	LocalOperators bool
}

// Listeners are callbacks that observe the service. They are called from many goroutines. Each is optional, and none can affect
// the service.
type Listeners struct {
	OnPlan   func(planning.Planned)
	OnStep   func(cluster string, o apply.Outcome)
	OnResult func(schedule.Reason, desired.Cluster, reconcile.Result)
	OnStatus func(commitstatus.Status)
	// OnPoll is called after each poll, with the commit that the service is applying and the error from Git, if any.
	OnPoll func(commit string, err error)
	// OnListen is called with the URL of the web UI, and OnListenWebhooks with the URL for webhooks.
	OnListen, OnListenWebhooks func(url string)
}

func (l Listeners) withDefaults() Listeners {
	if l.OnPlan == nil {
		l.OnPlan = func(planning.Planned) {}
	}
	if l.OnStep == nil {
		l.OnStep = func(string, apply.Outcome) {}
	}
	if l.OnResult == nil {
		l.OnResult = func(schedule.Reason, desired.Cluster, reconcile.Result) {}
	}
	if l.OnStatus == nil {
		l.OnStatus = func(commitstatus.Status) {}
	}
	if l.OnPoll == nil {
		l.OnPoll = func(string, error) {}
	}
	if l.OnListenWebhooks == nil {
		l.OnListenWebhooks = func(string) {}
	}
	if l.OnListen == nil {
		l.OnListen = func(string) {}
	}
	return l
}

// defaultStateDir returns the folder quorate in the user's cache directory, or "" if the user has none. Only [Service.Run] needs
// one, so that is no error here.
func defaultStateDir() string {
	cache, err := os.UserCacheDir()
	if err != nil {
		return ""
	}
	return filepath.Join(cache, "quorate")
}

// normalizePath returns the canonical form of a folder in a repository, which is "" for the root. Replicas must agree on it,
// because it is part of the name of the leader's lease.
func normalizePath(folder string) string { return strings.TrimPrefix(path.Clean("/"+folder), "/") }
