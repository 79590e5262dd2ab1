package audit

import (
	"bytes"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/test/framework/testsize"
)

// fakeNotes is an in-memory notes ref.
type fakeNotes struct {
	files map[string][]byte
	notes map[string]string
}

func newFakeNotes() *fakeNotes { return &fakeNotes{map[string][]byte{}, map[string]string{}} }

func (s *fakeNotes) Names(dir string) ([]string, error) {
	names := map[string]bool{}
	for name := range s.files {
		if below, ok := strings.CutPrefix(name, dir+"/"); ok {
			first, _, _ := strings.Cut(below, "/")
			names[first] = true
		}
	}
	return slices.Sorted(maps.Keys(names)), nil
}

func (s *fakeNotes) Read(name string) ([]byte, error) {
	data, ok := s.files[name]
	if !ok {
		return nil, fs.ErrNotExist
	}
	return data, nil
}

func (s *fakeNotes) Put(name string, data []byte) error {
	s.files[name] = data
	return nil
}

func (s *fakeNotes) EditNote(commit string, edit func(string) string) error {
	s.notes[commit] = edit(s.notes[commit])
	return nil
}

func (s *fakeNotes) Annotated() ([]string, error) { return slices.Sorted(maps.Keys(s.notes)), nil }

func (s *fakeNotes) Note(commit string) (string, error) { return s.notes[commit], nil }

var testSigner = newSigner("secret")

var morning = time.Date(2026, 3, 1, 8, 0, 0, 0, time.UTC)

// nthRecord returns a record for the cluster. Its ID, commit and times are derived from n.
func nthRecord(cluster string, n int) Record {
	return Record{
		ID: fmt.Sprintf("%s-%d", cluster, n), Cluster: cluster, Commit: strings.Repeat(string("abcdef"[n%3]), 40), Author: "Ada",
		Trigger: "poll", Manifest: "11", Plan: "22", Result: Changed, Holder: "host/1", Version: "1.0",
		Began: morning.Add(time.Duration(n) * time.Minute), Ended: morning.Add(time.Duration(n)*time.Minute + 30*time.Second),
		Steps: []Step{{Ref: "vpc/" + cluster, Effect: "create", State: "done", Milliseconds: int64(n), Requests: []Request{{Operation: "CreateVpc", ID: fmt.Sprint("id-", n)}},
			Quorum: &Quorum{Cluster: "main", Answer: "proceed", Voters: 3, HealthyNow: 3, HealthyAfter: 2, Majority: 2}}},
	}.normalize()
}

// trailOf returns a trail with the given number of records, which rotate through the clusters.
func trailOf(t *testing.T, records int, clusters ...string) Trail {
	t.Helper()
	s := newFakeNotes()
	for n := range records {
		s.notes[strings.Repeat("a", 40)] += "quorate/apply/x: success: a status (2026-03-01T08:00:00Z)\n"
		if _, err := appendRecord(s, nthRecord(clusters[n%len(clusters)], n), clusterHead{}, testSigner); err != nil {
			t.Fatal(err)
		}
	}
	trail, err := Load(s)
	if err != nil {
		t.Fatal(err)
	}
	return trail
}

func (t Trail) copy() Trail {
	out := t
	out.Files, out.Notes = map[string][]byte{}, maps.Clone(t.Notes)
	for name, data := range t.Files {
		out.Files[name] = bytes.Clone(data)
	}
	return out
}

func TestUntamperedTrailHasNoFindings(t *testing.T) {
	trail := trailOf(t, 25, "ha.example.com", "small.example.com", "repository")
	if found := trail.Verify().Findings; len(found) > 0 {
		t.Errorf("findings = %v, want none", found)
	}
	if found := (Trail{}).Verify().Findings; len(found) > 0 {
		t.Errorf("empty trail: findings = %v, want none", found)
	}
	if n := len(trail.Records()); n != 25 {
		t.Errorf("%d records, want 25", n)
	}
}

// byteMutations are the ways to corrupt a file at a given offset.
var byteMutations = []func(data []byte, at int) []byte{
	func(data []byte, at int) []byte { data[at] ^= 0x01; return data },
	func(data []byte, at int) []byte { data[at] ^= 0x20; return data },
	func(data []byte, at int) []byte { data[at] ^= 0x80; return data },
	func(data []byte, at int) []byte { return slices.Delete(data, at, at+1) },
	func(data []byte, at int) []byte { return slices.Insert(data, at, ' ') },
}

