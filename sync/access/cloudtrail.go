package access

import (
	"context"
	"time"

	"github.com/quorate/quorate/actual/history"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile/drift"
)

// Events returns a function that queries CloudTrail for who changed a resource of the cluster.
func (a *Accounts) Events(ctx context.Context, cluster desired.Cluster) (drift.Events, error) {
	opened, err := a.clusterClients(ctx, cluster)
	if err != nil {
		return nil, err
	}

	past := history.FromClients(opened.reader)
	return func(ctx context.Context, kind topology.Kind, id string, since time.Time) ([]drift.Event, error) {
		changes, err := past.Changes(ctx, kind.EventRegion(cluster.Region), id, since)
		if err != nil {
			return nil, err
		}

		var events []drift.Event
		for _, change := range changes {
			events = append(events, drift.Event(change))
		}
		return events, nil
	}, nil
}
