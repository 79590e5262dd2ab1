//go:build integration

package scenario

import (
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/sim/awssim"
)

// A response can be well-formed but wrong, because of a lagging replica, a lost page, or a filter that briefly matches nothing.
func TestVolumesMissingFromAResponseAreNotRecreated(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		sim := newSimWithCluster(t, small)
		proc := &serviceProcess{region: sim.region}
		before := inventory(sim.region)

		lists := regexp.MustCompile(`(?s)<volumeSet>.*etcd-main.*etcd-main.*</volumeSet>`)
		proc.rewriteResponse = func(body string) string { return lists.ReplaceAllString(body, "<volumeSet/>") }
		for range 3 {
			if r := proc.reconcile(t, sim, small, "another commit"); r.Err == nil || !strings.Contains(r.Err.Error(), "so it is not recreated") {
				t.Errorf("error = %v, want a refusal to recreate the volumes", r.Err)
			}
		}
		if d := cmp.Diff(before, inventory(sim.region)); d != "" {
			t.Errorf("inventory (-want +got):\n%s", d)
		}
		proc.rewriteResponse = nil
		proc.converge(t, sim, small, "another commit")
	})
}

// A bucket can be shared between accounts, so the state store may be readable from an account that does not have the cluster.
func TestClusterIsNotRecreatedInAnotherAccount(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		sim := newSimWithCluster(t, small)
		otherAccount := awssim.New(awssim.Config{Account: "222222222222"})
		t.Cleanup(otherAccount.Close)
		proc := &serviceProcess{region: otherAccount, buckets: sim.region}
		r := proc.reconcile(t, sim, small, firstCommit)
		if r.Err == nil || !strings.Contains(r.Err.Error(), "is in AWS account 123456789012, but the credentials are for account 222222222222") {
			t.Errorf("error = %v, want an account mismatch", r.Err)
		}
		if n := otherAccount.MutatingCalls(); n > 0 {
			t.Errorf("got %d mutating calls in the other account, want 0", n)
		}
	})
}
