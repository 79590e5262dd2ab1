package promotion

import (
	"time"

	"github.com/quorate/quorate/diff"
)

// progress is how far a cluster is with its manifests.
type progress struct {
	// Digest is of the manifests that were last applied to their end. Commit is the last one at which the cluster also worked.
	Digest string `json:"digest,omitempty"`
	Commit string `json:"commit,omitempty"`
	// Unit is where its manifests were at that commit.
	Unit string `json:"unit,omitempty"`
	// Applied is the last commit at which nothing was left to change, and Path was its Cluster's file then.
	Applied string `json:"appliedCommit,omitempty"`
	Path    string `json:"path,omitempty"`
	// Files was the hash of its unit then.
	Files string `json:"filesHash,omitempty"`
	// Allowed is the last commit that the rules let the cluster begin to apply.
	Allowed string `json:"allowedCommit,omitempty"`
	// Healthy is when its soak began.
	Healthy time.Time `json:"healthySince,omitzero"`
	// Trouble says why it has not been healthy since Troubled.
	Trouble  string    `json:"unhealthyReason,omitempty"`
	Troubled time.Time `json:"unhealthySince,omitzero"`
	// Busy is the digest of the manifests that are being applied; empty once nothing is left to do. Risk is the highest of
	// their plans, and Halted says that they do not get on.
	Busy   string    `json:"applyingDigest,omitempty"`
	Risk   diff.Risk `json:"risk,omitempty"`
	Halted bool      `json:"halted,omitempty"`
}

// An Outcome is how a reconcile of a cluster ended.
type Outcome struct {
	Cluster, Digest, Commit string
	// Applied says that nothing is left to be changed; Converged, that the cluster works, too.
	Applied, Converged bool
	// Halted says that the change does not get on by itself.
	Halted bool
	// Trouble says why the cluster does not count as healthy; empty if it does.
	Trouble string
	// Transient trouble ends by itself: instances that boot, an AWS that does not answer.
	Transient bool
}

// Record notes how a reconcile ended. It returns the blocked clusters that may go on now: the caller reconciles them again.
func (p *Promotion) Record(o Outcome) []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.cluster(o.Cluster).Digest != o.Digest {
		return nil // the head has other manifests by now
	}
	before := p.state.Progress[o.Cluster]
	now := before.after(o, time.Now().UTC().Round(0))
	if o.Converged {
		now.Unit = p.cluster(o.Cluster).Unit
	}
	if o.Applied {
		now.Applied, now.Path, now.Files = o.Commit, p.cluster(o.Cluster).Path, p.cluster(o.Cluster).Files
	}
	p.setProgress(o.Cluster, now)
	if now.sameForOthers(before) {
		return nil
	}
	return p.unblock(o.Cluster)
}

// sameForOthers reports that the rules would decide the same for every other cluster.
func (p progress) sameForOthers(q progress) bool {
	return p.Digest == q.Digest && (p.Trouble == "") == (q.Trouble == "") && p.Healthy.Equal(q.Healthy) &&
		(p.Busy == "") == (q.Busy == "") && p.Halted == q.Halted
}

// transientLimit is how long transient trouble may last before the soak begins anew: twice the time that kops allows an
// instance to boot.
const transientLimit = 30 * time.Minute

func (p progress) after(o Outcome, now time.Time) progress {
	if o.Applied {
		if p.Digest != o.Digest {
			p.Healthy = time.Time{} // other manifests, another soak
		}
		p.Digest = o.Digest
		p.Busy = ""
		p.Risk = diff.RiskNothing
	}
	p.Halted = p.Busy != "" && o.Halted
	trouble := o.Trouble
	if p.Digest != o.Digest && !p.Halted {
		trouble = "" // a change in progress is none
	}
	if trouble != "" && p.Trouble == "" {
		p.Troubled = now
	}
	lasted := !p.Troubled.IsZero() && now.Sub(p.Troubled) > transientLimit
	if lasted || trouble != "" && !o.Transient {
		p.Healthy = time.Time{}
	}
	p.Trouble = trouble
	if trouble == "" {
		p.Troubled = time.Time{}
	}
	if o.Converged {
		p.Commit = o.Commit
		if p.Healthy.IsZero() && trouble == "" {
			p.Healthy = now
		}
	}
	return p
}
