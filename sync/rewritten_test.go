package sync

import (
	"context"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/sim/statetest"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/signature"
	"github.com/quorate/quorate/sync/schedule"
	"github.com/quorate/quorate/sync/view/audit"
)

// fakeAncestry is a repository without files. It maps the first letter of a commit to those of its ancestors.
type fakeAncestry map[string]string

func (l fakeAncestry) Since(older, newer string) (gitrepo.History, error) {
	isDescendant, err := l.IsDescendant(newer, older)
	return gitrepo.History{IsDescendant: isDescendant}, err
}

func (fakeAncestry) File(string, string) ([]byte, error) { return nil, fs.ErrNotExist }

func (l fakeAncestry) IsDescendant(commit, older string) (bool, error) {
	return commit == older || strings.Contains(l[commit[:1]], older[:1]), nil
}

func TestForcePushWhileTheServiceWasDownIsReportedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		anchorFile := filepath.Join(t.TempDir(), "applied.json")
		auditor := &fakeAuditor{}
		env := &testEnv{}
		// runOnce starts a controller at head and stops it again. It returns the history status and the number of audit records
		// of a rewrite. The mirror never reports the previous head, as if a process had been killed after each fetch.
		runOnce := func(head string) (description string, records int) {
			env.branch.push(head, map[string]string{"one": manifestNamed("one.example.com")})
			env.branch.mu.Lock()
			env.branch.head.Previous = ""
			env.branch.mu.Unlock()
			anchor, err := signature.OpenAnchor(statetest.Document(t, anchorFile))
			if err != nil {
				t.Fatal(err)
			}
			sched, err := schedule.New(schedule.Config{Drift: "0 0 1 1 *"})
			if err != nil {
				t.Fatal(err)
			}
			ctx, stop := context.WithCancel(t.Context())
			cfg := env.config(t, sched)
			cfg.Auditor = auditor
			cfg.Signatures = &signature.Verifier{History: fakeAncestry{"b": "a", "c": "", "d": "c"}, Anchor: anchor, Now: time.Now}
			go newController(cfg).Run(ctx)
			time.Sleep(5 * time.Minute)
			stop()
			synctest.Wait()
			for _, r := range auditor.records {
				if r.Result == audit.Noticed && r.Code == "BranchRewritten" {
					records++
				}
			}
			return env.poster.last("quorate/history").Description, records
		}
		for _, c := range []struct {
			head, description string
			records           int
		}{{"a", "", 0}, {"b", "", 0}, {"c", "it no longer contains bbbbbbbbbb", 1}, {"c", "it no longer contains bbbbbbbbbb", 1}, {"d", "it no longer contains bbbbbbbbbb", 1}} {
			if description, records := runOnce(c.head); (description == "") != (c.description == "") || !strings.Contains(description, c.description) || records != c.records {
				t.Errorf("head %s: unexpected history status %q or audit record count %d", c.head, description, records)
			}
		}
	})
}
