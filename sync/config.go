package sync

import (
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/prices"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/schedule"
	"github.com/quorate/quorate/sync/view/notify"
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
