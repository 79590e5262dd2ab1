package planning

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/preflight"
	"github.com/quorate/quorate/apply/rotation"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/channel"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/internal/etcdbackup"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/prices"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile/backups"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
	"github.com/quorate/quorate/sync/reconcile/drift"
	"github.com/quorate/quorate/sync/reconcile/identity"
	"github.com/quorate/quorate/sync/reconcile/pinning"
	"github.com/quorate/quorate/sync/reconcile/records"
	"github.com/quorate/quorate/sync/rules"
)

// A Planner holds the read-only clients with which a cluster is planned. Only access.Provider builds one.
type Planner struct {
	Observe Observe
	// Kops renders the manifests into the desired topology.
	Kops Kops

	// Prefetch reads the state store objects that Kops will need, while AWS is still being observed. It may be nil.
	Prefetch func(context.Context, desired.Cluster)
	// Cache holds the objects of state stores by ETag. It may be zero.
	Cache       durable.EncryptedCache
	StoredImage pinning.StoredImage
	// Earlier has the environments whose AMIs the cluster takes. It may be zero.
	Earlier rules.Earlier

	// Prices are used to estimate the cost of a plan. If the table is empty, there is no estimate.
	Prices prices.Table
	// Preflight checks whether AWS would accept a plan's changes, before any of them is made.
	Preflight func(context.Context, preflight.Input) (preflight.Findings, error)
	// Backups lists the backups of each etcd cluster, with the results of verifying them. It is nil for a planner that only
	// reports health.
	Backups func(context.Context, desired.Settings) ([]backups.Status, error)

	// Kubernetes is nil if there is no access to the cluster's API.
	Kubernetes Kubernetes
	// OpenUpgradeAPI connects to Kubernetes to find what a minor version upgrade would break. Without access to Kubernetes it
	// returns [ErrNoKubernetes].
	OpenUpgradeAPI func(context.Context) (UpgradeAPI, error)
	// Channel fetches the kops channel, which recommends the patch versions for an upgrade over several minor versions.
	Channel channel.Fetch
	// Channels reads the same channel without delaying the plan, to say what is due. If it is nil, the channel recommends nothing.
	Channels *channel.Watcher

	// Identity prevents a cluster from being mistaken for another one, or from being created twice.
	Identity *identity.Checker
	Store    records.Store
	// OpenBackups opens the backup store of an etcd cluster by its URL.
	OpenBackups func(ctx context.Context, url string) (etcdbackup.Store, error)

	// ControlPlane observes the control plane. It is nil if that is not possible. The nodes are [actual.Observer.Nodes].
	ControlPlane func(context.Context, desired.Cluster, topology.Bindings, actual.Nodes) (health.ControlPlane, error)
	// CanProbeEtcd is set if there is a client certificate for etcd.
	CanProbeEtcd bool
	// Kubeconfig describes the credentials that a user has given Quorate for the named cluster.
	Kubeconfig func(cluster string) (rotation.Kubeconfig, error)
	// KeyARN returns the ARN of the KMS key that an alias refers to.
	KeyARN func(ctx context.Context, alias string) (string, error)
	// Observer reads the state of the cluster's nodes, pods and etcd members.
	Observer actual.Observer
	// Now returns the current time, by the same clock that is used to apply the plan.
	Now func() time.Time
}

// Options are what a reconcile adds to a plan. The zero value is for a preview, such as that of quorate plan.
type Options struct {
	// Drift finds and records the changes to AWS that no commit asked for. If it is nil, the stored drift history is only read.
	Drift *drift.Tracker
	// PlanOnly is set for a service that never changes anything.
	PlanOnly bool
	// QuorumSeen is when this process last saw etcd with quorum.
	QuorumSeen time.Time
	// Checks carries the results of the preflight and of the dry runs from one reconcile to the next. It may be nil.
	Checks *Checks
	// ImageWait, if set, is why automatic image updates under quorate.dev/follow-image must wait.
	ImageWait condition.Condition

	// distrustsChannel is set if spec.channel comes from a pull request.
	distrustsChannel bool
}

// Plan observes AWS and computes a plan. It makes only read calls and dry runs. If kops rejects the manifests, it returns a plan
// with forbidden changes and no error.
func (p Planner) Plan(ctx context.Context, cluster desired.Cluster) (Planned, error) {
	planned, err := p.PlanWith(ctx, cluster, Options{})
	if err != nil {
		return Planned{}, err
	}
	return planned, nil
}

