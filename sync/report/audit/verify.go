package audit

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// A Trail is the audit trail as read from a clone of the repository.
type Trail struct {
	// Files are the files in the audit folder of the notes ref, by path.
	Files map[string][]byte
	// Notes are the texts of the Git notes, by commit hash.
	Notes map[string]string
	// Losses are the files that the history of the notes ref shows to have been deleted or changed.
	Losses []LostFile
	// IsShallow is set if the clone lacks part of the history of the notes ref, so that Losses may be incomplete.
	IsShallow bool
	// HasCommit reports whether the clone holds a commit.
	HasCommit func(commit string) bool
}

// A LostFile is a file of the trail that a later commit of the notes ref deleted or changed.
type LostFile struct {
	Path    string
	Changed bool
	Commit  string // the commit of the notes ref
	By      string
	When    time.Time
}

// A Finding is a sign that the trail was tampered with.
type Finding struct {
	Cluster  string `json:"cluster,omitempty"`
	Sequence int    `json:"sequence,omitempty"`
	Text     string `json:"text"` // a sentence
}

// A Report is the result of [Trail.Verify].
type Report struct {
	// Findings are sorted by cluster and sequence number. An intact trail has none.
	Findings []Finding `json:"findings"`
	// Unproven are the clusters whose service has reported records of another key, sorted. That key is a forger's, or the move to
	// another shard has overlapped. A key that takes over without such a report is only a caveat.
	Unproven []string `json:"unproven"`
	// Caveats are sentences about what cannot be judged. An intact trail can have them.
	Caveats []string `json:"notes"`
	// Heads name each cluster's newest record, sorted by cluster. An operator who stores them elsewhere can later detect that the
	// whole trail was rewritten.
	Heads []Link `json:"heads"`
}

// Verify checks the trail for tampering.
func (t Trail) Verify() Report {
	var report Report
	if t.IsShallow {
		report.Caveats = append(report.Caveats, "this clone lacks the history of the notes, which shows deleted records; "+
			"fetch it: git fetch --unshallow origin "+Ref)
	}

	v := newVerifier(t)
	isReport := func(record hashedRecord) bool { return record.Trigger == triggerInspection && record.Result == Noticed }
	for _, cluster := range slices.Sorted(maps.Keys(v.chains)) {
		chain := v.chains[cluster]
		v.checkClusterChain(cluster, chain)

		report.Caveats = append(report.Caveats, t.listCaveats(cluster, chain)...)
		report.Heads = append(report.Heads, *chain[len(chain)-1].link())
		if slices.ContainsFunc(chain, isReport) {
			report.Unproven = append(report.Unproven, cluster)
		}
	}
	v.checkGlobalChain()
	v.checkCommitNotes()
	v.reportLosses()

	slices.SortFunc(v.findings, func(a, b Finding) int {
		return cmp.Or(cmp.Compare(a.Cluster, b.Cluster), cmp.Compare(a.Sequence, b.Sequence), cmp.Compare(a.Text, b.Text))
	})
	report.Findings = slices.Compact(v.findings)
	return report
}

func (t Trail) listCaveats(cluster string, chain []hashedRecord) (caveats []string) {
	if unsigned := listUnsignedStart(chain); len(unsigned) > 0 {
		caveats = append(caveats, "no key proves who wrote "+nameRecords(unsigned)+", with which the log begins unsigned")
	}
	caveats = append(caveats, describeSigners(chain)...)

	for _, entry := range groupRecords(chain) {
		if !entry.Gap.IsZero() {
			caveats = append(caveats, fmt.Sprintf("record %d of %s is incomplete: %s", entry.Sequence, cluster, entry.Gap.Reason))
		}
	}

	// A shallow clone lacks nearly all commits, so only the first is named.
	if i := slices.IndexFunc(chain, t.lacksCommit); i >= 0 {
		caveats = append(caveats, fmt.Sprintf("record %d of %s is about commit %.12s, which is not in this clone",
			chain[i].Sequence, cluster, chain[i].Commit))
	}
	return caveats
}

func (t Trail) lacksCommit(record hashedRecord) bool {
	return t.HasCommit != nil && record.Commit != "" && !t.HasCommit(record.Commit)
}

// listUnsignedStart returns the records of a chain before the first that claims a signer.
func listUnsignedStart(chain []hashedRecord) []hashedRecord {
	if end := slices.IndexFunc(chain, func(record hashedRecord) bool { return !record.isUnsigned() }); end >= 0 {
		return chain[:end]
	}
	return chain
}

