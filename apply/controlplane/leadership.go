package controlplane

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/apply/controlplane/etcdclient"
	"github.com/quorate/quorate/apply/controlplane/rollout"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// Leadership transfers leadership between etcd members. [etcdclient.Prober] implements it.
type Leadership interface {
	// TransferLeadership moves leadership away from the member, if it has it, to a healthy one that has caught up. attempt
	// counts from 0, and each one tries another member.
	TransferLeadership(ctx context.Context, cluster etcdclient.Cluster, member string, attempt int) error
}

const (
	// maxTransferAttempts lets each of the other two members of a usual cluster be tried twice.
	maxTransferAttempts = 4
	// transferBackoff is the wait after the first attempt. It doubles with each further attempt.
	transferBackoff = 15 * time.Second
	// maxTagValue is the maximum length of an EC2 tag value, in characters.
	maxTagValue = 256
)

// TransferAttempts is the value of [topology.TagLeadershipTransfer]: how often moving etcd leadership off an instance was tried.
type TransferAttempts struct {
	Count int
	// Last is when the last attempt was made.
	Last time.Time
	// Error is the error of the last attempt; empty if it had none.
	Error string
}

// String returns the tag value, truncated to the length that EC2 allows.
func (t TransferAttempts) String() string {
	return printable.Shorten(fmt.Sprintf("count=%d at=%s error=%s", t.Count, t.Last.UTC().Format(time.RFC3339), t.Error), maxTagValue)
}

// ParseTransferAttempts reads what [TransferAttempts.String] wrote. Any other value counts as no attempt.
func ParseTransferAttempts(value string) TransferAttempts {
	var t TransferAttempts
	var at string
	value, t.Error, _ = strings.Cut(value, " error=")
	_, err := fmt.Sscanf(value, "count=%d at=%s", &t.Count, &at)
	if err == nil {
		t.Last, err = time.Parse(time.RFC3339, at)
	}
	if err != nil || t.Count < 1 {
		return TransferAttempts{}
	}
	return t
}

// RetryTransfer returns what a user must confirm to reset the leadership transfer attempts. stuck reports that all attempts are
// used up.
func (n Node) RetryTransfer(scope confirm.Scope) (request confirm.Request, stuck bool) {
	request = scope.Request(confirm.Retry, "try again to move etcd's leadership off "+n.Instance, n.Instance, n.transfers.Last.Unix())
	return request, n.transfers.Count >= maxTransferAttempts
}

// transferAttempts returns the attempts to move etcd leadership off the node. Used-up attempts are reset if a user has confirmed
// a retry and the cluster is not paused.
func (r *Run) transferAttempts(n Node) TransferAttempts {
	if retry, stuck := n.RetryTransfer(r.Confirmations); stuck && retry.Confirmed && r.Paused.Code == "" {
		return TransferAttempts{}
	}
	return n.transfers
}

// transferState returns the backoff or failure that prevents another leadership transfer. It is zero if an attempt may be made
// now, or if the node leads no etcd cluster.
func (r *Run) transferState(n Node) rollout.Transfer {
	attempts := r.transferAttempts(n)
	led := strings.Join(n.LedEtcdClusters(), " and ")
	if attempts.Count == 0 || led == "" {
		return rollout.Transfer{}
	}
	why := cmp.Or(attempts.Error, "the member still leads, or was elected again")
	if attempts.Count >= maxTransferAttempts {
		detail := condition.Long{Whole: fmt.Sprintf(" (%s), so the node in %s stays in service", why, n.Zone)}
		retry, _ := n.RetryTransfer(r.Confirmations)
		failure := condition.Of(condition.EtcdLeaderStuck, "etcd", n.LedEtcdClusters()[0], "count", attempts.Count, "detail", detail, "instance", n.Instance, "confirm", retry.ID)
		return rollout.Transfer{Failure: failure.WithSince(attempts.Last)}
	}
	next := attempts.Last.Add(transferBackoff << (attempts.Count - 1))
	if !r.Now().Before(next) {
		return rollout.Transfer{}
	}
	return rollout.Transfer{Backoff: transferFailed(led, attempts.Count, why).WithPeriod(n.Leaving, next)}
}

func transferFailed(etcd string, attempt int, why string) condition.Condition {
	return condition.Of(condition.HandOverFailed, "etcd", etcd, "why", fmt.Sprintf("attempt %d of %d: %s", attempt, maxTransferAttempts, why))
}

// transferLeadership moves leadership of every etcd cluster away from the node. An attempt is recorded before it is made, so
// that it counts even if this process dies.
func (p *replacement) transferLeadership(ctx context.Context) error {
	previous := p.transferAttempts(p.node).Count
	attempts := TransferAttempts{Count: previous + 1, Last: p.Now()}
	record := func() error {
		if !p.facts.HostsLeader || p.facts.Downtime {
			return nil // there is nothing to transfer, unless an election has just happened
		}
		p.result.Acted = true
		return p.Writer.TagInstance(ctx, p.facts.ID, topology.TagLeadershipTransfer, attempts.String())
	}
	if err := record(); err != nil {
		return err
	}
	for _, m := range p.node.Members {
		i := slices.IndexFunc(p.status.probeTargets, func(c etcdclient.Cluster) bool { return c.Name == m.Etcd })
		if i < 0 || len(p.status.probeTargets[i].Members) == 1 {
			continue
		}
		if err := p.Leadership.TransferLeadership(ctx, p.status.probeTargets[i], m.Name, previous); err != nil {
			attempts.Error = err.Error()
			if err := record(); err != nil {
				return err
			}
			return condition.Wait(transferFailed(m.Etcd, attempts.Count, attempts.Error))
		}
	}
	return nil
}

// clearTransferAttempts removes the transfer attempts tag from nodes that are no longer to be replaced. The attempts would
// otherwise count against the next rollout.
func (r *Run) clearTransferAttempts(ctx context.Context, s Status) (err error) {
	for _, n := range s.Nodes {
		_, isOld := r.outdatedInstance(n.Group)
		isReplaced := isOld || slices.Contains(r.brokenGroups, n.Group) || r.Plan.ReplacesMembersOf(n.Group)
		if n.transfers.Count > 0 && !isReplaced && r.Paused.Code == "" {
			err = errors.Join(err, r.Writer.UntagInstance(ctx, n.Instance, topology.TagLeadershipTransfer))
		}
	}
	return err
}