// PlanWith is like [Planner.Plan], with options. Beside an error, it still returns the observed state if the cluster's identity could
// be checked, so that the caller can report on a cluster that cannot be planned.
func (p Planner) PlanWith(ctx context.Context, cluster desired.Cluster, opts Options) (Planned, error) {
	ctx = kopsstore.WithSnapshot(ctx, p.Cache, cluster.ConfigBase)
	planned, err := p.draftPlan(ctx, cluster, opts)
	return planned.Planned, err
}

// draftPlan implements PlanWith, and never returns nil. ctx must have a snapshot of the state store.
func (p Planner) draftPlan(ctx context.Context, given desired.Cluster, opts Options) (*draft, error) {
	startedAt := p.Now()
	awaitPrefetch := p.startPrefetch(ctx, given)
	defer awaitPrefetch()
	latestChannel := p.startChannel(ctx, given, opts)

	// What to observe is known only once kops has rendered the manifests.
	cluster, err := p.renderSketch(ctx, given)
	if refusal, ok := errors.AsType[bootfiles.RefusalError](err); ok {
		return &draft{Planned: Planned{Cluster: given, At: startedAt, Plan: refusedPlan(given, refusal)}}, nil
	}
	if err != nil {
		return &draft{}, err
	}

	state, incomplete, err := p.Observe.withRetry(ctx, cluster)
	if err != nil {
		return &draft{}, fmt.Errorf("observe %s: %w", cluster.Name, err)
	}

	read := awaitPrefetch()
	planned := newDraft(cluster, state, read.stored.Accepted, opts)
	planned.At = startedAt
	planned.Pauses = read.stored.Pauses

	if err := p.checkRestoreAndIdentity(ctx, planned, read); err != nil {
		return &draft{}, err
	}
	planned.manifests.Policy.Restoring = planned.Restore.IsActive()
	if planned.Restore.IsActive() { // the Kubernetes API is down, or soon will be
		p.Kubernetes = nil
		p.ControlPlane = nil
	}

	if err := p.pinImages(ctx, planned); err != nil {
		return &draft{}, err
	}
	planned.Cluster = planned.manifests

	planned.nodes = listNodes(ctx, p.Kubernetes, cluster, planned.State.Instances)
	planned.Nodes = planned.nodes.Nodes
	planned.knowsDrifted = planned.Nodes.AreKnown() && planned.nodes.driftErr == nil
	planned.State.Instances = planned.nodes.fillVersions(planned.State.Instances)
	planned.observed = planned.State
	planned.incomplete = incomplete || planned.nodes.Err != nil || planned.Restore.IsActive()

	// computeDiff replaces Cluster, so the pause is added afterwards. A cluster that cannot be planned is still reported as paused.
	err = p.computeDiff(ctx, planned)
	planned.Cluster.Policy.Paused, planned.Cluster.Policy.PausedBy = read.stored.JoinPauses(cluster.Policy.Paused)
	if err != nil {
		return planned, err
	}

	err = p.finishPlan(ctx, planned)
	planned.collectUpkeep(latestChannel())
	return planned, err
}

// checkRestoreAndIdentity finds out whether a restore of etcd is requested or running, and checks the cluster's identity: its
// account, region, VPC and etcd volumes. The restore comes first, because it explains why volumes are missing.
func (p Planner) checkRestoreAndIdentity(ctx context.Context, planned *draft, read prefetched) error {
	readErr := read.err
	if readErr == nil {
		readErr = planned.reviewRestore(ctx, p.Restorer(), read.stored.Restores)
	}

	// An error of this check takes precedence, because the wrong account also makes the stored state unreadable.
	checked, err := read.identity.Check(ctx, planned.manifests, planned.State, planned.confirmLoss)
	if err != nil {
		return err
	}
	if readErr != nil {
		return readErr
	}

	checked.PruneCreated(planned.State, planned.At)
	planned.Identity = checked
	return nil
}

