package audit

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/sync/git/changelog"
	"github.com/quorate/quorate/sync/state/outbox"
	"github.com/quorate/quorate/test/framework/statetest"
)

// A notesFixture is one notes ref, and the services that write the records of the cluster "ha" to it.
type notesFixture struct {
	t     *testing.T
	notes *fakeNotes
	// service owns the cluster, and has its state in stateFile.
	service   *Log
	stateFile string
	// responseErr is what a push returns after it has taken effect.
	responseErr error
	reports     []string
	changes     int
}

var genuineIdentity = Identity{Account: "111111111111"}

// newNotesFixture returns a notesFixture in which record 1 is a change by the service.
func newNotesFixture(t *testing.T) *notesFixture {
	s := &notesFixture{t: t, notes: newFakeNotes(), stateFile: filepath.Join(t.TempDir(), "audit.json")}
	s.service = s.open(s.stateFile)

	first := nthRecord("ha", 0)
	first.Identity = &genuineIdentity
	s.must(s.service.Record(t.Context(), first))
	return s
}

func (s *notesFixture) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *notesFixture) open(stateFile string) *Log {
	return Open(Config{
		Outbox: outbox.New(),
		State:  statetest.Document(s.t, stateFile),
		Holder: fmt.Sprint("host/", s.changes),
		OnReport: func(report Record) {
			s.reports = append(s.reports, fmt.Sprintf("%s: %s", report.Result, report.Reason))
		},
		Write: func(_ context.Context, change func(Tree) error) error {
			return errors.Join(change(s.notes), s.responseErr)
		},
	})
}

func (s *notesFixture) openAnother() *Log { return s.open(filepath.Join(s.t.TempDir(), "audit.json")) }

func (s *notesFixture) change(by *Log) {
	s.changes++
	if err := by.Record(s.t.Context(), nthRecord("ha", s.changes)); !errors.Is(err, s.responseErr) {
		s.t.Fatal(err)
	}
}

// appendCopy appends an edited copy of the newest record, with correct links.
func (s *notesFixture) appendCopy(edit func(*Record)) {
	latest, err := readLatestRecord(s.notes, "ha")
	s.must(err)

	record := latest.Record
	record.Sequence++
	record.Previous = latest.SHA256
	record.After = latest.link()
	edit(&record)

	_, err = writeRecord(s.notes, record)
	s.must(err)
}

func (s *notesFixture) trail() Trail {
	trail, err := Load(s.notes)
	s.must(err)
	return trail
}

func TestAnUntouchedLogRaisesNoAlarm(t *testing.T) {
	for name, play := range map[string]func(*notesFixture){
		"after a restart, a status began before the last record ended": func(s *notesFixture) {
			s.change(s.service)
			s.service = s.open(s.stateFile)

			status := nthRecord("ha", 30)
			status.Result = StatusChanged
			status.Began = morning
			s.must(s.service.Append(status))
		},
		"the clock is set back during a reconcile": func(s *notesFixture) {
			record := nthRecord("ha", 30)
			record.Ended = morning
			s.must(s.service.Append(record))
		},
		"the response to a push is lost": func(s *notesFixture) {
			s.responseErr = errors.New("connection reset")
			s.change(s.service)
			s.responseErr = nil
		},
		"the next leader has a stale spool": func(s *notesFixture) {
			stale, err := os.ReadFile(s.stateFile)
			s.must(err)
			s.change(s.service)
			s.change(s.service)

			s.must(os.WriteFile(s.stateFile, stale, 0o600))
			s.service = s.open(s.stateFile)
		},
		"the state is lost, and an event is recorded again": func(s *notesFixture) {
			s.service = s.openAnother()
			s.must(s.service.Append(nthRecord("ha", 0)))
		},
		"the cluster moves to another shard and returns": func(s *notesFixture) {
			other := s.openAnother()
			s.must(s.service.Release("ha"))
			s.change(other)
			s.must(other.Release("ha"))

			s.change(s.service)
			s.must(other.Inspect(s.t.Context()))
		},
		"the old shard writes after the new one has taken over": func(s *notesFixture) {
			old := s.service
			s.must(old.Release("ha"))
			s.service = s.openAnother()
			s.change(s.service)
			s.change(old)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newNotesFixture(t)
			play(s)
			s.change(s.service)

			if len(s.reports) > 0 {
				t.Errorf("the service reported %q", s.reports)
			}
			if findings := s.trail().Verify().Findings; len(findings) > 0 {
				t.Errorf("findings = %v, want none", findings)
			}
		})
	}
}