// describeSigners returns a sentence for each key that has taken over a cluster's chain.
func describeSigners(chain []hashedRecord) []string {
	var keys []string
	byKey := map[string][]hashedRecord{}
	var origin provenance
	for _, record := range chain {
		if origin.admit(record) != "" {
			continue // Verify reports it
		}
		if record.Signer != "" && byKey[record.Signer] == nil {
			keys = append(keys, record.Signer)
		}
		byKey[record.Signer] = append(byKey[record.Signer], record)
	}
	if len(keys) == 0 {
		return nil
	}

	var sentences []string
	for _, key := range keys[1:] {
		sentences = append(sentences, fmt.Sprintf("another service or a forger, with the key %.12s, wrote %s", key, nameRecords(byKey[key])))
	}
	return sentences
}

// A verifier collects the findings of one call of [Trail.Verify].
type verifier struct {
	trail    Trail
	chains   map[string][]hashedRecord // by cluster, sorted by sequence number
	byLink   map[Link]hashedRecord
	findings []Finding
}

// newVerifier returns a verifier that has decoded the trail's records.
func newVerifier(trail Trail) *verifier {
	v := &verifier{trail: trail, chains: map[string][]hashedRecord{}, byLink: map[Link]hashedRecord{}}
	v.decodeRecords()
	return v
}

func (v *verifier) addFinding(cluster string, sequence int, format string, args ...any) {
	v.findings = append(v.findings, Finding{Cluster: cluster, Sequence: sequence, Text: fmt.Sprintf(format, args...)})
}

// decodeRecords fills chains and byLink from the trail's files. A damaged record is reported, and keeps its position in the
// chain.
func (v *verifier) decodeRecords() {
	for _, name := range slices.Sorted(maps.Keys(v.trail.Files)) {
		if name == lastFile {
			continue
		}
		cluster, sequence, ok := parseRecordPath(name)
		if !ok {
			v.addFinding("", 0, "%s is not a record, and does not belong in the audit log", name)
			continue
		}

		data := v.trail.Files[name]
		text, hasLineBreak := strings.CutSuffix(string(data), "\n")
		record, err := decodeRecord([]byte(text))
		switch {
		case err != nil:
			v.addFinding(cluster, sequence, "record %d of %s was edited: %v", sequence, cluster, err)
		case !hasLineBreak:
			v.addFinding(cluster, sequence, "record %d of %s was edited: it does not end in one line break", sequence, cluster)
		case record.Cluster != cluster || record.Sequence != sequence:
			v.addFinding(cluster, sequence,
				"the file of record %d of %s contains record %d of %s",
				sequence, cluster, record.Sequence, record.Cluster)
		}

		hashed := hashedRecord{Record: record, SHA256: sha256Hex([]byte(text))}
		if record.Cluster == cluster && record.Sequence == sequence {
			hashed = newHashedRecord(record, data[:len(text)])
		}
		hashed.Cluster = cluster
		hashed.Sequence = sequence
		v.chains[cluster] = append(v.chains[cluster], hashed)
		v.byLink[*hashed.link()] = hashed
	}

	for _, chain := range v.chains {
		slices.SortFunc(chain, func(a, b hashedRecord) int { return cmp.Compare(a.Sequence, b.Sequence) })
	}
}

// checkClusterChain checks one cluster's records for gaps, broken hash links, forgeries and a service's reports. Times and IDs
// prove nothing: clocks differ, and a service that has lost its state may record an event twice.
func (v *verifier) checkClusterChain(cluster string, chain []hashedRecord) {
	var previous hashedRecord
	var origin provenance
	for _, record := range chain {
		v.reportGap(cluster, previous.Sequence+1, record.Sequence-1)
		if previous.Sequence == record.Sequence-1 && record.Previous != previous.SHA256 {
			v.addFinding(cluster, record.Sequence,
				"record %d of %s does not follow record %d: one of the two was edited or exchanged, or two services wrote",
				record.Sequence, cluster, record.Sequence-1)
		}

		if forgery := origin.admit(record); forgery != "" {
			v.addFinding(cluster, record.Sequence, "record %d of %s %s", record.Sequence, cluster, forgery)
		}
		if record.Result == Tampered {
			v.addFinding(cluster, record.Sequence, "record %d of %s reports tampering: %s", record.Sequence, cluster, record.Reason)
		}
		previous = record
	}
}

// reportGap reports the missing records from..to, if any, as a single finding. One forged file name could otherwise cause half a
// billion findings.
func (v *verifier) reportGap(cluster string, from, to int) {
	switch {
	case from == to:
		v.addFinding(cluster, from, "record %d of %s is missing", from, cluster)
	case from < to:
		v.addFinding(cluster, from, "records %d to %d of %s are missing", from, to, cluster)
	}
}