// finishPlan turns the differences into a plan that can be applied and explained. The order matters beyond what the comments say:
// the annotation that is printed for a confirmation also keeps the IDs that earlier steps found confirmed.
func (p Planner) finishPlan(ctx context.Context, planned *draft) error {
	if planned.Compared {
		planned.Plan.RecordRelaxedSettings(planned.Cluster.Topology, planned.manifests.Rolling, planned.Accepted.Rolling)
		planned.classifySecurity()
	}

	// These steps take changes out of the plan, or refuse them.
	if err := planned.planRestore(ctx, p.Restorer()); err != nil {
		return err
	}
	for ref, why := range planned.Identity.Refused {
		planned.Plan.Refuse(ref, why)
	}
	planned.reviewHalts(ctx, p.Store)
	if err := planned.applyDriftPolicy(ctx, p.Store); err != nil {
		return err
	}
	planned.keepHaltedTemplates()
	planned.confirmInternetLoss()
	planned.noteChangedSecrets()
	planned.keepRestoredFiles()
	if err := p.planRotation(ctx, planned); err != nil {
		return err
	}

	// Only the changes that remain need a confirmation and a preflight.
	planned.FirstPlan = reviewFirstPlan(planned.Planned)
	if err := p.runChecks(ctx, planned); err != nil {
		return err
	}
	planned.confirmLosses(p.findLosingBalancers(ctx, planned))

	// The control plane is observed for the order, and then shows what else a user can confirm.
	p.orderSteps(ctx, planned)
	planned.offerLeadershipRetries()
	planned.offerDeadNodeReplacements()
	planned.reviewStoppedWork(ctx, p.Store)

	planned.prices = p.Prices.Regions[planned.Cluster.Region]
	planned.Rollout = describeRollout(planned.Planned)
	planned.Cost = estimateCost(p.Prices, planned.Planned)
	planned.Warnings = append(planned.Warnings, listFinalWarnings(planned.Planned, planned.nodes)...)
	return nil
}

// A draft is a plan that is being computed. Each step adds its refusals, warnings and notes to it.
type draft struct {
	Planned
	// podsUnknown is set if a check that needs the pods could not list them.
	podsUnknown bool
	opts        Options

	// manifests is the cluster as its manifests describe it. Unlike Cluster, it is never an intermediate upgrade step.
	manifests desired.Cluster
	// observed and nodes are what the manifests were compared with. Unlike State, observed lacks the files of the state store.
	observed actual.State
	nodes    nodeList

	// lacksRollouts is set if a group was deleted in AWS, and the state store knows of no rollout.
	lacksRollouts bool
	// minorUpgrade is set if an API server runs an older minor version than the desired one.
	minorUpgrade bool
	// probed is the control plane as it was observed for the order. Unlike ControlPlane, it is set even if no etcd member answered.
	probed *health.ControlPlane
	// replan plans again, and leaves the given fields as they are in AWS.
	replan func(asFound map[topology.Ref][]string) diff.Plan
}

// newDraft starts the plan for an observed cluster.
func newDraft(cluster desired.Cluster, observed actual.State, accepted desired.Settings, opts Options) *draft {
	return &draft{
		Planned: Planned{
			State:         observed,
			Accepted:      accepted,
			SpecDigest:    cluster.SpecDigest,
			Confirmations: newLedger(cluster, observed, accepted),
			ImageWait:     opts.ImageWait,
		},
		opts:      opts,
		manifests: cluster,
	}
}

// warnf adds a warning to the plan.
func (d *draft) warnf(format string, args ...any) {
	d.Warnings = append(d.Warnings, fmt.Sprintf(format, args...))
}

// prefetched holds what a plan reads from S3 and STS. None of it depends on kops or on the observation of AWS.
type prefetched struct {
	identity *identity.Checker
	stored   records.Stored
	// err is the error from reading stored.
	err error
}

// startPrefetch starts the reads from S3 and STS in the background. The caller must call wait before it returns.
func (p Planner) startPrefetch(ctx context.Context, cluster desired.Cluster) (wait func() prefetched) {
	read := prefetched{identity: p.Identity}
	readIdentity := func() error { //nolint:unparam // the signature is that of RunConcurrently
		read.identity = p.Identity.Prefetch(ctx, cluster)
		return nil
	}
	readStore := func() (err error) {
		// Load checks that the stores belong to this cluster, so nothing else is read before it.
		if read.stored, err = p.Store.Load(ctx, cluster, p.Identity); err != nil {
			return err
		}
		if p.Prefetch != nil && !cluster.Policy.Deletion {
			p.Prefetch(ctx, cluster)
		}
		return nil
	}

	var reads sync.WaitGroup
	if cluster.ConfigBase != "" { // planning reports a missing configBase later
		reads.Go(func() { read.err = awsapi.RunConcurrently(readIdentity, readStore) })
	}

	return func() prefetched {
		reads.Wait()
		return read
	}
}