// The test corrupts each byte of each file, and drops, duplicates and swaps each record.
func TestAnySingleMutationIsDetected(t *testing.T) {
	testsize.Large(t)
	intact := trailOf(t, 5, "ha.example.com", "small.example.com")
	names := slices.Sorted(maps.Keys(intact.Files))
	wantDetected := func(what string, mutate func(Trail)) {
		t.Helper()
		broken := intact.copy()
		mutate(broken)
		if len(broken.Verify().Findings) == 0 {
			t.Errorf("Verify did not detect: %s", what)
		}
	}
	for i, name := range names {
		wantDetected("dropped "+name, func(b Trail) { delete(b.Files, name) })
		for at := range intact.Files[name] {
			mutation := (at + i) % len(byteMutations) // each byte once, and each mutation at many offsets
			wantDetected(fmt.Sprintf("byte %d of %s, in way %d", at, name, mutation), func(b Trail) { b.Files[name] = byteMutations[mutation](b.Files[name], at) })
		}
		for _, other := range names[i+1:] {
			wantDetected("exchanged "+name+" and "+other, func(b Trail) { b.Files[name], b.Files[other] = b.Files[other], b.Files[name] })
		}
		wantDetected("doubled "+name, func(b Trail) { b.Files[path.Dir(name)+"/999.json"] = b.Files[name] })
		wantDetected("doubled "+name+" elsewhere", func(b Trail) { b.Files[Root+"/records/third.example.com/00000/001.json"] = b.Files[name] })
	}
}

// Only the audit lines of a note are verified. The commit statuses in the same note are not part of the trail.
func TestAnyEditOfAnAuditLineInANoteIsDetected(t *testing.T) {
	intact := trailOf(t, 5, "ha.example.com", "small.example.com")
	for commit, note := range intact.Notes {
		for text := range strings.Lines(note) {
			if !strings.HasPrefix(text, "audit: ") {
				continue
			}
			for at := range len(text) - 1 {
				broken := intact.copy()
				broken.Notes[commit] = strings.Replace(note, text, text[:at]+"~"+text[at+1:], 1)
				if len(broken.Verify().Findings) == 0 {
					t.Errorf("Verify did not detect a change to byte %d of %q", at, text)
				}
			}
		}
	}
}

// forge returns a copy of the trail in which edit was applied to the cluster's record with the sequence number from. It updates
// the hashes in the cluster's later records and in the notes to match.
func forge(t *testing.T, intact Trail, cluster string, from int, edit func(*Record)) Trail {
	t.Helper()
	b := intact.copy()
	previous := ""
	for n := from; b.Files[recordPath(cluster, n)] != nil; n++ {
		r, err := decodeRecord(bytes.TrimSuffix(b.Files[recordPath(cluster, n)], []byte("\n")))
		if err != nil {
			t.Fatal(err)
		}
		if n == from {
			edit(&r)
		} else {
			r.Previous = previous
		}
		data, err := r.encode()
		if err != nil {
			t.Fatal(err)
		}
		b.Files[recordPath(cluster, n)] = append(data, '\n')
		old := *hashedRecord{Record: r, SHA256: sha256Hex(bytes.TrimSuffix(intact.Files[recordPath(cluster, n)], []byte("\n")))}.link()
		previous = sha256Hex(data)
		b.Notes[r.Commit] = strings.ReplaceAll(b.Notes[r.Commit], formatNoteLine(old), formatNoteLine(Link{cluster, n, previous}))
	}
	return b
}

// The forger knows the format, and repairs the cluster's hash chain and the notes after the edit. The records of other clusters
// still refer to the original hash.
func TestRewrittenChainIsDetectedThroughOtherClusters(t *testing.T) {
	intact := trailOf(t, 9, "ha.example.com", "small.example.com")
	forged := forge(t, intact, "ha.example.com", 2, func(r *Record) { r.Author = "Eve" })
	text := fmt.Sprint(forged.Verify().Findings)
	if !strings.Contains(text, "record 2 of ha.example.com, after which record 2 of small.example.com was written, is missing or was edited") {
		t.Errorf("the expected finding is missing from %s", text)
	}
}

