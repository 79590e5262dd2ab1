package quorum_test

import (
	"context"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/internal/topology"
)

// The indices of the reports in [healthyStatus].
const etcdEvents, etcdMain = 0, 1

func three() observed { return healthyStatus("1a", "1b", "1c") }

// withSilence makes all members of the given etcd clusters unknown, and lets the API return apiErr.
func (s observed) withSilence(apiErr error, clusters ...int) observed {
	s.KubeNodes.Err = apiErr
	for _, etcd := range clusters {
		for _, m := range s.Reports[etcd].Members {
			s.withHealth(etcd, m.Name, topology.MemberUnknown)
		}
	}
	return s
}

func TestWhichOutageAConfirmationStandsInFor(t *testing.T) {
	timeout := context.DeadlineExceeded

	for name, c := range map[string]struct {
		status observed
		want   bool
	}{
		"all is well":                     {three(), false},
		"nothing answers":                 {three().withSilence(timeout, etcdEvents, etcdMain), true},
		"only the API is down":            {three().withSilence(timeout), false},
		"there is no access to etcd":      {three().withSilence(nil, etcdEvents, etcdMain), false},
		"the credentials are rejected":    {three().withSilence(apierrors.NewUnauthorized(""), etcdEvents, etcdMain), false},
		"AWS proves the loss":             {three().withSilence(nil, etcdEvents, etcdMain).withProblem("a", volumeDetached).withProblem("b", volumeDetached), true},
		"only events is silent":           {three().withSilence(nil, etcdEvents), true},
		"and main depends on the node":    {three().withSilence(nil, etcdEvents).withHealth(etcdMain, "b", topology.MemberUnhealthy), false},
		"etcd has quorum, with no margin": {three().withSilence(timeout).withHealth(etcdMain, "b", topology.MemberUnknown), false},
	} {
		t.Run(name, func(t *testing.T) {
			s := c.status.assess()
			if got := quorum.IsLastResort(s, s.Nodes[0]); got != c.want {
				t.Errorf("IsLastResort() = %t, want %t", got, c.want)
			}
		})
	}
}

func TestDeadNodePermitsFollowAFreshObservation(t *testing.T) {
	timeout := context.DeadlineExceeded

	for name, c := range map[string]struct {
		now         observed
		confirmed   bool
		wantPermits int
	}{
		"the outage lasts":        {three().withSilence(timeout, etcdEvents, etcdMain), true, 3},
		"it is not confirmed":     {three().withSilence(timeout, etcdEvents, etcdMain), false, 0},
		"etcd has quorum again":   {three(), true, 0},
		"main can spare one node": {three().withSilence(nil, etcdEvents), true, 1},
	} {
		t.Run(name, func(t *testing.T) {
			s := c.now.assess()
			permits := 0
			gate := quorum.Gate{
				Observe:    func(context.Context) (health.ControlPlane, error) { return s, nil },
				CheckPause: func(context.Context) error { return nil },
			}

			for _, n := range s.Nodes {
				if _, err := quorum.DeadNodePermits(&gate, n, c.confirmed)(t.Context()); err == nil {
					permits++
				}
			}
			if permits != c.wantPermits {
				t.Errorf("got permits for %d nodes, want %d", permits, c.wantPermits)
			}
		})
	}
}
