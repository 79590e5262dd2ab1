//go:build integration

package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/quorate/quorate/topology"
)

// TestGiteaScript runs the conversations in testdata/gitea, with a real Gitea: GITEA is where it is, and robot, ada and
// bob have tokens in ROBOT, ADA and BOB. The robot owns the repository robot/clusters, to which the others may write.
func TestGiteaScript(t *testing.T) {
	t.Parallel()
	runWithGitea(t, "testdata/gitea")
}

// TestKopsVersions runs testdata/kopsversions with each version of kops, and the same quorate.
func TestKopsVersions(t *testing.T) {
	t.Parallel()
	for version := range strings.FieldsSeq(*kopsVersions) {
		minor, _ := topology.MinorVersion(version)
		kubernetes := fmt.Sprintf("1.%d.0", minor-1) // whose checksums that kops has built in
		t.Run(version, func(t *testing.T) {
			runWithKopsVersions(t, "testdata/kopsversions", map[string]string{"KOPS": version}, "KUBERNETES="+kubernetes)
		})
	}
}