// Dropping a cluster's last record is detected even if the notes are cleared too, because a later record or last.json refers to
// it.
func TestDroppingTheLastRecordOfAClusterIsDetected(t *testing.T) {
	intact := trailOf(t, 9, "ha.example.com", "small.example.com") // ends with record 5 of ha.example.com
	for cluster, sequence := range map[string]int{"ha.example.com": 5, "small.example.com": 4} {
		b := intact.copy()
		delete(b.Files, recordPath(cluster, sequence))
		for commit := range b.Notes {
			b.Notes[commit] = ""
		}
		if text := fmt.Sprint(b.Verify().Findings); !strings.Contains(text, fmt.Sprintf("record %d of %s", sequence, cluster)) {
			t.Errorf("dropping the last record of %s was not detected; findings: %s", cluster, text)
		}
	}
}

func TestFindingMessages(t *testing.T) {
	intact := trailOf(t, 9, "ha.example.com", "small.example.com")
	ha := func(n int) string { return recordPath("ha.example.com", n) }
	for name, c := range map[string]struct {
		mutate func(Trail) Trail
		want   string
	}{
		"edited": {func(b Trail) Trail {
			b.Files[ha(2)] = bytes.Replace(b.Files[ha(2)], []byte("Ada"), []byte("Eve"), 1)
			return b
		}, "record 3 of ha.example.com does not follow record 2: one of the two was edited or exchanged, or two services wrote"},
		"a field more": {func(b Trail) Trail {
			b.Files[ha(2)] = bytes.Replace(b.Files[ha(2)], []byte("{"), []byte(`{"a":1,`), 1)
			return b
		}, "record 2 of ha.example.com is forged or was edited: it has no valid signature"},
		"dropped":        {func(b Trail) Trail { delete(b.Files, ha(2)); return b }, "record 2 of ha.example.com is missing"},
		"moved":          {func(b Trail) Trail { b.Files[ha(2)], b.Files[ha(3)] = b.Files[ha(3)], b.Files[ha(2)]; return b }, "the file of record 2 of ha.example.com contains record 3 of ha.example.com"},
		"something else": {func(b Trail) Trail { b.Files[Root+"/readme"] = nil; return b }, "audit/readme is not a record, and does not belong in the audit log"},
		"lost": {func(b Trail) Trail {
			b.Losses = []LostFile{{Path: ha(7), Commit: strings.Repeat("c", 40), By: "Eve", When: morning}}
			return b
		}, "record 7 of ha.example.com was deleted by Eve at 2026-03-01T08:00:00Z, in commit cccccccccccc of the notes"},
		"a fork": {func(b Trail) Trail {
			return forge(t, b, "ha.example.com", 5, func(r *Record) { r.After = &Link{"ha.example.com", 4, ""} })
		}, "record 4 of ha.example.com, after which record 5 of ha.example.com was written, is missing or was edited"},
		"no end": {func(b Trail) Trail { delete(b.Files, lastFile); return b }, "audit/last.json, which names the last record, is missing or was edited"},
	} {
		t.Run(name, func(t *testing.T) {
			found := c.mutate(intact.copy()).Verify().Findings
			if !slices.ContainsFunc(found, func(f Finding) bool { return f.Text == c.want }) {
				t.Errorf("no %q among %v", c.want, found)
			}
		})
	}
}

// Merging the notes by hand can cause such a fork.
func TestForkByIndependentWritersIsDetected(t *testing.T) {
	a := newFakeNotes()
	if _, err := appendRecord(a, nthRecord("ha.example.com", 0), clusterHead{}, testSigner); err != nil {
		t.Fatal(err)
	}
	b := &fakeNotes{maps.Clone(a.files), maps.Clone(a.notes)}
	for _, w := range []struct {
		on *fakeNotes
		r  Record
	}{{a, nthRecord("ha.example.com", 1)}, {b, nthRecord("small.example.com", 2)}} {
		if _, err := appendRecord(w.on, w.r, clusterHead{}, testSigner); err != nil {
			t.Fatal(err)
		}
	}
	for name, data := range b.files {
		if a.files[name] == nil {
			a.files[name] = data
		}
	}
	trail, err := Load(a)
	if err != nil {
		t.Fatal(err)
	}
	if text := fmt.Sprint(trail.Verify().Findings); !strings.Contains(text, "the trail forks: record 2 of ha.example.com and record 1 of small.example.com were both written right after record 1 of ha.example.com") {
		t.Errorf("the expected finding is missing from %s", text)
	}
}

