package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/topology"
)

// Leadership transfers leadership between etcd members. [etcdclient.Prober] implements it.
type Leadership interface {
	// TransferLeadership moves leadership away from the member, if it has it, to a healthy one that has caught up. attempt
	// counts from 0, and each one tries another member.
	TransferLeadership(ctx context.Context, cluster etcdstatus.Cluster, member string, attempt int) error
}

// transferBackoff is the wait after the first attempt to transfer leadership. It doubles with each further attempt.
const transferBackoff = 15 * time.Second

// transferState returns the backoff or failure that prevents another leadership transfer. It is zero if an attempt may be made
// now, or if the node leads no etcd cluster.
func (c ControlPlane) transferState(node health.Node) Transfer {
	attempts := c.Input.TransferAttempts(node)
	led := strings.Join(node.LedEtcdClusters(), " and ")
	if attempts.Count == 0 || led == "" {
		return Transfer{}
	}

	why := cmp.Or(attempts.Error, "the member still leads, or was elected again")
	if attempts.Count >= input.MaxTransferAttempts {
		detail := condition.Long{Whole: fmt.Sprintf(" (%s), so the node in %s stays in service", why, node.Zone)}
		retry, _ := input.RetryTransfer(c.Input.Confirmations, node)
		failure := condition.Of(condition.EtcdLeaderStuck,
			"etcd", node.LedEtcdClusters()[0],
			"count", attempts.Count,
			"detail", detail,
			"instance", node.Instance,
			"confirm", retry.ID,
		)
		return Transfer{Failure: failure.WithSince(attempts.Last)}
	}

	next := attempts.Last.Add(transferBackoff << (attempts.Count - 1))
	if !c.Now().Before(next) {
		return Transfer{}
	}
	return Transfer{Backoff: transferFailed(led, attempts.Count, why).WithPeriod(node.Leaving, next)}
}

func transferFailed(etcd string, attempt int, why string) condition.Condition {
	return condition.Of(condition.HandOverFailed,
		"etcd", etcd,
		"why", fmt.Sprintf("attempt %d of %d: %s", attempt, input.MaxTransferAttempts, why),
	)
}

// transferLeadership moves leadership of every etcd cluster away from the node. An attempt is recorded before it is made, so
// that it counts even if this process dies.
func (r *replacer) transferLeadership(ctx context.Context) error {
	previous := r.Input.TransferAttempts(r.node).Count
	attempts := actual.TransferAttempts{Count: previous + 1, Last: r.Now()}
	record := func() error {
		if !r.facts.HostsLeader || r.facts.Downtime {
			return nil // there is nothing to transfer, unless an election has just happened
		}
		r.result.Acted = true
		return r.Do(ctx, action.TagInstance{
			Instance: r.facts.ID,
			Key:      topology.TagLeadershipTransfer,
			Value:    attempts.String(),
		})
	}

	if err := record(); err != nil {
		return err
	}

	for _, member := range r.node.Members {
		endpoints := r.status.EndpointsOf(member.Etcd)
		if len(endpoints.Members) == 1 {
			continue
		}
		if err := r.Leadership.TransferLeadership(ctx, endpoints, member.Name, previous); err != nil {
			attempts.Error = err.Error()
			if err := record(); err != nil {
				return err
			}
			return condition.Wait(transferFailed(member.Etcd, attempts.Count, attempts.Error))
		}
	}
	return nil
}

// clearTransferAttempts removes the transfer attempts tag from nodes that are no longer to be replaced. The attempts would
// otherwise count against the next rollout.
func (c ControlPlane) clearTransferAttempts(ctx context.Context, status health.ControlPlane) error {
	if c.Input.Paused.IsSet() {
		return nil
	}

	var errs []error
	for _, node := range status.Nodes {
		_, isOld := c.Input.OutdatedInstance(node.Group)
		isReplaced := isOld || slices.Contains(c.Broken, node.Group) || c.Input.Plan.ReplacesMembersOf(node.Group)
		if node.Transfers.Count > 0 && !isReplaced {
			errs = append(errs, c.Do(ctx, action.UntagInstance{Instance: node.Instance, Key: topology.TagLeadershipTransfer}))
		}
	}
	return errors.Join(errs...)
}
