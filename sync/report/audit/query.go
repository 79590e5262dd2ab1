package audit

import (
	"cmp"
	"context"
	"fmt"
	"slices"
)

// Identity returns the account, region and VPC in the cluster's newest genuine record. It is zero if no record has them.
func (l *Log) Identity(ctx context.Context, cluster string) (Identity, error) {
	l.store.Lock()
	head := l.spool.Heads[cluster]
	l.store.Unlock()

	var identity Identity
	err := l.cfg.Write(ctx, func(tree Tree) error { // only reads
		found, err := findIdentity(tree, cluster, head, l.signer.id)
		if err != nil {
			return err
		}

		if found != nil {
			identity = *found
		}
		return nil
	})
	if err != nil {
		return Identity{}, fmt.Errorf("read the trail of %s: %w", cluster, err)
	}
	return identity, nil
}

// findIdentity returns the identity in the cluster's newest record that has a valid signature, or nil. While the cluster belongs
// to this service, only the key own counts. A log in which no record is signed yet has only its newest identity to go by.
func findIdentity(tree Tree, cluster string, head clusterHead, own string) (*Identity, error) {
	var unproven *Identity
	isUnsigned := true
	for record, err := range readNewestFirst(tree, cluster) {
		if err != nil {
			return nil, err
		}

		signer := record.provenSigner()
		if signer == own || (signer != "" && !head.Owned) {
			return record.Identity, nil
		}
		isUnsigned = isUnsigned && record.isUnsigned()
		unproven = cmp.Or(unproven, record.Identity)
	}

	if !isUnsigned {
		return nil, nil
	}
	return unproven, nil
}

// Changes counts the distinct resources that any replica changed to apply the given commits, which must be the cluster's
// latest. It includes records that are not pushed yet. It excludes refused changes, repairs, and other work that no commit
// requested.
func (l *Log) Changes(ctx context.Context, cluster string, commits ...string) (int, error) {
	l.store.Lock()
	all := l.queue.Contents() // read first, because a concurrent push moves records from the backlog to the notes
	l.store.Unlock()

	err := l.cfg.Write(ctx, func(tree Tree) error { // only reads
		// Walk back from the newest record to the first reconcile of another commit.
		for stored, err := range readNewestFirst(tree, cluster) {
			if err != nil {
				return err
			}
			if stored.Manifest != "" && !slices.Contains(commits, stored.Commit) {
				break
			}
			all = append(all, stored.Record)
		}
		return nil
	})
	if err != nil {
		return 0, fmt.Errorf("read the trail of %s: %w", cluster, err)
	}
	return countChangedResources(all, cluster, commits), nil
}

// countChangedResources counts the distinct resources in the steps that applied the commits to the cluster.
func countChangedResources(records []Record, cluster string, commits []string) int {
	changed := map[string]bool{}
	for _, record := range records {
		appliesCommit := record.Cluster == cluster && slices.Contains(commits, record.Commit) && !record.Invocation.IsSet()
		if !appliesCommit || record.Maintenance || record.Result == Refused {
			continue
		}
		for _, step := range record.Steps {
			if step.Effect != "repair" {
				changed[step.Ref] = true
			}
		}
	}
	return len(changed)
}

// newestCommit returns the last commit that a rollout has applied. The record's own is the one that has caused it.
func (r Record) newestCommit() string {
	if len(r.Commits) == 0 {
		return r.Commit
	}
	return r.Commits[len(r.Commits)-1].Hash
}

// LastApplied returns the newest commit of the cluster's last rollout that has applied all commits, or "" if there is none.
func (l *Log) LastApplied(ctx context.Context, cluster string) (commit string, err error) {
	l.store.Lock()
	backlog := l.queue.Contents()
	l.store.Unlock()
	for _, record := range slices.Backward(backlog) {
		if record.Result == Succeeded && !record.Partial && record.Cluster == cluster {
			return record.newestCommit(), nil
		}
	}

	err = l.cfg.Write(ctx, func(tree Tree) error { // only reads
		for stored, err := range readNewestFirst(tree, cluster) {
			if err != nil {
				return err
			}
			if stored.Result == Succeeded && !stored.Partial && stored.provenSigner() != "" {
				commit = stored.newestCommit()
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
