package input

import (
	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/confirm"
)

// MaxTransferAttempts lets each of the other two members of a usual etcd cluster be tried twice as the new leader.
const MaxTransferAttempts = 4

// RetryTransfer returns what a user must confirm to reset the leadership transfer attempts. stuck reports that all attempts are
// used up.
func RetryTransfer(scope confirm.Scope, node health.Node) (request confirm.Request, stuck bool) {
	request = scope.Request(
		confirm.Retry,
		"try again to move etcd's leadership off "+node.Instance,
		node.Instance,
		confirm.TimeFact(node.Transfers.Last),
	)
	return request, node.Transfers.Count >= MaxTransferAttempts
}

// TransferAttempts returns the attempts to move etcd leadership off the node. Used-up attempts are reset if a user has confirmed
// a retry and the cluster is not paused.
func (in Cluster) TransferAttempts(node health.Node) actual.TransferAttempts {
	retry, stuck := RetryTransfer(in.Confirmations, node)
	if stuck && retry.Confirmed && !in.Paused.IsSet() {
		return actual.TransferAttempts{}
	}
	return node.Transfers
}
