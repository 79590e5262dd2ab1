package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/sync/git/changelog"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/report/audit"
	"github.com/quorate/quorate/sync/state/outbox"
	"github.com/quorate/quorate/test/framework/statetest"
)

// runAsEve runs shell commands in a folder, with Eve as the author of commits.
func runAsEve(t *testing.T, dir, commands string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", commands)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(),
		"GIT_CONFIG_GLOBAL="+os.DevNull, "GIT_CONFIG_SYSTEM="+os.DevNull,
		"GIT_AUTHOR_NAME=Eve", "GIT_AUTHOR_EMAIL=eve@example.com",
		"GIT_COMMITTER_NAME=Eve", "GIT_COMMITTER_EMAIL=eve@example.com",
	)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", commands, err, out)
	}
	return strings.TrimSpace(string(out))
}

// newAuditedRepository returns a bare repository whose audit log has two records of small.example.com.
func newAuditedRepository(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	runAsEve(t, dir, `git init -q --bare -b main; git update-ref HEAD $(git commit-tree -m Add $(git mktree))`)
	addAuditRecords(t, dir, filepath.Join(t.TempDir(), "audit.json"))
	return dir
}

// addAuditRecords adds two records of small.example.com to a repository, as the service that keeps its key in stateFile.
func addAuditRecords(t *testing.T, dir, stateFile string) {
	t.Helper()
	commit := runAsEve(t, dir, "git rev-parse HEAD")
	repo, err := gitrepo.Open(gitrepo.Config{URL: dir, Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	log := audit.Open(audit.Config{
		Outbox:   outbox.New(),
		State:    statetest.Document(t, stateFile),
		Holder:   "host/1",
		OnReport: func(report audit.Record) { t.Log(report.Reason) },
		Write: func(ctx context.Context, change func(audit.Tree) error) error {
			return repo.WriteNotes(ctx, audit.Ref, func(notes *gitrepo.Notes) error { return change(notes) })
		},
	})
	for day := range 2 {
		at := time.Date(2026, 3, 1+day, 12, 0, 0, 0, time.UTC)
		record := audit.Record{Cluster: "small.example.com", Commit: commit, Result: audit.Changed, Began: at, Ended: at}
		if err := log.Record(t.Context(), record); err != nil {
			t.Fatal(err)
		}
	}
}

func TestHistoryVerifyDoesNotVouchForASecondKey(t *testing.T) {
	t.Parallel()
	origin := newAuditedRepository(t)
	service := filepath.Join(t.TempDir(), "audit.json")
	addAuditRecords(t, origin, service)
	addAuditRecords(t, origin, filepath.Join(t.TempDir(), "forger.json"))
	addAuditRecords(t, origin, service)

	out, err := executeLine(t, "history --verify --repo "+origin)
	if !errors.Is(err, exitError(exitUnproven)) {
		t.Errorf("error = %v, want exit code %d", err, exitUnproven)
	}
	if want := "small.example.com: unproven"; !strings.Contains(out, want) {
		t.Errorf("want %q in\n%s", want, out)
	}
}

func TestHistoryShowsWhoMadeAFieldAndWhatHasNoCommit(t *testing.T) {
	size := changelog.ManifestEdit{Object: "InstanceGroup nodes", Path: "spec.maxSize", Old: "2", New: "3"}
	ssh := changelog.ManifestEdit{Object: "Cluster", Path: "spec.sshAccess", New: "0.0.0.0/0", IsItem: true}
	merge := changelog.Commit{
		Authors: []string{"Eve", "Dan"},
		Fields:  []changelog.Field{{ManifestEdit: size, Authors: []string{"Dan"}}},
	}
	record := audit.Record{
		Commits: []changelog.Commit{merge},
		Gap:     changelog.Gap{Reason: "a field has no commit", Fields: []changelog.ManifestEdit{ssh}},
	}

	want := []string{
		"      InstanceGroup nodes spec.maxSize: 2 → 3 (by Dan)",
		"    incomplete: a field has no commit",
		"      Cluster spec.sshAccess: added 0.0.0.0/0",
	}
	var out strings.Builder
	printEntry(&out, audit.Entry{Record: record})

	const headLines = 3
	if d := cmp.Diff(want, strings.Split(strings.TrimSuffix(out.String(), "\n"), "\n")[headLines:]); d != "" {
		t.Errorf("printEntry() (-want +got):\n%s", d)
	}
}

func TestHistoryVerifyFindsTampering(t *testing.T) {
	t.Parallel()
	const (
		records     = "audit/records/small.example.com/00000/"
		checkOut    = "git checkout -q refs/notes/quorate; "
		commit      = "git commit -qam Notes; git update-ref refs/notes/quorate HEAD; "
		removeLast  = checkOut + "git rm -q " + records + "002.json; " + commit
		dropHistory = "git update-ref refs/notes/quorate $(git commit-tree -m Notes HEAD^{tree})"
	)
	origin := newAuditedRepository(t)
	for name, c := range map[string]struct {
		tamper string
		want   string
		intact bool
	}{
		"nothing": {
			tamper: "true",
			want:   `small\.example\.com`,
			intact: true,
		},
		"a record is edited": {
			tamper: checkOut + "sed -i s,host/1,host/2, " + records + "001.json; " + commit,
			want:   `record 1 of small.example.com was changed by Eve at `,
		},
		"the last record is removed": {
			tamper: removeLast,
			want:   `record 2 of small.example.com was deleted by Eve at `,
		},
		"the history of the notes is dropped too": {
			tamper: removeLast + dropHistory,
			want:   `record 2 of small.example.com, the last one written, is missing or was edited`,
		},
		"the branch is rewritten": {
			tamper: "rm -rf .git; git init -q; git fetch -q " + origin + " refs/notes/quorate:refs/notes/quorate",
			want:   `record 1 of small.example.com is about commit [0-9a-f]{12}, which is not in this clone`,
			intact: true,
		},
		"the notes are shallow": {
			tamper: "rm -rf .git; git init -q; git fetch -q --depth 1 file://" + origin + " refs/notes/quorate:refs/notes/quorate",
			want:   `note: this clone lacks the history of the notes`,
			intact: true,
		},
		"there is no repository": {
			tamper: "rm -rf .git",
			want:   `there is no clone of a Git repository here`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			clone := t.TempDir()
			runAsEve(t, clone, "git clone -q "+origin+" .; git fetch -q origin refs/notes/quorate:refs/notes/quorate")
			runAsEve(t, clone, c.tamper)
			out, err := executeLine(t, "history --verify --repo "+clone)
			got := fmt.Sprint(out, err)
			if (err == nil) != c.intact || !regexp.MustCompile(c.want).MatchString(got) {
				t.Errorf("want intact = %t, and %s in\n%s", c.intact, c.want, got)
			}
		})
	}
}
