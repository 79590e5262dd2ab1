package quorum_test

import (
	"testing"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/internal/topology"
)

func TestGateWhileEtcdVersionsDiffer(t *testing.T) {
	cases := []struct {
		name string
		// leader is the version of member a, whose etcd-manager leads.
		leader, others string
		// previous is the version that was wanted when the instance of a was launched, if that was another.
		wanted, previous string
		isSilent         bool
		want             quorum.Answer
	}{
		{
			name:     "an etcd-manager that lacks the patch release restarts nothing",
			leader:   "3.6.5",
			others:   "3.6.12",
			wanted:   "3.6.12",
			previous: "3.6.5",
			want:     quorum.Proceed,
		},
		{
			name:   "an etcd-manager that has it may restart a member",
			leader: "3.6.12",
			others: "3.6.5",
			wanted: "3.6.12",
			want:   quorum.Wait,
		},
		{
			name:   "a pinned version that stays restarts nothing",
			leader: "3.6.5",
			others: "3.6.12",
			wanted: "3.6.4",
			want:   quorum.Proceed,
		},
		{
			name:     "a new pin that the old node has may restart a member",
			leader:   "3.6.5",
			others:   "3.6.12",
			wanted:   "3.6.5",
			previous: "3.6.4",
			want:     quorum.Wait,
		},
		{
			name:   "an old node may have the next minor version",
			leader: "3.5.25",
			others: "3.5.31",
			wanted: "3.6.5",
			want:   quorum.Wait,
		},
		{
			name:   "an unknown wanted version excuses nothing",
			leader: "3.6.5",
			others: "3.6.12",
			wanted: "",
			want:   quorum.Wait,
		},
		{
			name:     "a silent member may be restarting",
			leader:   "3.6.5",
			others:   "3.6.12",
			wanted:   "3.6.12",
			isSilent: true,
			want:     quorum.Wait,
		},
	}
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			seen := healthyStatus("1a", "1b", "1c")
			seen.WantedEtcdVersion = tc.wanted
			seen.AWS.Instances["i-a"] = actual.Instance{ID: "i-a", EtcdVersions: tc.previous}
			seen.AWS.Instances["i-b"] = actual.Instance{ID: "i-b", Launched: seen.At}
			seen.Reports[1].Versions = []string{tc.others, tc.leader}
			seen.Reports[1].MemberVersions = map[string]string{"a": tc.leader, "b": tc.others, "c": tc.others}
			if tc.isSilent {
				seen = seen.withHealth(1, "c", topology.MemberUnknown)
			}

			got := quorum.CheckRemoval(seen.assess(), seen.Hosts[2].Group.Ref())
			if got.Answer != tc.want {
				t.Errorf("verdict is %s (%s), want %s", got.Answer, got.Reason, tc.want)
			}
		})
	}
}