func TestAnAppendedRecordIsReportedOnceAndChangesNothing(t *testing.T) {
	eve := newSigner("eve")
	for name, c := range map[string]struct {
		sign         func(*Record)
		wantReport   string
		wantFindings int
	}{
		"it has the signature of another record": {
			sign:         func(*Record) {},
			wantReport:   "tampered: no service has signed record 2 of ha",
			wantFindings: 2,
		},
		"it has no signature": {
			sign:         func(r *Record) { r.Signer, r.Signature = "", "" },
			wantReport:   "tampered: no service has signed record 2 of ha",
			wantFindings: 2,
		},
		"a stranger has signed it": {
			sign:         func(r *Record) { *r, _ = eve.sign(*r) },
			wantReport:   "tampered: no service has signed record 2 of ha",
			wantFindings: 2,
		},
		"a stranger claims to take over": {
			sign: func(r *Record) {
				r.TakesOverFrom = r.Signer
				*r, _ = eve.sign(*r)
			},
			wantReport: "noticed: the cluster's service did not write record 2 of ha: the key " + eve.id[:12] + " is another service's, or a forger's",
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newNotesFixture(t)
			s.appendCopy(func(r *Record) {
				r.ID = nthRecord("ha", 1).ID // that of the service's next record
				r.Identity = &Identity{}
				c.sign(r)
			})

			s.must(s.service.Inspect(t.Context()))
			if len(s.reports) == 0 {
				t.Error("the inspection reported nothing")
			}

			s.change(s.service)
			if diff := cmp.Diff([]string{c.wantReport}, s.reports); diff != "" {
				t.Errorf("reports (-want +got):\n%s", diff)
			}
			if findings := s.trail().Verify().Findings; len(findings) != c.wantFindings {
				t.Errorf("findings = %v, want %d", findings, c.wantFindings)
			}
			if n := len(s.trail().Entries()); n != 4 {
				t.Errorf("%d entries, want two changes, the forgery and the report", n)
			}

			identity, err := s.service.Identity(t.Context(), "ha")
			s.must(err)
			if identity != genuineIdentity {
				t.Errorf("identity = %+v, want %+v", identity, genuineIdentity)
			}
		})
	}
}

func TestAKeyThatTakesOverIsUnprovenAndNoFinding(t *testing.T) {
	for name, tc := range map[string]struct {
		play         func(*notesFixture)
		wantUnproven []string
	}{
		"a restarted service keeps its key": {
			play: func(s *notesFixture) { s.service = s.open(s.stateFile) },
		},
		"the cluster moves to another shard": {
			play: func(s *notesFixture) { s.service = s.openAnother() },
		},
		"another key writes while the service runs": {
			play:         func(s *notesFixture) { s.change(s.openAnother()) },
			wantUnproven: []string{"ha"},
		},
		"another key writes while the service is down": {
			play: func(s *notesFixture) {
				s.change(s.openAnother())
				s.service = s.open(s.stateFile)
			},
			wantUnproven: []string{"ha"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newNotesFixture(t)
			tc.play(s)
			s.change(s.service)

			if findings := s.trail().Verify().Findings; len(findings) > 0 {
				t.Errorf("findings = %v, want none", findings)
			}
			if got := s.trail().Verify().Unproven; !slices.Equal(got, tc.wantUnproven) {
				t.Errorf("unproven clusters = %q, want %q", got, tc.wantUnproven)
			}
		})
	}
}

func TestAnIncompleteRecordIsNamedAndIsNoFinding(t *testing.T) {
	s := newNotesFixture(t)
	record := nthRecord("ha", 1)
	record.Gap = changelog.Gap{Reason: "a field has no commit"}
	s.must(s.service.Record(t.Context(), record))

	if findings := s.trail().Verify().Findings; len(findings) > 0 {
		t.Errorf("findings = %v, want none", findings)
	}
	if diff := cmp.Diff([]string{"record 2 of ha is incomplete: a field has no commit"}, s.trail().Verify().Caveats); diff != "" {
		t.Errorf("caveats (-want +got):\n%s", diff)
	}
}

func TestAPlantedFileDoesNotBlockNewRecords(t *testing.T) {
	for name, path := range map[string]string{
		"a folder is named like a record": recordPath("ha", 2) + "/file",
		"a number leaves a huge gap":      recordPath("ha", 1<<40),
		"the next number would overflow":  recordPath("ha", 1<<63-1),
	} {
		t.Run(name, func(t *testing.T) {
			s := newNotesFixture(t)
			s.must(s.notes.Put(path, []byte("{}\n")))
			s.change(s.service)

			if records := s.trail().Records(); len(records) < 2 || records[1].ID != "ha-1" {
				t.Errorf("the second change is missing from %+v", records)
			}
		})
	}
}

func TestARecordOfALaterReleaseIsGenuine(t *testing.T) {
	for name, fields := range map[string]string{
		"it has a new field":                    `"aNewField":[1],"cluster":"ha","format":1`,
		"its format gives a field another type": `"author":{"name":"Ada"},"cluster":"ha","format":2`,
	} {
		t.Run(name, func(t *testing.T) {
			unsigned := fmt.Appendf(nil, `{%s,"sequence":1,"signer":%q}`, fields, testSigner.id)
			signature := fmt.Appendf(nil, `"signature":"%x","signer"`, ed25519.Sign(testSigner.key, unsigned))
			data := bytes.Replace(unsigned, []byte(`"signer"`), signature, 1)

			v := newVerifier(Trail{Files: map[string][]byte{recordPath("ha", 1): append(data, '\n')}})
			v.checkClusterChain("ha", v.chains["ha"])
			if len(v.findings) > 0 {
				t.Errorf("findings = %v, want none", v.findings)
			}
		})
	}
}

