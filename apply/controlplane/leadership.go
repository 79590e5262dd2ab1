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

// Leadership moves between members of etcd; [etcdclient.Prober] moves it.
type Leadership interface {
	// TransferLeadership moves leadership away from the member, if it has it, to a healthy one that has caught up. attempt
	// counts from 0, and each one tries another member.
	TransferLeadership(ctx context.Context, cluster etcdclient.Cluster, member string, attempt int) error
}

const (
	// maxTransferAttempts lets each of the other two members of a usual cluster be tried twice.
	maxTransferAttempts = 4
	// transferBackoff follows the first attempt, and doubles with each further one.
	transferBackoff = 15 * time.Second
	// maxTagValue is EC2's limit, in characters.
	maxTagValue = 256
)

// TransferAttempts is the value of [topology.TagLeadershipTransfer]: how often moving etcd leadership off an instance was tried.
type TransferAttempts struct {
	Count int
	// Last is when the last attempt was made.
	Last time.Time
	// Error is that of the last attempt; empty if it had none.
	Error string
}

// String is the tag's value. A long error is cut.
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

// RetryTransfer is the request that starts the attempts over. stuck is false while there are attempts left.
func (n Node) RetryTransfer(scope confirm.Scope) (request confirm.Request, stuck bool) {
	request = scope.Request(confirm.Retry, "try again to move etcd's leadership off "+n.Instance, n.Instance, n.transfers.Last.Unix())
	return request, n.transfers.Count >= maxTransferAttempts
}

// transferAttempts start over if a retry is confirmed, and the manifests may proceed.
func (r *Run) transferAttempts(n Node) TransferAttempts {
	if retry, stuck := n.RetryTransfer(r.Confirmations); stuck && retry.Confirmed && r.Paused.Code == "" {
		return TransferAttempts{}
	}
	return n.transfers
}

// transferState says whether leadership may be moved off a node now. It is zero for a node that leads nothing.
func (r *Run) transferState(n Node) rollout.Transfer {
	attempts := r.transferAttempts(n)
	led := strings.Join(n.Leads(), " and ")
	if attempts.Count == 0 || led == "" {
		return rollout.Transfer{}
	}
	why := cmp.Or(attempts.Error, "the member still leads, or was elected again")
	if attempts.Count >= maxTransferAttempts {
		detail := condition.Long{Whole: fmt.Sprintf(" (%s), so the node in %s stays in service", why, n.Zone)}
		retry, _ := n.RetryTransfer(r.Confirmations)
		failure := condition.Of(condition.EtcdLeaderStuck, "etcd", n.Leads()[0], "count", attempts.Count, "detail", detail, "instance", n.Instance, "confirm", retry.ID)
		return rollout.Transfer{Failure: failure.Begun(attempts.Last)}
	}
	next := attempts.Last.Add(transferBackoff << (attempts.Count - 1))
	if !r.Now().Before(next) {
		return rollout.Transfer{}
	}
	return rollout.Transfer{Backoff: transferFailed(led, attempts.Count, why).Lasting(n.Leaving, next)}
}

func transferFailed(etcd string, attempt int, why string) condition.Condition {
	return condition.Of(condition.HandOverFailed, "etcd", etcd, "why", fmt.Sprintf("attempt %d of %d: %s", attempt, maxTransferAttempts, why))
}

// transferLeadership moves leadership of every etcd cluster away from the node. An attempt is recorded before it is made, so
// that it counts even if this process dies.
func (p *replacement) transferLeadership(ctx context.Context) error {
	before := p.transferAttempts(p.mine).Count
	attempts := TransferAttempts{Count: before + 1, Last: p.Now()}
	record := func() error {
		if !p.facts.Leads || p.facts.Downtime {
			return nil // there is nothing to transfer, unless an election has just happened
		}
		p.result.Acted = true
		return p.Writer.TagInstance(ctx, p.facts.ID, topology.TagLeadershipTransfer, attempts.String())
	}
	if err := record(); err != nil {
		return err
	}
	for _, m := range p.mine.Members {
		i := slices.IndexFunc(p.status.asked, func(c etcdclient.Cluster) bool { return c.Name == m.Etcd })
		if i < 0 || len(p.status.asked[i].Members) == 1 {
			continue
		}
		if err := p.Leadership.TransferLeadership(ctx, p.status.asked[i], m.Name, before); err != nil {
			attempts.Error = err.Error()
			return cmp.Or(record(), condition.Wait(transferFailed(m.Etcd, attempts.Count, attempts.Error)))
		}
	}
	return nil
}

// clearTransferAttempts removes the attempts of a rollout that no longer replaces the node, which would count against the next one.
func (r *Run) clearTransferAttempts(ctx context.Context, s Status) (err error) {
	for _, n := range s.Nodes {
		_, isOld := r.old(n.Group)
		goes := isOld || slices.Contains(r.broken, n.Group) || r.Plan.ReplacesMembersOf(n.Group)
		if n.transfers.Count > 0 && !goes && r.Paused.Code == "" {
			err = errors.Join(err, r.Writer.UntagInstance(ctx, n.Instance, topology.TagLeadershipTransfer))
		}
	}
	return err
}
