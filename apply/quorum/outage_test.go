package quorum_test

import (
	"context"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/topology"
)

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
	const events, main = 0, 1
	three := func() observed { return healthyStatus("1a", "1b", "1c") }
	timeout := context.DeadlineExceeded

	for name, c := range map[string]struct {
		status observed
		want   bool
	}{
		"all is well":                     {three(), false},
		"nothing answers":                 {three().withSilence(timeout, events, main), true},
		"only the API is down":            {three().withSilence(timeout), false},
		"there is no access to etcd":      {three().withSilence(nil, events, main), false},
		"the credentials are rejected":    {three().withSilence(apierrors.NewUnauthorized(""), events, main), false},
		"AWS proves the loss":             {three().withSilence(nil, events, main).withProblem("a", volumeDetached).withProblem("b", volumeDetached), true},
		"only events is silent":           {three().withSilence(nil, events), true},
		"and main depends on the node":    {three().withSilence(nil, events).withHealth(main, "b", topology.MemberUnhealthy), false},
		"etcd has quorum, with no margin": {three().withSilence(timeout).withHealth(main, "b", topology.MemberUnknown), false},
	} {
		t.Run(name, func(t *testing.T) {
			s := c.status.assess()
			if got := quorum.IsBlockedByOutage(s, s.Nodes[0]); got != c.want {
				t.Errorf("IsBlockedByOutage() = %t, want %t", got, c.want)
			}
		})
	}
}