func TestOnlyTheStartOfALogMayBeUnsigned(t *testing.T) {
	files := map[string][]byte{}
	previous := ""
	for i, isSigned := range []bool{false, false, true, false} {
		record := Record{Format: Format, Cluster: "ha", Sequence: i + 1, Previous: previous, Rollout: "r"}
		if isSigned {
			record, _ = newSigner("secret").sign(record)
		}
		data, err := record.encode()
		if err != nil {
			t.Fatal(err)
		}
		files[recordPath("ha", i+1)] = append(data, '\n')
		previous = sha256Hex(data)
	}

	v := newVerifier(Trail{Files: files})
	v.checkClusterChain("ha", v.chains["ha"])
	const want = "record 4 of ha is forged or was edited: it has no valid signature"
	if len(v.findings) != 1 || v.findings[0].Text != want {
		t.Errorf("findings = %v, want only %q", v.findings, want)
	}

	if entries := (Trail{Files: files}).Entries(); len(entries) != 2 || len(entries[0].Reconciles) != 3 {
		t.Errorf("entries = %+v, want one rollout with three reconciles, and the forged record", entries)
	}

	const caveat = "no key proves who wrote record 1 of ha and 1 more, with which the log begins unsigned"
	if got := (Trail{Files: files}).Verify().Caveats; len(got) != 1 || got[0] != caveat {
		t.Errorf("caveats = %q, want only %q", got, caveat)
	}
}

func TestNoRecordOfARolloutHidesAnother(t *testing.T) {
	type step struct {
		result Result
		minute time.Duration
		// by is "Ada" for the service, "Eve" for a forger with a key, and "Carl" for one without.
		by string
	}
	for name, c := range map[string]struct {
		steps []step
		want  []string
	}{
		"the last reconcile is recorded after the result": {
			steps: []step{{Changed, 1, "Ada"}, {Succeeded, 3, "Ada"}, {Changed, 2, "Ada"}},
			want:  []string{"succeeded by Ada, 2 reconciles"},
		},
		"a halted rollout resumes": {
			steps: []step{{Changed, 1, "Ada"}, {Halted, 2, "Ada"}, {Changed, 3, "Ada"}},
			want:  []string{"halted by Ada, 1 reconciles", "in progress by Ada, 1 reconciles"},
		},
		"a halted rollout succeeds": {
			steps: []step{{Halted, 2, "Ada"}, {Succeeded, 4, "Ada"}, {Changed, 3, "Ada"}},
			want:  []string{"halted by Ada, 0 reconciles", "succeeded by Ada, 1 reconciles"},
		},
		"a second result is forged": {
			steps: []step{{Succeeded, 1, "Ada"}, {Succeeded, 1, "Carl"}},
			want:  []string{"succeeded by Ada, 0 reconciles", "succeeded by Carl, 0 reconciles, with a warning"},
		},
		"an earlier reconcile is forged": {
			steps: []step{{Succeeded, 2, "Ada"}, {Changed, 1, "Carl"}},
			want:  []string{"changed by Carl, 0 reconciles, with a warning", "succeeded by Ada, 0 reconciles"},
		},
		"another key ends a rollout in progress": {
			steps: []step{{Changed, 1, "Ada"}, {Succeeded, 2, "Eve"}},
			want:  []string{"in progress by Ada, 1 reconciles", "succeeded by Eve, 0 reconciles, with a warning"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newNotesFixture(t)
			signers := map[string]signer{"Ada": s.service.signer, "Eve": newSigner("eve")}
			for _, step := range c.steps {
				s.appendCopy(func(r *Record) {
					r.Rollout = "rollout"
					r.Author = step.by
					r.Result = step.result
					r.Began = morning.Add(step.minute * time.Minute)
					r.Ended = r.Began

					r.Summary = nil
					if step.result != Changed {
						r.Summary = &Summary{}
					}
					if by, hasKey := signers[step.by]; hasKey {
						*r, _ = by.sign(*r)
					}
				})
			}

			var got []string
			for _, entry := range s.trail().Entries()[1:] {
				line := fmt.Sprintf("%s by %s, %d reconciles", entry.Result, entry.Author, len(entry.Reconciles))
				if entry.Warning != "" {
					line += ", with a warning"
				}
				got = append(got, line)
			}
			if diff := cmp.Diff(c.want, got); diff != "" {
				t.Errorf("entries (-want +got):\n%s", diff)
			}
		})
	}
}
