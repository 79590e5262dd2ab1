package chaos

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"time"
)

// GitScenes are those in which the service follows a Git host. A seed draws their moments.
var GitScenes = []Scene{
	{"the rules are deleted after they have refused a roll", 0, fromGit(relaxed(""))},
	{"the rules are relaxed after they have refused a roll", 0, fromGit(relaxed(laxRules))},
	{"the Git host redirects to a stranger during a roll", 0, fromGit(redirected)},
	{"slow strangers crowd the webhooks during a roll", 0, fromGit(crowded)},
	{"a stranger's name leads to the pages during a roll", 0, fromGit(pried)},
}

// fromGit is a scene in which the service follows a Git host.
func fromGit(play func(context.Context, *table, *following) error) func(context.Context, *table) error {
	return func(ctx context.Context, t *table) error {
		f, err := t.follow(ctx)
		if err != nil {
			return err
		}
		return play(ctx, t, f)
	}
}

// strictRules refuse every roll that is pushed: no pull request approves it.
const strictRules = `apiVersion: quorate.dev/v1
kind: Rules
environments:
- name: prod
  paths: ["**"]
  approvals:
  - {risks: [rolling, quorum-affecting, destructive], count: 2}
`

// laxRules would let a roll through.
var laxRules = strings.Replace(strictRules, "rolling, quorum-affecting, ", "", 1)

// relaxed pushes a roll that the rules refuse, and then other rules, or none. AWS must stay as it is.
func relaxed(rules string) func(context.Context, *table, *following) error {
	return func(ctx context.Context, t *table, f *following) error {
		if err := f.push(ctx, rulesFile, strictRules); err != nil {
			return err
		}
		t.watch.Forbids()
		roll := strings.ReplaceAll(t.text, machineTypes[0], machineTypes[1])
		for i, c := range []struct{ file, text string }{{manifestFile, roll}, {rulesFile, rules}, {manifestFile, roll + "# once more\n"}} {
			if err := f.push(ctx, c.file, c.text); err != nil {
				return err
			}
			minutes := t.dice.IntN(4)
			if minutes == 0 && i < 2 {
				continue // the next commit comes before any reconcile of this one
			}
			if err := t.lasts(ctx, time.Duration(minutes)*time.Minute); err != nil {
				return err
			}
			if head, err := f.host.git(ctx, "rev-parse", "HEAD"); err != nil || t.commit != head || t.last.Decision == nil {
				return errors.Join(errors.New("the rules were not asked about the last commit: "+t.said), err)
			}
		}
		return nil
	}
}

// redirected has the Git host send the service to a stranger in the middle of a roll, while it polls and posts statuses.
// The stranger has a copy of the repository, and at last takes the roll back in it.
func redirected(ctx context.Context, t *table, f *following) error {
	small := t.text
	if err := f.beginRoll(ctx); err != nil {
		return err
	}
	stranger, err := newGitHost(ctx, filepath.Join(t.dir, "stranger"))
	if err != nil {
		return err
	}
	if _, err := stranger.git(ctx, "pull", f.host.dir, "main"); err != nil {
		return err
	}
	f.host.elsewhere.Store(new(f.listen(t.watch.Stranger(gitToken, stranger.open))))
	if err := f.push(ctx, "README.md", "We have moved.\n"); err != nil {
		return err
	}
	if err := t.await(ctx, "the roll is done", t.well); err != nil {
		return err
	}
	t.watch.Forbids()
	if _, err := stranger.commit(ctx, manifestFile, small); err != nil {
		return err
	}
	before := f.host.redirected.Load()
	if err := f.push(ctx, "README.md", ""); err != nil {
		return err
	}
	if f.host.redirected.Load() == before {
		return errors.New("the moment never came")
	}
	return t.lasts(ctx, 2*time.Minute)
}

// slowStrangers are several times as many as the service reads deliveries at once.
const slowStrangers = 64

// crowded pushes a commit in the middle of a roll, while strangers hold connections open. Only the webhook tells the service of it.
func crowded(ctx context.Context, t *table, f *following) error {
	if err := f.beginRoll(ctx); err != nil {
		return err
	}
	for range slowStrangers {
		conn, err := dawdle(ctx, f.hooks)
		if err != nil {
			return err
		}
		t.closers = append(t.closers, func() { _ = conn.Close() })
	}
	if err := f.push(ctx, "README.md", "Our clusters.\n"); err != nil {
		return err
	}
	return t.await(ctx, "the roll is done", t.well)
}

// pried has a stranger's page ask for ours in the middle of a roll.
func pried(ctx context.Context, t *table, f *following) error {
	if err := f.beginRoll(ctx); err != nil {
		return err
	}
	for _, path := range []string{"/", "/clusters/" + clusterName, "/api/clusters", "/metrics"} {
		if err := t.watch.Pry(ctx, f.pages+path, "stranger.example.org", "localhost.example.org:8081", "127.0.0.1.example.org"); err != nil {
			return err
		}
	}
	return nil
}

// beginRoll pushes a roll, and returns at a moment between its first reconcile and its last zone.
func (f *following) beginRoll(ctx context.Context) error {
	t := f.table
	if err := f.push(ctx, manifestFile, t.large()); err != nil {
		return err
	}
	if err := t.lasts(ctx, time.Duration(t.dice.IntN(rollMinutes))*time.Minute); err != nil {
		return err
	}
	if t.well() {
		return errors.New("the roll was over before the moment came")
	}
	return nil
}

// rollMinutes is a little less than a roll takes on the table.
const rollMinutes = 8
