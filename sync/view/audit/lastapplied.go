package audit

import (
	"context"
	"fmt"
	"slices"
)

// maxSearchedRecords bounds the search for a cluster's last successful rollout. Rolling 1,000 nodes leaves fewer records.
const maxSearchedRecords = 5000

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
		latest, err := readLatestRecord(tree, cluster)
		if err != nil {
			return err
		}

		for n := latest.Sequence; commit == "" && n > max(0, latest.Sequence-maxSearchedRecords); n-- {
			stored, err := readRecord(tree, recordPath(cluster, n))
			if err != nil {
				return err
			}
			commit = stored.lastApplied()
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
