package audit

import (
	"context"
	"fmt"
	"slices"
)

// LastApplied returns the newest commit that a successful rollout of the cluster names, or "" if there is none.
func (l *Log) LastApplied(ctx context.Context, cluster string) (commit string, err error) {
	l.mu.Lock()
	backlog := slices.Clone(l.spool.Backlog)
	l.mu.Unlock()
	for _, record := range slices.Backward(backlog) {
		if commit := record.lastApplied(); commit != "" && record.Cluster == cluster {
			return commit, nil
		}
	}

	err = l.cfg.Write(ctx, func(tree Tree) error { // only reads
		for stored, err := range readNewestFirst(tree, cluster) {
			if err != nil {
				return err
			}
			if applied := stored.lastApplied(); applied != "" && stored.provenSigner() != "" {
				commit = applied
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

func (r Record) lastApplied() string {
	if r.Result != Succeeded || len(r.Commits) == 0 {
		return ""
	}
	return r.Commits[len(r.Commits)-1].Hash
}
