package sync

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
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
		"Git":     {gitErr: gitrepo.ErrUnreachable, want: []string{checkRepository}},
	} {
		t.Run(name, func(t *testing.T) {
			stateBucket(t).SetIntercept(awssim.OnOperation("ec2", "DescribeVpcs", c.ec2))
			check := commits.follow(t, gitrepo.Config{}).selfCheck(func(context.Context) ([]desired.Cluster, error) {
				return []desired.Cluster{exampleCluster(t)}, c.gitErr
			})
			results := check(t.Context())
			delete(results, checkKops+"ha.example.com") // it depends on what is installed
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

func TestAReplicaIsReadyIfItCouldLead(t *testing.T) {
	failure := errors.New("https://ann:hush@git.example.com refuses")
	for name, tc := range map[string]struct {
		failing, excused []string
		want             string
	}{
		"all checks pass":                      {want: "<nil>"},
		"the token is wrong":                   {failing: []string{checkRepository}, want: "the repository cannot be used; the log says why"},
		"an outage of Git proves no token":     {failing: []string{checkRepository}, excused: []string{checkRepository}, want: "the repository cannot be used; the log says why"},
		"it lacks a kops that the leader has":  {failing: []string{checkKops + "b"}, want: "kops for b cannot be used; the log says why"},
		"a cluster is broken for the leader":   {failing: []string{checkAWS + "b"}, excused: []string{checkAWS + "b"}, want: "<nil>"},
		"a broken cluster excuses only itself": {failing: []string{checkAWS + "a", checkAWS + "b"}, excused: []string{checkAWS + "b"}, want: "AWS for a cannot be used; the log says why"},
	} {
		t.Run(name, func(t *testing.T) {
			service, err := New(Config{Log: slog.New(slog.DiscardHandler), StateDir: t.TempDir()})
			if err != nil {
				t.Fatal(err)
			}
			results := map[string]error{checkCache: nil, checkRepository: nil, checkAWS + "a": nil, checkKops + "a": nil}
			for _, name := range tc.failing {
				results[name] = failure
			}

			service.judgeReadiness(results, tc.excused)
			if got := fmt.Sprint(service.health.Ready()); got != tc.want {
				t.Errorf("Ready() = %s, want %s", got, tc.want)
			}
		})
	}
}
