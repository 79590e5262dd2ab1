package publishing

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/format"
	"github.com/quorate/quorate/sync/reconcile/records"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/state/leader"
	"github.com/quorate/quorate/sync/status"
)

// storeTimeout bounds one write of a stored status.
const storeTimeout = 10 * time.Second

// A storedStatusKey has the parts of a stored status whose change is worth a write.
type storedStatusKey struct {
	digest              string
	paused, headRefused bool
	fingerprint         string // see statusFingerprint
}

// writeToStateStore saves a changed status in the cluster's state store, where commands without --server read it. A failed write
// is retried with the next update.
func (p *Publisher) writeToStateStore(ctx context.Context, entry *publication, current status.Status) {
	isRefused := p.currentRefusal().IsSet()
	key := storedStatusKey{
		digest:      entry.Digest,
		paused:      entry.paused,
		headRefused: isRefused,
		fingerprint: statusFingerprint(current),
	}
	if entry.Store.Cluster == "" || key == entry.storedKey || ctx.Err() != nil {
		return
	}

	current.Layout = status.Layout{}
	doc := status.Stored{
		Status:      current,
		Digest:      entry.Digest,
		Paused:      entry.paused,
		HeadRefused: isRefused,
		Service:     p.cfg.Elector.Folder(),
	}

	err := p.storeStatus(ctx, entry.Store.ToCluster(), doc)
	if format.IsTooNew(err) {
		p.cfg.Log.Warn("cannot store the status", "cluster", current.Name, "error", err)
		return
	}
	if err != nil {
		p.cfg.Log.Debug("cannot store the status", "cluster", current.Name, "error", err)
		return
	}

	entry.storedKey = key
}

// storeStatus replaces the status in a cluster's state store.
func (p *Publisher) storeStatus(ctx context.Context, cluster desired.Cluster, doc status.Stored) error {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()

	store, err := p.cfg.Access.ClusterStore(ctx, cluster)
	if err != nil {
		return fmt.Errorf("open the state store: %w", err)
	}
	return state.Put(ctx, store, status.StoredFileName, doc)
}

// statusFingerprint returns a string that changes only when a status is worth storing again. At rest, it leaves out wording,
// timestamps and worker nodes that are starting, so that an unchanged cluster causes no write.
func statusFingerprint(s status.Status) string {
	var key strings.Builder
	fmt.Fprint(&key, s.Sync, s.Operation.Kind, s.Operation.Halted, s.Causes, s.Health.State, s.Health.Starting)

	add := func(c condition.Condition) { fmt.Fprint(&key, " ", c.MessageID, c.About, c.Count()) }
	add(s.SyncReason())
	add(s.Health.WorstFinding())
	for _, c := range s.Health.Pending {
		if c.Is(condition.ControlPlaneNodeDown) {
			add(c)
		}
	}
	for _, c := range s.Notices {
		if c.Code == condition.CodeCertificatesExpire {
			add(c)
		}
	}

	for _, item := range s.Upkeep {
		fmt.Fprint(&key, " ", item.Kind, item.State, item.Current, item.Target)
	}

	// A command that still named a repaired record would advise deleting it.
	for _, c := range slices.Concat(s.Conditions, s.Notices) {
		if c.Is(condition.DocumentDamaged, condition.DocumentKeptAside, condition.TagDamaged, condition.AnnotationDamaged) {
			key.WriteString(c.String())
		}
	}

	if s.Sync == status.Progressing {
		key.WriteString(s.SyncReason().String()) // it counts what is done, and an old count looks like a hang
	}
	if s.NeedsPerson() {
		key.WriteString(s.Commit)
		key.WriteString(s.SyncReason().Remedy()) // the remedy may contain a new ID to confirm
		for _, c := range s.Conditions {
			fmt.Fprint(&key, " ", c.MessageID) // nothing else will change for long, so the other waits would stay out of date
		}
	}

	fmt.Fprint(&key, s.Outlook.Waits, s.Outlook.Exempt)
	if s.Outlook.IsScheduled { // any other start moves with each reconcile, and the stored one stays a lower bound
		key.WriteString(s.Outlook.FormatEarliest())
	}
	return key.String()
}

// Withdraw withdraws this service from the stored status of a cluster whose manifests have left the repository. The service
// keeps renewing its lease, so commands would otherwise name it for ever. The status of another service is left alone.
func (p *Publisher) Withdraw(ctx context.Context, cluster desired.Cluster) {
	if p.cfg.Service.State == status.ServicePlanOnly {
		return
	}

	// Keep a probe from undoing this, and store the status again if the manifests return.
	entry := p.getOrCreate(cluster.Name)
	entry.mu.Lock()
	defer entry.mu.Unlock()
	entry.Store = leader.Location{}
	entry.storedKey = storedStatusKey{}

	if err := p.withdrawFromStoredStatus(ctx, cluster); err != nil {
		p.cfg.Log.Debug("cannot store the status", "cluster", cluster.Name, "error", err)
	}
}

// withdrawFromStoredStatus records that no service manages a cluster, if its stored status is from this service.
func (p *Publisher) withdrawFromStoredStatus(ctx context.Context, cluster desired.Cluster) error {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()

	store, err := p.cfg.Access.ClusterStore(ctx, cluster)
	if err != nil {
		return fmt.Errorf("open the state store: %w", err)
	}
	return state.Update(ctx, store, status.StoredFileName, func(stored *status.Stored) error {
		if stored.Service == p.cfg.Elector.Folder() {
			stored.Status.Service = stored.Status.Service.AfterRemoval()
		}
		return nil
	})
}

// IsHandedBack reports whether the state store shows that a cluster is not this service's to monitor: no manifests were ever
// applied to it, an operator has deleted Quorate's records of it, or another service has taken it over. It is false if the store
// cannot be read, which the reconcile then logs.
func (p *Publisher) IsHandedBack(ctx context.Context, c desired.Cluster) bool {
	store, err := p.cfg.Access.ClusterStore(ctx, c)
	if err != nil {
		return false
	}

	settings, _, err := records.AcceptedSettings(ctx, store)
	if err != nil {
		return awscall.Code(err) == "NoSuchBucket"
	}
	if settings.Digest == "" {
		return true
	}

	stored, found, err := state.Get[status.Stored](ctx, store, status.StoredFileName)
	if err != nil {
		return false
	}
	return found && stored.Service != p.cfg.Elector.Folder()
}
