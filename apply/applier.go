package apply

import (
	"context"
	"log/slog"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/apply/backstop"
	"github.com/quorate/quorate/apply/creation"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/etcd"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/node"
	"github.com/quorate/quorate/apply/resource"
	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/keysample"
	"github.com/quorate/quorate/internal/kopskeyset"
	"github.com/quorate/quorate/internal/topology"
)

// Etcd probes etcd members and transfers leadership. [etcdclient.Prober] implements it. An implementation that is also a
// [Maintainer] is used for etcd maintenance.
type Etcd interface {
	actual.EtcdProber
	node.Leadership
}

// Kubernetes is the API of a cluster. [kubeclient.Cluster] implements it.
type Kubernetes interface {
	actual.KubernetesAPI
	node.Kubernetes
	SetLabels(ctx context.Context, node string, set map[string]string, remove []string) error
	Evict(ctx context.Context, pod string) error
}

// RestoreFinisher compares the restored etcd main with a sample of its backup, and deletes the entries of API servers that are
// gone.
type RestoreFinisher func(ctx context.Context, main etcdstatus.Cluster, sample keysample.Sample) (etcdstatus.Restored, error)

// Config connects an [Applier] to a cluster.
type Config struct {
	Clients awsapi.Clients
	Cluster string
	// Commit is the commit being applied. It goes into the tokens that make create calls idempotent.
	Commit string
	// Etcd probes the cluster's etcd members.
	Etcd Etcd
	// FinishRestore is required to restore etcd.
	FinishRestore RestoreFinisher
	// Kubernetes is the cluster's Kubernetes API. Without it no node can be drained, and instances count as ready when AWS says so.
	Kubernetes Kubernetes
	// Keys generates the contents of the secrets in the state store. Without it, no secret can be created.
	Keys resource.Keys
	// RotateKeys writes one step of a key rotation. It is required for a plan that has one.
	RotateKeys func(context.Context, kopskeyset.Write) error
	// Now returns the current time. If nil, AWS's clock is used.
	Now func() time.Time
	// CheckPause reads the state store, and is called immediately before each new disruption, from several goroutines.
	// It returns nil, or a [*condition.WaitError]: with the code [condition.Paused] if the cluster is paused, and with
	// another code if the store cannot be read. If CheckPause is nil, no disruption starts.
	CheckPause disruption.PauseCheck
}

// Input is what the operations decide from, with their records and the functions that save those.
type Input struct {
	input.Cluster
	// Rollout is the rollout's record, compared with the observation. It may be nil.
	Rollout     *rollout.State
	SaveRollout func(context.Context, rollout.Record) error
	// Backstops is the record that [input.Cluster.Limits] comes from. SaveBackstops also saves the statuses, and may be nil.
	Backstops     backstop.Record
	SaveBackstops func(context.Context, backstop.Record, groupstatus.ByGroup) error
	// Restore is the latest recorded etcd restore.
	Restore     restore.Restore
	SaveRestore func(context.Context, restore.Restore) error
	// AnnounceDrains is called before the first pod leaves these instances, from several goroutines. It may be nil.
	AnnounceDrains func(ctx context.Context, instances []string)
	// SaveCreated merges changes into the stored log of created resources that AWS may not show yet.
	SaveCreated func(ctx context.Context, changes creation.Log) error
	Maintenance etcd.MaintenancePolicy

	// OnlyRejoins, if set, limits the run to [rollout.Rejoin] for these resources.
	OnlyRejoins []topology.Ref

	// CheckGrowthPause, if set, replaces [Config.CheckPause] for [input.Cluster.Growth].
	CheckGrowthPause disruption.PauseCheck

	// ConfirmCommit returns a wait unless the manifests are known to be the newest. Progress is called with each outcome. Both
	// are called from several goroutines, and may be nil.
	ConfirmCommit func(context.Context) error
	Progress      func(Outcome)
	// Log gets every decision, at debug level. It may be nil.
	Log *slog.Logger
}

// An Applier changes one cluster. It always writes. Plan-only mode does not create one.
type Applier struct{ cfg Config }

// NeverPaused is a [Config.CheckPause] that never reports a pause. It is for clusters without a state store, as in
// tests.
func NeverPaused(context.Context) error { return nil }

// New returns an Applier. It makes no API call.
func New(cfg Config) *Applier {
	if cfg.Now == nil {
		cfg.Now = awsapi.Now
	}
	return &Applier{cfg: cfg}
}

// Run does as much as the input's mode allows now. When ctx is canceled, no further step starts, but calls in progress finish.
func (a *Applier) Run(ctx context.Context, in Input) Report {
	reader := discovery.AWSReader{Clients: a.cfg.Clients, Cluster: a.cfg.Cluster}
	e := newExecutor(a.cfg, reader, in)

	ctx = awscall.WithoutPermit(ctx)
	if len(in.OnlyRejoins) > 0 {
		return e.rejoinGroups(ctx)
	}

	report := e.runOperations(ctx)
	return e.concludeBackstops(ctx, report)
}

// CleanUp resumes the launches that Quorate has suspended, and removes its taints. It is for a command that ends before the
// rollout does.
func (a *Applier) CleanUp(ctx context.Context, in Input) error {
	e := newExecutor(a.cfg, nil, in)
	return e.remover.CleanUp(awscall.WithoutPermit(ctx))
}

// MarkApplied tags the EC2 resources with the given IDs with [topology.TagApplied], which records that Quorate has fully applied
// the cluster's manifests. It makes one call. It is idempotent.
func (a *Applier) MarkApplied(ctx context.Context, ids []string) error {
	return resource.MarkApplied(ctx, a.cfg.Clients, ids)
}
