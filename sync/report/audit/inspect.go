package audit

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"
)

// Tampered is the result of a record in which a service reports that the log was tampered with.
const Tampered Result = "tampered"

// triggerInspection is the [Record.Trigger] of a service's reports about the log itself.
const triggerInspection = "inspection"

// An inspection compares one cluster's records with what this service remembers of them.
type inspection struct {
	// own is the key of this service.
	own string
	now time.Time

	// head is updated with what the inspection learns, and reports has the records in which to say what is wrong.
	head    clusterHead
	reports []Record
}

func (in *inspection) run(tree Tree, cluster string) error {
	// Without a record of its own, the service is new to the cluster or has lost its state. It takes the log as it is.
	if in.head.Link.Sequence == 0 {
		latest, err := readLatestRecord(tree, cluster)
		if err != nil {
			return err
		}
		if predecessor := latest.provenSigner(); predecessor != "" {
			in.head.Signers = []string{predecessor}
		}
		return nil
	}

	last, err := readRecord(tree, recordPath(cluster, in.head.Link.Sequence))
	if err != nil {
		return err
	}

	var added []hashedRecord
	for record, err := range readNewestFirst(tree, cluster) {
		if err != nil {
			return err
		}
		if record.Sequence <= in.head.Link.Sequence {
			break
		}
		added = append(added, record)
	}
	slices.Reverse(added)

	in.judgeRecords(last, added)
	return nil
}

// judgeRecords decides what to report. last is what the log now has in the place of head.Link, and added are the records after it.
func (in *inspection) judgeRecords(last hashedRecord, added []hashedRecord) {
	if last.SHA256 != in.head.Link.SHA256 {
		in.report(Tampered, "record %d of %s, which this service wrote, is gone from the notes or was edited", last.Sequence, last.Cluster)
	}

	// The signature decides, and not the spool, which lags behind after a kill, a failover or a lost response.
	var forged, foreign []hashedRecord
	signers := slices.Clone(in.head.Signers)
	origin := provenance{signer: last.provenSigner(), previous: last.Signer}
	for _, record := range added {
		if origin.admit(record) != "" {
			forged = append(forged, record)
			continue
		}

		// Each key is reported once, or two services would report each other's reports for ever.
		isKnown := record.Signer == "" || record.Signer == in.own || slices.Contains(signers, record.Signer)
		if !isKnown {
			foreign = append(foreign, record)
			signers = append(signers, record.Signer)
		}
	}
	in.head.Signers = signers[max(0, len(signers)-maxSigners):]

	if len(forged) > 0 {
		in.report(Tampered, "no service has signed %s", nameRecords(forged))
	}

	// An unknown key may be a forger's or another shard's. It is expected unless the cluster belongs to this service.
	if len(foreign) == 0 || !in.head.Owned {
		return
	}
	key := foreign[0].Signer
	in.report(Noticed, "the cluster's service did not write %s: the key %.12s is another service's, or a forger's", nameRecords(foreign), key)
}

// nameRecords names the first record and counts the rest, as in "record 7 of ha.example.com and 2 more".
func nameRecords(records []hashedRecord) string {
	name := fmt.Sprintf("record %d of %s", records[0].Sequence, records[0].Cluster)
	if len(records) == 1 {
		return name
	}
	return fmt.Sprintf("%s and %d more", name, len(records)-1)
}

// report adds a report. Its ID follows from its text, so a repeated push does not add it twice.
func (in *inspection) report(result Result, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	in.reports = append(in.reports, Record{
		ID:          sha256Hex([]byte(text)),
		Cluster:     in.head.Link.Cluster,
		Commit:      in.head.Commit,
		Trigger:     triggerInspection,
		Result:      result,
		Reason:      text,
		Maintenance: true,
		Began:       in.now,
		Ended:       in.now,
	})
}

// inspectChains inspects each cluster in heads, and updates its head there. It returns the reports, ready to be appended.
func (l *Log) inspectChains(tree Tree, heads map[string]clusterHead) ([]Record, error) {
	var all []Record
	for _, cluster := range slices.Sorted(maps.Keys(heads)) {
		in := inspection{own: l.signer.id, now: time.Now(), head: heads[cluster]}
		if err := in.run(tree, cluster); err != nil {
			return nil, fmt.Errorf("check the trail of %s: %w", cluster, err)
		}
		heads[cluster] = in.head

		for _, report := range in.reports {
			all = append(all, l.withDefaults(report))
		}
	}
	return all, nil
}

// Inspect checks the records of every cluster for which this service has written any, and reports those that it did not write. A
// push does the same, but only for its own clusters.
func (l *Log) Inspect(ctx context.Context) error {
	if err := l.pushMu.LockContext(ctx); err != nil {
		return fmt.Errorf("wait for a push of the audit log: %w", err)
	}
	defer l.pushMu.Unlock()

	l.store.Lock()
	heads := maps.Clone(l.spool.Heads)
	l.store.Unlock()

	maps.DeleteFunc(heads, func(_ string, head clusterHead) bool { return head.Commit == "" }) // a report needs a commit
	if len(heads) == 0 {
		return nil
	}

	pushed, err := l.inspectAndAppend(ctx, heads, nil)
	if err != nil {
		return err
	}
	return l.updateSpool(func(s *spool) {
		s.markPushed(pushed)
		l.views.forgetNotes()
	})
}

// Release says that a cluster's manifests have left this service. Records of other services are then expected, until this one
// changes the cluster again.
func (l *Log) Release(cluster string) error {
	l.store.Lock()
	isOwned := l.spool.Heads[cluster].Owned
	l.store.Unlock()
	if !isOwned {
		return nil
	}

	return l.updateSpool(func(s *spool) {
		head := s.Heads[cluster]
		head.Owned = false
		s.Heads[cluster] = head
	})
}
