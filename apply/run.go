package apply

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/creation"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/kube"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/apply/validation"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/topology"
)

// An Applier carries out plans for one cluster. There is no such thing as a dry
// run: who only plans builds no Applier.
type Applier struct {
	env
	rows      map[topology.Kind]row
	groups    autoScalingGroups
	etcd      Etcd
	nodes     Nodes
	records   Records
	takeovers takeovers
	retirer   retirer
	boot      bootFiles

	checkPause    disruption.PauseCheck
	finishRestore RestoreFinisher
}

// Etcd asks etcd members how they are, and hands leadership over; [health.Prober] does it over the network. One that is also
// a [controlplane.Maintainer] is used for maintenance.
type Etcd interface {
	controlplane.Etcd
	controlplane.Leadership
}

// Config is what an [Applier] works with.
type Config struct {
	Clients awsapi.Clients
	Cluster string
	// Commit is the commit being applied; it goes into the tokens that make
	// creating calls idempotent.
	Commit string
	// Etcd asks the members of the cluster how they are.
	Etcd Etcd
	// FinishRestore is required to restore etcd.
	FinishRestore RestoreFinisher
	// Nodes is the cluster's Kubernetes API. Without it instances are replaced without being drained
	// first, and count as ready when AWS says so.
	Nodes Nodes
	// Records is required with Nodes. Without it no replacement begins.
	Records Records
	// Keys makes what is in the secrets of the state store. Without it none can be made.
	Keys Keys
	// Now is the time; nil means AWS's clock.
	Now func() time.Time
	// CheckPause reads the state store, and is called immediately before each new disruption, from several goroutines.
	// It returns nil, or a [*condition.WaitError]: with the code [condition.Paused] if the cluster is paused, and with
	// another code if the store cannot be read. If CheckPause is nil, no disruption starts.
	CheckPause func(ctx context.Context) error
}

// NeverPaused is the [Config.CheckPause] of a cluster that has no state store, as in tests.
func NeverPaused(context.Context) error { return nil }

// New makes an Applier. It makes no call.
func New(c Config) *Applier {
	if c.Now == nil {
		c.Now = awsapi.Now
	}
	e := env{clients: c.Clients, cluster: c.Cluster, commit: c.Commit, now: c.Now, keys: &keyring{keys: c.Keys}}
	return &Applier{
		env:       e,
		rows:      rowsFor(e),
		groups:    newGroupWriter(e),
		etcd:      c.Etcd,
		nodes:     c.Nodes,
		records:   c.Records,
		takeovers: takeovers{api: c.Clients.ELB, classics: c.Clients.ClassicELB, now: c.Now},
		retirer:   retirer{c.Clients.EC2, c.Cluster, c.Now},
		boot:      bootFiles{newStateStore(c.Clients.S3), c.Cluster},

		checkPause:    c.CheckPause,
		finishRestore: c.FinishRestore,
	}
}

// Input is what one run is about.
type Input struct {
	Plan diff.Plan
	// Steps are the changes of the plan in the order in which they were shown; nil means
	// that of [order.Steps] for who knows nothing of the control plane.
	Steps []order.Step
	// Want is what the plan leads to, and Have is what it was made from.
	Want, Have topology.Topology
	// Bindings and Instances are as observed when the plan was made.
	Bindings  topology.Bindings
	Instances []topology.Instance
	// Desired is the desired capacity of each group, likewise.
	Desired map[topology.Ref]int
	// Maintenance says how etcd is maintained.
	Maintenance controlplane.MaintenancePolicy
	// RetiredVolumes were those of replaced etcd members.
	RetiredVolumes []topology.RetiredVolume
	// Checks are those of the cluster's environment.
	Checks validation.Checks
	// Marks are the tags by which the service remembers what it did about a group; see topology.MarkTags.
	Marks map[topology.Ref]topology.Tags
	// Status is how the control plane was seen when the steps were put in order; nil if it was not observed. It is believed
	// for as long as what the run sees itself.
	Status *controlplane.Status
	// Created are the recent creations that Have lacks. SaveCreated merges changes into the stored log; it is not called
	// concurrently. Without it no creation is remembered.
	Created     creation.Log
	SaveCreated func(ctx context.Context, changes creation.Log) error
	// Rolling is the pace of each group, and Approved is that of the last manifests that were allowed to proceed.
	Rolling, Approved map[topology.Ref]topology.RollingUpdate
	// Stopped says that these manifests, or the last that were allowed to proceed, have the cluster at zero.
	Stopped bool
	// Digest stands for what the manifests say, and Paused is why nothing more is to be begun; see desired.Policy.
	Digest string
	Paused condition.Condition
	// EndedHalts are the halts that the manifests fix, or whose retry is confirmed, by group. They end if the plan proceeds.
	EndedHalts    map[topology.Ref]repair.Mark
	Confirmations confirm.Scope
	// ConfirmCommit is called before an irreversible step begins; see [controlplane.Input]. It may be called from several goroutines.
	ConfirmCommit func(context.Context) error
	// Restore is the newest one on record. While it is in progress, a run does little else; SaveRestore records its next phase.
	Restore     restore.Restore
	SaveRestore func(context.Context, restore.Restore) error
	// Progress, if set, is told each outcome as it comes; it may be called from
	// several goroutines.
	Progress func(Outcome)

	// recovers is set by [Applier.Recover].
	recovers bool
}

