// Package watchers notices, between reconciles, what is a reason for one: a change of a cluster's health (health.go), a pause or a
// resume (pauses.go), or a problem with its etcd backups (backups.go). Each watcher publishes what it sees, and queues the cluster.
package watchers

import (
	"log/slog"
	"time"

	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/fleet"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/report"
	"github.com/quorate/quorate/sync/report/metrics"
	"github.com/quorate/quorate/sync/report/web"
	"github.com/quorate/quorate/sync/state/leader"
)

// Watchers holds the dependencies of all watchers. Each exported method is one watcher, and runs until its context ends.
type Watchers struct {
	Fleet      *fleet.Fleet
	Out        *report.Outputs
	Reconciler *reconcile.Reconciler
	Access     *access.Provider
	Elector    *leader.Elector
	Board      *web.Board
	Metrics    *metrics.Metrics

	// PauseChanged causes a poll of the pauses at once.
	PauseChanged <-chan struct{}
	// Poll is the interval between polls of Git, and HealthInterval that between two probes of a cluster. Zero means the default.
	Poll, HealthInterval time.Duration
	PlanOnly             bool
	Log                  *slog.Logger
}
