package chaos

import (
	"context"
	"errors"
	"path/filepath"
	"time"
)

// GitScenarios are the scenarios in which the service polls a Git host. A seed determines their timing.
var GitScenarios = []Scenario{
	{"the Git host redirects to a stranger during a roll", 0, withGitFollower(redirectGitHost)},
	{"slow strangers crowd the webhooks during a roll", 0, withGitFollower(floodWebhooks)},
	{"a stranger's name leads to the pages during a roll", 0, withGitFollower(rebindDNS)},
}

// withGitFollower wraps a scenario so that it first starts a service that polls a Git host.
func withGitFollower(run func(context.Context, *testbed, *gitFollower) error) func(context.Context, *testbed) error {
	return func(ctx context.Context, t *testbed) error {
		f, err := t.startFollower(ctx)
		if err != nil {
			return err
		}
		return run(ctx, t, f)
	}
}

// redirectGitHost redirects the service to an untrusted host during a rollout, while it polls and posts statuses. That host has
// a copy of the repository, in which it finally reverts the rollout.
func redirectGitHost(ctx context.Context, t *testbed, f *gitFollower) error {
	small := t.manifest
	if err := f.beginRollout(ctx); err != nil {
		return err
	}
	untrusted, err := newGitHost(ctx, filepath.Join(t.dir, "stranger"))
	if err != nil {
		return err
	}
	if _, err := untrusted.git(ctx, "pull", f.host.dir, "main"); err != nil {
		return err
	}
	f.host.redirectTo.Store(new(f.listen(t.watch.UntrustedHost(gitToken, untrusted.backend))))
	if err := f.push(ctx, "README.md", "We have moved.\n"); err != nil {
		return err
	}
	if err := t.await(ctx, "the roll is done", t.isConverged); err != nil {
		return err
	}
	t.watch.ForbidChanges()
	if _, err := untrusted.commit(ctx, manifestFile, small); err != nil {
		return err
	}
	before := f.host.redirected.Load()
	if err := f.push(ctx, "README.md", ""); err != nil {
		return err
	}
	if f.host.redirected.Load() == before {
		return errors.New("the moment never came")
	}
	return t.runFor(ctx, 2*time.Minute)
}

// slowClients is several times the number of webhook requests that the service reads concurrently.
const slowClients = 64

// floodWebhooks pushes a commit during a rollout, while unauthenticated clients keep connections open. The service can learn of
// the commit only from the webhook.
func floodWebhooks(ctx context.Context, t *testbed, f *gitFollower) error {
	if err := f.beginRollout(ctx); err != nil {
		return err
	}
	for range slowClients {
		conn, err := startSlowWebhook(ctx, f.webhookURL)
		if err != nil {
			return err
		}
		t.closers = append(t.closers, func() { _ = conn.Close() })
	}
	if err := f.push(ctx, "README.md", "Our clusters.\n"); err != nil {
		return err
	}
	return t.await(ctx, "the roll is done", t.isConverged)
}

// rebindDNS requests the service's pages with foreign host names during a rollout, as in a DNS rebinding attack.
func rebindDNS(ctx context.Context, t *testbed, f *gitFollower) error {
	if err := f.beginRollout(ctx); err != nil {
		return err
	}
	for _, path := range []string{"/", "/clusters/" + clusterName, "/api/clusters", "/metrics"} {
		if err := t.watch.CheckDNSRebinding(ctx, f.uiURL+path, "stranger.example.org", "localhost.example.org:8081", "127.0.0.1.example.org"); err != nil {
			return err
		}
	}
	return nil
}

// beginRollout pushes a rollout. It returns at a random moment between the first reconcile and the last zone.
func (f *gitFollower) beginRollout(ctx context.Context) error {
	t := f.testbed
	if err := f.push(ctx, manifestFile, t.wantLargeManifest()); err != nil {
		return err
	}
	if err := t.runFor(ctx, time.Duration(t.rng.IntN(rolloutMinutes))*time.Minute); err != nil {
		return err
	}
	if t.isConverged() {
		return errors.New("the roll was over before the moment came")
	}
	return nil
}

// rolloutMinutes is a little less than a rollout takes on a testbed.
const rolloutMinutes = 8