// checkGlobalChain checks the After links, by which each record names the one written just before it for any cluster. They
// must form a single chain. They reveal that a cluster's newest records were deleted, as soon as any cluster has a later
// record.
func (v *verifier) checkGlobalChain() {
	successors := map[Link]hashedRecord{}
	firstRecords := 0
	for _, record := range v.allRecords() {
		if record.After == nil {
			firstRecords++
			if firstRecords > 1 {
				v.addFinding(record.Cluster, record.Sequence,
					"record %d of %s says that it is the first of the whole trail, and is not",
					record.Sequence, record.Cluster)
			}
			continue
		}

		if _, exists := v.byLink[*record.After]; !exists {
			v.addFinding(record.After.Cluster, record.After.Sequence,
				"record %d of %s, after which record %d of %s was written, is missing or was edited",
				record.After.Sequence, record.After.Cluster, record.Sequence, record.Cluster)
		}
		if other, fork := successors[*record.After]; fork {
			v.addFinding(record.Cluster, record.Sequence,
				"the trail forks: record %d of %s and record %d of %s were both written right after record %d of %s",
				other.Sequence, other.Cluster, record.Sequence, record.Cluster, record.After.Sequence, record.After.Cluster)
		}
		successors[*record.After] = record
	}

	v.checkLastFile(successors)
}

func (v *verifier) allRecords() []hashedRecord {
	var all []hashedRecord
	for _, cluster := range slices.Sorted(maps.Keys(v.chains)) {
		all = append(all, v.chains[cluster]...)
	}
	return all
}

// checkLastFile checks that last.json is intact and names the only record that has no successor. successors maps each link to
// the record that was written right after it.
func (v *verifier) checkLastFile(successors map[Link]hashedRecord) {
	data, exists := v.trail.Files[lastFile]
	if !exists && len(v.chains) == 0 {
		return
	}

	last, isIntact := decodeLastFile(data)
	if !isIntact {
		v.addFinding("", 0, "%s, which names the last record, is missing or was edited", lastFile)
		return
	}

	if _, exists := v.byLink[last]; !exists {
		v.addFinding(last.Cluster, last.Sequence,
			"record %d of %s, the last one written, is missing or was edited",
			last.Sequence, last.Cluster)
	}
	if later, hasSuccessor := successors[last]; hasSuccessor {
		v.addFinding(later.Cluster, later.Sequence,
			"record %d of %s was written after the last one that %s names",
			later.Sequence, later.Cluster, lastFile)
	}

	for _, record := range v.allRecords() {
		if _, followed := successors[*record.link()]; !followed && *record.link() != last {
			v.addFinding(record.Cluster, record.Sequence,
				"no record was written after record %d of %s, and it is not the last one",
				record.Sequence, record.Cluster)
		}
	}
}

// decodeLastFile parses last.json. It returns false unless the file is byte for byte what Quorate writes.
func decodeLastFile(data []byte) (Link, bool) {
	var last Link
	if err := json.Unmarshal(data, &last); err != nil {
		return Link{}, false
	}

	reencoded, err := marshalCanonical(last)
	if err != nil {
		return Link{}, false
	}
	if string(reencoded)+"\n" != string(data) {
		return Link{}, false
	}
	return last, true
}

// checkCommitNotes checks that the note of each commit names exactly the newest record of each cluster about that commit.
func (v *verifier) checkCommitNotes() {
	type noteKey struct{ commit, cluster string }
	newest := map[noteKey]hashedRecord{}
	for _, record := range v.allRecords() {
		newest[noteKey{commit: record.Commit, cluster: record.Cluster}] = record
	}

	for _, commit := range slices.Sorted(maps.Keys(v.trail.Notes)) {
		for text := range strings.Lines(v.trail.Notes[commit]) {
			link, ok := parseNoteLine(strings.TrimRight(text, "\n"))
			if !ok {
				continue
			}

			key := noteKey{commit: commit, cluster: link.Cluster}
			if record, exists := newest[key]; !exists || *record.link() != link {
				v.addFinding(link.Cluster, link.Sequence,
					"the note of commit %.12s names record %d of %s, which is missing, was edited, or is not the newest about it",
					commit, link.Sequence, link.Cluster)
			}
			delete(newest, key)
		}
	}

	// No note has named the records that are left.
	for key, record := range newest {
		v.addFinding(key.cluster, record.Sequence,
			"the note of commit %.12s does not name record %d of %s, which is about it",
			key.commit, record.Sequence, key.cluster)
	}
}

// reportLosses reports each file that was deleted or changed. Changes of last.json are normal.
func (v *verifier) reportLosses() {
	for _, loss := range v.trail.Losses {
		if loss.Path == lastFile && loss.Changed {
			continue
		}

		verb := "deleted"
		if loss.Changed {
			verb = "changed"
		}
		event := fmt.Sprintf("was %s by %s at %s, in commit %.12s of the notes",
			verb, loss.By, loss.When.UTC().Format(time.RFC3339), loss.Commit)

		if cluster, sequence, isRecord := parseRecordPath(loss.Path); isRecord {
			v.addFinding(cluster, sequence, "record %d of %s %s", sequence, cluster, event)
		} else {
			v.addFinding("", 0, "%s %s", loss.Path, event)
		}
	}
}