// Run carries the plan as far as it goes now. When ctx ends, no further step begins;
// the calls in progress are finished, so that nothing is left half-known. Of a plan with
// a forbidden change no step is made; see [Applier.Recover].
func (a *Applier) Run(ctx context.Context, in Input) Report {
	if forbidden := in.Plan.Forbidden(); len(forbidden) > 0 {
		return a.refuse(ctx, in, forbidden)
	}
	ctx = awsapi.WithoutPermit(ctx)
	if in.Steps == nil {
		in.Steps = order.Steps(in.Plan, nil)
	}
	r := a.begin(in)
	if in.Paused.Code != "" {
		r = a.begin(in.onlyBegun())
	}
	r.control.Leadership = a.etcd
	r.control.Maintainer, _ = a.etcd.(controlplane.Maintainer)
	r.control.SuspendValidation = func(ctx context.Context) { r.suspendValidation(ctx, true) }
	r.control.Writer = writer{r, a.groups, a.balancersBy(r.known), backups{a.clients.EC2, a.cluster, a.now}, repairer{a.clients.EC2, r.known}}
	if in.Plan.EndsCluster() && in.Paused.Code == "" {
		return r.end(ctx)
	}
	a.keys.expect(in.Plan)
	if in.Restore.InProgress() {
		return r.runRestore(ctx, in)
	}
	if r.isStopped() || r.in.Plan.Stops() {
		return r.runStopped(ctx, in)
	}
	r.validate(ctx, true)
	report := Report{Repairs: slices.Concat(r.liftHalts(ctx), r.reboot(ctx), r.repair(ctx))}
	report.Halted = r.control.Halted()
	report.Superseded = !r.proceeds() && len(in.EndedHalts) > 0
	if seen := r.control.Seen(); seen != nil {
		var alarms []controlplane.Repair
		report.Maintenance, alarms = r.control.Maintain(ctx)
		report.Repairs, report.Status, report.Etcd = append(report.Repairs, alarms...), r.control.Seen(), seen.Quorum()
	}
	if !in.Plan.Empty() {
		report.Paused = in.Paused
	}
	report.Outcomes = r.steps(ctx, in.Steps)
	report.Repairs = append(report.Repairs, r.releaseStranded(ctx, report)...)
	if done := report.State() == Done; ctx.Err() == nil && (done || in.Paused.Code != "" && r.hasControlPlane()) {
		// A paused plan that has begun nothing waits for no instance: it would keep the lease from an operator.
		if waits := r.settling(ctx); done || a.begun(ctx, in) {
			report.Settling = waits
		}
	}
	if ctx.Err() == nil {
		r.finishValidation(ctx, &report)
	}
	return report
}

// Recover makes no step of any plan. It repairs the cluster, and brings a rollout that was started to a safe point, as if
// the manifests wanted what AWS has. Of the input it needs only what was observed, and the approved settings.
func (a *Applier) Recover(ctx context.Context, in Input) Report {
	in.Plan, in.Steps, in.recovers = diff.Plan{}, nil, true
	report := a.Run(ctx, in.onlyBegun())
	byItself := func(c condition.Condition) bool { return !c.Who.Person() || !c.Until.IsZero() }
	report.Recovering = report.Recovering || report.Acted() || slices.ContainsFunc(report.Waits(), byItself)
	return report
}

