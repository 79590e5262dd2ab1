package audit

import (
	"context"
	"fmt"
	"slices"
)

// LastApplied returns the commit of the cluster's last successful rollout, or "" if there is none.
func (l *Log) LastApplied(ctx context.Context, cluster string) (commit string, err error) {
	l.mu.Lock()
	backlog := slices.Clone(l.spool.Backlog)
	l.mu.Unlock()
	for _, record := range slices.Backward(backlog) {
		if record.Result == Succeeded && record.Cluster == cluster {
			return record.Commit, nil
		}
	}

	err = l.cfg.Write(ctx, func(tree Tree) error { // only reads
		for stored, err := range readNewestFirst(tree, cluster) {
			if err != nil {
				return err
			}
			if stored.Result == Succeeded && stored.provenSigner() != "" {
				commit = stored.Commit
				break
			}
		}
		return nil
	})
	if err != nil {
		return "", fmt.Errorf("read the trail of %s: %w", cluster, err)
	}
	return commit, nil
}