func TestRecordsAreBoundedAndPrintable(t *testing.T) {
	r := nthRecord("ha.example.com", 1)
	r.Reason = strings.Repeat("long ", 1000) + "\x1b[31m\u2028"
	r.Author = "A\x00d\u202ea\n"
	for range 600 {
		r.Steps = append(r.Steps, r.Steps[0])
	}
	r = r.normalize()
	if len(r.Steps) != maxSteps || r.Omitted != 101 || len([]rune(r.Reason)) > maxText || r.Author != "Ada" {
		t.Errorf("got %d steps, %d omitted, a reason of %d bytes and author %q; want maxSteps, 101, at most maxText runes and Ada", len(r.Steps), r.Omitted, len(r.Reason), r.Author)
	}
	data, err := r.encode()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := decodeRecord(data); err != nil {
		t.Errorf("cannot decode the encoded record: %v", err)
	}
}

func TestRecordsAreShardedIntoFoldersOfAThousand(t *testing.T) {
	testsize.Large(t)
	for sequence, want := range map[int]string{1: "00000/001", 999: "00000/999", 1000: "00001/000", 123_456_789: "123456/789"} {
		name := recordPath("ha.example.com", sequence)
		if name != "audit/records/ha.example.com/"+want+".json" {
			t.Errorf("record %d has the unexpected path %s", sequence, name)
		}
		if cluster, n, ok := parseRecordPath(name); !ok || cluster != "ha.example.com" || n != sequence {
			t.Errorf("%s was wrongly parsed as record %d of %s", name, n, cluster)
		}
	}
	s := newFakeNotes()
	for n := range 1005 {
		if _, err := appendRecord(s, nthRecord("ha.example.com", n), clusterHead{}, testSigner); err != nil {
			t.Fatal(err)
		}
	}
	trail, err := Load(s)
	if err != nil {
		t.Fatal(err)
	}
	if found := trail.Verify().Findings; len(found) > 0 || trail.Verify().Heads[0].Sequence != 1005 {
		t.Errorf("got findings %v and heads %v, want no findings and sequence 1005", found, trail.Verify().Heads)
	}
}

func TestAStrayFileDoesNotRestartTheSequence(t *testing.T) {
	for _, stray := range []string{"README.md", "00000/002.json.orig", "00001/notes.txt"} {
		notes := newFakeNotes()
		if err := notes.Put(recordsDir+"/a/"+stray, []byte("stray")); err != nil {
			t.Fatal(err)
		}

		for want := 1; want <= 3; want++ {
			stored, err := appendRecord(notes, nthRecord("a", want), clusterHead{}, testSigner)
			if err != nil {
				t.Fatal(err)
			}
			if stored.Sequence != want {
				t.Errorf("beside %s, record %d has the sequence number %d", stray, want, stored.Sequence)
			}
		}
	}
}

// FuzzVerify checks that arbitrary bytes neither make Verify panic nor are accepted as a record.
func FuzzVerify(f *testing.F) {
	f.Add([]byte(`{"format":1}`), "audit/records/a.b/00000/001.json")
	f.Add([]byte(`{}`), lastFile)
	f.Fuzz(func(t *testing.T, data []byte, name string) {
		trail := Trail{Files: map[string][]byte{name: data}, Notes: map[string]string{strings.Repeat("a", 40): string(data)}}
		if len(trail.Verify().Findings) == 0 {
			t.Errorf("%q at %q was accepted as a valid trail", data, name)
		}
	})
}

func TestRandomValidTrailsHaveNoFindings(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 20 {
		s := newFakeNotes()
		for n := range 1 + random.IntN(40) {
			cluster := fmt.Sprintf("c%d.example.com", random.IntN(4))
			if _, err := appendRecord(s, nthRecord(cluster, n), clusterHead{}, testSigner); err != nil {
				t.Fatal(err)
			}
		}
		trail, err := Load(s)
		if err != nil {
			t.Fatal(err)
		}
		if found := trail.Verify().Findings; len(found) > 0 {
			t.Fatalf("findings = %v, want none", found)
		}
	}
}