// refuse fails every forbidden change, and otherwise only recovers.
func (a *Applier) refuse(ctx context.Context, in Input, forbidden []diff.Change) Report {
	report := a.Recover(ctx, in)
	if stale := in.StaleRead(); stale.Code != "" { // the next observation may refuse nothing
		report.Recovering, report.Settling = true, slices.Insert(report.Settling, 0, stale)
		return report
	}
	for _, c := range forbidden {
		report.Outcomes = append(report.Outcomes, Outcome{Ref: c.Ref, Effect: c.Effect, State: Failed, Reason: c.Reason.Prefix("not allowed: ")})
	}
	return report
}

// begun reports that a group has the mark of a roll or repair, or that a node is half drained. A roll of workers that
// keeps their template has no mark.
func (a *Applier) begun(ctx context.Context, in Input) bool {
	for _, tags := range in.Marks {
		if len(repair.Read(tags).Old) > 0 {
			return true
		}
	}
	nodes, _ := a.nodesToJudgeBy(ctx) // without an answer no node can be uncordoned either
	return slices.ContainsFunc(slices.Collect(maps.Values(nodes)), func(n kube.Node) bool { return !n.Draining.IsZero() })
}

// onlyBegun is the input for manifests that may not proceed. The run wants what AWS has, keeps halts and the approved pace, and forces no drain.
// A roll that needs another step or a new size first cannot finish: it leaves the plan, so its nodes return to service.
func (in Input) onlyBegun() Input {
	proposed := in.Rolling
	in.Want, in.Status, in.Rolling = in.Have, nil, map[topology.Ref]topology.RollingUpdate{}
	in.EndedHalts = nil
	in.Plan.Changes = slices.DeleteFunc(slices.Clone(in.Plan.Changes), func(c diff.Change) bool {
		behind := func(s order.Step) bool { return s.Change.Ref == c.Ref && len(s.After) > 0 }
		return c.Effect != diff.Roll || c.Has("min") || c.Stops() || slices.ContainsFunc(in.Steps, behind)
	})
	for _, g := range topology.Of[topology.AutoScalingGroup](in.Have) { // also those that the manifests remove
		group := g.Ref()
		pace, recorded := in.Approved[group]
		if !recorded {
			pace.MaxSurge.N = 1
		}
		pace.AllowDowntime = pace.AllowDowntime && proposed[group].AllowDowntime
		pace.SurgeOnly = pace.SurgeOnly || proposed[group].SurgeOnly
		pace.ForceAfter, pace.Unmanaged = 0, false
		pace.ReadyWithin = cmp.Or(repair.Read(in.Marks[group]).From.Limit, pace.RecoveryLimit())
		in.Rolling[group] = pace
	}
	return in
}

// liftHalts removes the marks of the halts that have ended.
func (r *run) liftHalts(ctx context.Context) (failed []controlplane.Repair) {
	for group := range r.in.EndedHalts {
		if err := r.control.Writer.Unmark(ctx, group.Name, []string{topology.TagHalted}); err != nil {
			failed = append(failed, controlplane.Repair{Advice: repair.Advice{Verb: repair.Forget, Group: group, Reason: ReasonOf(err)}, Err: err})
		}
	}
	return failed
}

// run is the state of one [Applier.Run].
type run struct {
	applier *Applier
	in      Input
	control *controlplane.Run
	// nodes are as they were before the first step, or nodesErr says why they are unknown. Both are nil without Kubernetes.
	nodes     map[string]kube.Node
	nodesErr  error
	validator *validator
	// stop is set by [run.runStopped].
	stop *stop

	// etcdChange checks once for all steps whether etcd may get new members or a new version.
	etcdChange    sync.Once
	etcdChangeErr error

	creations creations

	mu  sync.Mutex
	ids topology.Bindings
}

// begin makes a run that can change nothing of the control plane yet.
func (a *Applier) begin(in Input) *run {
	r := &run{applier: a, in: in, ids: in.Bindings.Clone(), validator: &validator{records: a.records}}
	r.creations.saving = make(chan struct{}, 1)
	r.control = &controlplane.Run{
		CheckPause: a.checkPause,
		Validator:  r.validator,
		CheckImage: r.checkImage,
		Observer:   a.observer(a.etcd, a.nodes, in.Rolling, r.known),
		Input: controlplane.Input{
			Plan: in.Plan, Want: in.Want, Have: in.Have, Marks: in.Marks, Planned: in.Status, Digest: in.Digest, Paused: in.Paused,
			ConfirmCommit: in.ConfirmCommit, Policy: in.Maintenance, EndedHalts: in.EndedHalts, Confirmations: in.Confirmations,
		},
	}
	return r
}

func (r *run) now() time.Time { return r.applier.now() }
