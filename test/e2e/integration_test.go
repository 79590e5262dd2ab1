//go:build integration

package e2e

import "testing"

// TestGiteaScript runs the scripts in testdata/gitea against a real Gitea, whose URL is in GITEA. The tokens of the users robot,
// ada and bob are in ROBOT, ADA and BOB. robot owns the repository robot/clusters, and the other users have write access.
func TestGiteaScript(t *testing.T) {
	t.Parallel()
	runWithGitea(t, "testdata/gitea")
}
