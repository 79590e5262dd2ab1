package audit

import (
	"context"
	"fmt"
	"maps"
	"slices"
)

const (
	// recordsPerPage is how many records one [History] is made from, so that its cost does not grow with the log.
	recordsPerPage = 300
	// maxViews is the number of clusters whose newest page stays in memory.
	maxViews = 8
)

// A History is one page of a cluster's entries, as [Trail.Entries] has them. The caller must not modify it.
type History struct {
	// Entries are ordered from new to old. A record that is not pushed yet has no Sequence.
	Entries []Entry
	// Older selects the next page in [Log.History]. It is zero on the last one.
	Older int
}

// views is what a [Log] keeps for its readers.
type views struct {
	// revisions counts the changes of each cluster's records, and fetches how often the notes may have changed as a whole.
	revisions map[string]int
	fetches   int
	newest    map[string]view
	// wanted receives when a reader finds that the notes have not been fetched.
	wanted chan struct{}
}

// A view is the newest page of a cluster at one revision, and the pushed records that it was made from.
type view struct {
	History
	revision int
	pushed   []hashedRecord
}

func newViews() views {
	return views{revisions: map[string]int{}, newest: map[string]view{}, wanted: make(chan struct{}, 1)}
}

// forgetNotes must be called after a fetch that may have brought the changes of another writer.
func (v *views) forgetNotes() {
	v.fetches++
	clear(v.newest)
}

// Running returns the reconcile of a cluster that has begun and not ended.
func (l *Log) Running(cluster string) (Record, bool) {
	l.store.Lock()
	defer l.store.Unlock()
	record, begun := l.spool.InProgress[cluster]
	return record, begun
}

// Clusters returns the sorted names of the clusters for which this service has recorded anything.
func (l *Log) Clusters() []string {
	l.store.Lock()
	defer l.store.Unlock()

	names := slices.AppendSeq(slices.Collect(maps.Keys(l.spool.Heads)), maps.Keys(l.spool.InProgress))
	for _, message := range l.queue.Messages() {
		names = append(names, message.Content.Cluster)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// History returns the newest page of a cluster's entries if page is zero, and otherwise the one that [History.Older] has named. It
// makes no request, and includes what is not pushed yet. Beside an error, it returns what it knows without the notes.
func (l *Log) History(ctx context.Context, cluster string, page int) (History, error) {
	if !clusterNamePattern.MatchString(cluster) {
		return History{}, nil
	}
	if page > 0 {
		return l.readOlderPage(ctx, cluster, page)
	}

	// The queue is read first, because a concurrent push moves records from it to the notes.
	l.store.Lock()
	last, isKnown := l.views.newest[cluster]
	revision, fetches := l.views.revisions[cluster], l.views.fetches
	queued := slices.DeleteFunc(l.queue.Contents(), func(record Record) bool { return record.Cluster != cluster })
	l.store.Unlock()

	if fetches == 0 {
		select {
		case l.views.wanted <- struct{}{}:
		default: // a fetch is due already
		}
	}
	if isKnown && last.revision == revision {
		return last.History, nil
	}

	pushed, err := l.readNewestRecords(ctx, cluster, last.pushed)
	if err != nil {
		return newHistory(l.appendQueued(last.pushed, queued)), err
	}
	next := view{History: newHistory(l.appendQueued(pushed, queued)), revision: revision, pushed: pushed}

	l.store.Lock()
	defer l.store.Unlock()
	if !isKnown && len(l.views.newest) >= maxViews {
		clear(l.views.newest)
	}
	if l.views.fetches == fetches {
		l.views.newest[cluster] = next
	}
	return next.History, nil
}

// readNewestRecords returns one page of records, oldest first. It reads only those that follow the known ones.
func (l *Log) readNewestRecords(ctx context.Context, cluster string, known []hashedRecord) (records []hashedRecord, _ error) {
	err := l.cfg.Read(ctx, func(tree Tree) error {
		for record, err := range readNewestFirst(tree, cluster) {
			if err != nil {
				return err
			}
			if len(known) > 0 && *record.link() == *known[len(known)-1].link() {
				return nil
			}
			if records = append(records, record); len(records) == recordsPerPage {
				break
			}
		}
		known = nil
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read the trail of %s: %w", cluster, err)
	}

	slices.Reverse(records)
	records = slices.Concat(known, records)
	return records[max(0, len(records)-recordsPerPage):], nil
}

// appendQueued returns the pushed records, followed by the queued ones as they will be pushed.
func (l *Log) appendQueued(pushed []hashedRecord, queued []Record) []hashedRecord {
	chain := slices.Clone(pushed)
	for _, record := range queued {
		isSame := func(other hashedRecord) bool { return other.ID == record.ID && other.provenSigner() == l.signer.id }
		if slices.ContainsFunc(pushed, isSame) {
			continue
		}

		if len(chain) > 0 && chain[len(chain)-1].Signer != l.signer.id {
			record.TakesOverFrom = chain[len(chain)-1].Signer
		}
		signed, _ := l.signer.sign(record) // a record that was saved can be encoded
		data, _ := signed.encode()
		chain = append(chain, newHashedRecord(signed, data))
	}
	return chain
}

// readOlderPage returns the entries whose records come just before the one with the number before.
func (l *Log) readOlderPage(ctx context.Context, cluster string, before int) (History, error) {
	var chain []hashedRecord
	err := l.cfg.Read(ctx, func(tree Tree) error {
		older := 0
		for file, err := range listNewestFirst(tree, cluster) {
			if err != nil {
				return err
			}

			// The page before is read too. A rollout that has its result there would otherwise seem to be in progress.
			_, sequence, _ := parseRecordPath(file)
			if sequence-recordsPerPage >= before {
				continue
			}
			if sequence < before {
				older++
			}

			record, err := readRecord(tree, file)
			if err != nil {
				return err
			}
			if chain = append(chain, record); older == recordsPerPage {
				break
			}
		}
		return nil
	})
	if err != nil {
		return History{}, fmt.Errorf("read the trail of %s: %w", cluster, err)
	}

	slices.Reverse(chain)
	history := newHistory(chain)
	history.Entries = slices.DeleteFunc(history.Entries, func(entry Entry) bool { return entry.Sequence >= before })
	if history.Older >= before {
		history.Older = 0
	}
	return history, nil
}

// newHistory returns the page of some records of one cluster, which are ordered from old to new.
func newHistory(chain []hashedRecord) History {
	history := History{Entries: groupRecords(chain)}
	slices.SortStableFunc(history.Entries, func(a, b Entry) int { return a.Ended.Compare(b.Ended) })
	slices.Reverse(history.Entries)

	if len(chain) > 0 && chain[0].Sequence > 1 {
		history.Older = chain[0].Sequence
	}
	return history
}

// FetchWanted receives when [Log.History] has been called before the first [Log.Fetch] or [Log.Inspect]. A service that has just
// taken over has old notes, or none.
func (l *Log) FetchWanted() <-chan struct{} { return l.views.wanted }

// Fetch brings the notes that [Log.History] reads up to date.
func (l *Log) Fetch(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, pushTimeout)
	defer cancel()
	if err := l.cfg.Write(ctx, func(Tree) error { return nil }); err != nil {
		return err
	}

	l.store.Lock()
	l.views.forgetNotes()
	l.store.Unlock()

	l.cfg.OnChange()
	return nil
}
