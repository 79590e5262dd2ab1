package web

import (
	"reflect"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/rollouts"
)

// A Warning is a problem of the repository that does not block reconciles.
type Warning struct {
	Code    condition.Code `json:"code"`
	Message string         `json:"message"`
	Remedy  string         `json:"remedy"`
}

// SetRollouts sets the rollouts to show for a cluster, newest first. The caller must not modify the slice afterwards.
func (b *Board) SetRollouts(cluster string, records []rollouts.Record) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.rollouts[cluster] = records
	b.notifyChangeLocked()
}

// SetAuditFailure shows why the audit log cannot be pushed; the zero condition clears it.
func (b *Board) SetAuditFailure(why condition.Condition) { b.setWarning(&b.head.Warning, why) }

// SetReviewFailure shows why pull requests cannot be reviewed; the zero condition clears it.
func (b *Board) SetReviewFailure(why condition.Condition) { b.setWarning(&b.head.ReviewWarning, why) }

func (b *Board) setWarning(shown **Warning, why condition.Condition) {
	var warning *Warning
	if why.IsSet() {
		warning = &Warning{
			Code:    why.Code,
			Message: why.Cause(),
			Remedy:  why.Remedy(),
		}
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	if !reflect.DeepEqual(*shown, warning) {
		*shown = warning
		b.notifyChangeLocked()
	}
}

// ActiveRollout returns the latest rollout if it has no result yet, or if it stopped after making something unhealthy and the
// manifests are still not fully applied. Otherwise it returns nil.
func (c Cluster) ActiveRollout() *rollouts.Record {
	if len(c.Rollouts) == 0 {
		return nil
	}

	latest := &c.Rollouts[0]
	stillHalted := latest.State == rollouts.Halted && !c.Applied
	if latest.IsOpen() || stillHalted {
		return latest
	}
	return nil
}
