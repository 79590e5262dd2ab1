package sync

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/schedule"
	"github.com/quorate/quorate/sync/status"
)

// branchWithAncestry maps the first letter of a commit to those of its ancestors.
type branchWithAncestry struct {
	*fakeBranch
	ancestors map[string]string
}

func (b branchWithAncestry) IsDescendant(commit, older string) (bool, error) {
	return commit == older || strings.Contains(b.ancestors[commit[:1]], older[:1]), nil
}

func TestWhichHeadIsApplied(t *testing.T) {
	// A step polls the head twice, while the commits in signed have a trusted signature.
	type step struct {
		restart      bool
		head, signed string
		// runs is the commit that is reconciled, or "repair". audited is the code of the new audit record about the push.
		runs, audited string
	}
	unsigned := step{head: "b", signed: "a", audited: "CommitUnsigned"}
	for name, steps := range map[string][]step{
		"a signed commit on top of an unsigned one": {unsigned, {head: "c", signed: "ac", runs: "c"}},
		"the key is added later":                    {unsigned, {head: "b", signed: "ab", runs: "b"}},
		"a restart continues from the last head":    {unsigned, {restart: true, head: "b", signed: "a", runs: "a", audited: "CommitUnsigned"}},
		"a restart without a trusted commit":        {{restart: true, head: "b", runs: "repair", audited: "CommitUnsigned"}},
		"the key of the head is removed and added": {
			{restart: true, head: "a", runs: "repair", audited: "CommitUnsigned"},
			{head: "a", signed: "a", runs: "a"},
		},
		"a force push while no service runs": {
			{restart: true, head: "d", signed: "d", runs: "d", audited: "BranchRewritten"},
			{restart: true, head: "d", signed: "d", runs: "d"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				sched, err := schedule.New(schedule.Config{})
				if err != nil {
					t.Fatal(err)
				}
				env, auditor := &testEnv{}, &fakeAuditor{}
				cfg := env.config(t, sched)
				cfg.Auditor = auditor
				cfg.Repository = branchWithAncestry{&env.branch, map[string]string{"b": "a", "c": "ab"}}
				var current step
				cfg.Backend.(*fakeBackend).verify = func(commit string) (string, error) {
					if !strings.Contains(current.signed, commit[:1]) {
						return "", condition.Fail(condition.Of(condition.CommitUnsigned, "commit", commit))
					}
					return "SHA256:ada", nil
				}
				c := newController(cfg)
				for _, current = range slices.Insert(steps, 0, step{head: "a", signed: "a", runs: "a"}) {
					if current.restart {
						c = newController(cfg)
					}
					auditor.records = nil
					env.branch.push(current.head, map[string]string{"one": manifestNamed("one.example.com") + "# " + current.head})
					for range 2 {
						c.pollAndEnqueue(t.Context(), schedule.Poll)
						synctest.Wait()
					}
					runs := strings.TrimSuffix(strings.Join(env.takeRuns(), ", "), " one.example.com")
					var audited []string
					for _, r := range auditor.records {
						if r.Cluster == status.RepositoryName {
							audited = append(audited, r.Code)
						}
					}
					if runs != current.runs || strings.Join(audited, ", ") != current.audited {
						t.Errorf("%+v: ran %q, and audited %q", current, runs, audited)
					}
				}
			})
		})
	}
}
