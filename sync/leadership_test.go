package sync

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sync/git/gitrepo"
)

func TestSelfCheckNamesWhatALeaderCannotReach(t *testing.T) {
	commits := newTwoCommits(t)
	for name, c := range map[string]struct {
		ec2    awssim.Outcome
		gitErr error
		want   []string // the prefixes of the checks that fail
	}{
		"nothing": {},
		"EC2":     {ec2: awssim.Deny, want: []string{"AWS for ha.example.com"}},
		"Git":     {gitErr: gitrepo.ErrUnreachable, want: []string{"repository "}},
	} {
		t.Run(name, func(t *testing.T) {
			stateBucket(t).SetIntercept(awssim.OnOperation("ec2", "DescribeVpcs", c.ec2))
			check := commits.follow(t, gitrepo.Config{}).selfCheck(func(context.Context) ([]desired.Cluster, error) {
				return []desired.Cluster{exampleCluster(t)}, c.gitErr
			})
			results := check(t.Context())
			delete(results, "kops") // it depends on what is installed
			var failed []string
			for name, err := range results {
				if err != nil {
					failed = append(failed, name)
				}
			}
			if !slices.EqualFunc(failed, c.want, strings.HasPrefix) {
				t.Errorf("results = %v, want errors for %q", results, c.want)
			}
		})
	}
}
