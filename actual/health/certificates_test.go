package health

import (
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/condition"
)

// aged makes the instances with these indexes as old as given. The first three are the control plane.
func aged(days time.Duration, indexes ...int) change {
	return func(o *evidence) {
		for _, i := range indexes {
			o.Instances[i].Launched = noon.Add(-days * day)
			if i < len(o.ControlPlane) {
				o.ControlPlane[i].Launched = o.Instances[i].Launched
			}
		}
	}
}

func silenceAPI(o *evidence) {
	unreachable(o)
	o.IsAPIDown = true
}

func failTargets(o *evidence) {
	for i := range o.ControlPlane {
		o.ControlPlane[i].Faults = []condition.Condition{condition.Of(condition.InstanceNotInService)}
	}
}

// hideOldMembers lets only the member of the first node answer, which is not a majority.
func hideOldMembers(o *evidence) {
	aged(490, 1, 2)(o)
	notReady("b", "c")(o)
	o.Etcd[0] = etcdEvidence{
		Quorum:      Quorum{Name: "main", Voters: 3, Majority: 2},
		AbsentZones: []string{"b", "c"},
		Unreachable: "no port is forwarded",
	}
}

func assessAfter(previous Report, changes ...change) Report {
	observed := healthyCluster()
	for _, apply := range changes {
		apply(&observed)
	}
	return assess(observed, previous)
}

func TestAFailureOfOldControlPlaneNodesPointsToTheirCertificates(t *testing.T) {
	cases := []struct {
		name     string
		changes  []change
		want     string
		wantText string // in the worst finding; empty if it must not name certificates
	}{
		{
			name:     "an API that is down is blamed on the youngest node's age",
			changes:  []change{aged(490, 0, 1), aged(460, 2), silenceAPI, failTargets},
			want:     "Down ControlPlaneExpired ClusterUnreachable ControlPlaneNodeDown",
			wantText: "at least 460 days old; set quorate.dev/roll-at to the current time on the control-plane groups; then",
		},
		{
			name:     "a silent API is blamed on it even if the load balancer finds no fault",
			changes:  []change{aged(455, 0, 1, 2), silenceAPI},
			want:     "Unknown ControlPlaneExpired ClusterUnreachable",
			wantText: "at least 455 days old",
		},
		{
			name:     "a single node needs downtime",
			changes:  []change{aged(490, 0), silenceAPI, failTargets, func(o *evidence) { o.ControlPlane = o.ControlPlane[:1] }},
			want:     "Down ControlPlaneExpired ClusterUnreachable ControlPlaneNodeDown",
			wantText: "quorate.dev/allow-downtime",
		},
		{
			name:    "one younger node could serve the API",
			changes: []change{aged(490, 0, 1), aged(454, 2), silenceAPI, failTargets},
			want:    "Down APIDown ClusterUnreachable ControlPlaneNodeDown",
		},
		{
			name:    "an API that refuses Quorate has a valid certificate",
			changes: []change{aged(490, 0, 1, 2), unreachable},
			want:    "Unknown ClusterUnreachable",
		},
		{
			name:     "one old node that fails gives its age",
			changes:  []change{aged(490, 0), notReady("a")},
			want:     "Degraded ControlPlaneNodeDown",
			wantText: "instance a is 490 days old, so its certificates may have expired",
		},
		{
			name:     "a lost quorum gives the age of the suspect",
			changes:  []change{aged(490, 0, 1, 2), func(o *evidence) { o.Etcd[0].Leaderless = true }},
			want:     "Down QuorumLost",
			wantText: "instance a is 490 days old",
		},
		{
			name:     "old kubelets hide most of etcd from a new node",
			changes:  []change{hideOldMembers},
			want:     "Unknown ControlPlaneNodesExpired ClusterUnreachable ControlPlaneNodeDown",
			wantText: "nodes b and c are not Ready",
		},
		{
			name:     "two old nodes fail while etcd is seen",
			changes:  []change{aged(490, 1, 2), notReady("b", "c")},
			want:     "Degraded ControlPlaneNodesExpired ControlPlaneNodeDown",
			wantText: "replace one of them by hand",
		},
		{
			name:     "no further node is named while a member is down",
			changes:  []change{aged(490, 1, 2), notReady("b", "c"), unresponsive(1)},
			want:     "Degraded ControlPlaneNodeDown",
			wantText: "instance b is 490 days old",
		},
		{
			name:    "no further node is named while a replacement boots",
			changes: []change{hideOldMembers, justLaunched(1)},
			want:    "Unknown ClusterUnreachable ControlPlaneNodeDown",
		},
		{
			name:    "old nodes that work are healthy",
			changes: []change{aged(490, 0, 1, 2, 3, 4)},
			want:    "Healthy",
		},
	}
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			report := assessAfter(Report{}, tc.changes...)
			if got := describe(report); got != tc.want {
				t.Errorf("health is %q, want %q", got, tc.want)
			}

			text := report.WorstFinding().WithRemedy()
			if !strings.Contains(text, tc.wantText) {
				t.Errorf("the worst finding is %q, want it to contain %q", text, tc.wantText)
			}
			if tc.wantText == "" && strings.Contains(text, "certificates") {
				t.Errorf("the worst finding blames the certificates: %s", text)
			}
		})
	}
}
