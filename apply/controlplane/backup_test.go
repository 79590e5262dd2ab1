package controlplane

import (
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/topology"
)

func TestAFailedSnapshotIsTriedAgainLater(t *testing.T) {
	begun := time.Date(2026, 8, 6, 12, 0, 0, 0, time.UTC)
	failed := Backups{{ID: "snap-1", Etcd: "main", Started: begun, State: BackupFailed, Message: "no key"}}
	if s := failed.Summarize("main", begun, topology.DefaultSnapshotMaxAge); s.Fresh || s.Pending != "" || s.NoSourceReason == "" {
		t.Errorf("summary of a failed snapshot = %+v, want only a NoSourceReason", s)
	}
	if s := failed.Summarize("main", begun.Add(snapshotRetryDelay), topology.DefaultSnapshotMaxAge); s.NoSourceReason != "" {
		t.Errorf("NoSourceReason = %q after the retry delay, want it empty", s.NoSourceReason)
	}
}

func TestSnapshotSourceSelection(t *testing.T) {
	withLeader := func(s Status, member string) Status { s.Etcd[1].Leader = member; return s }
	for name, c := range map[string]struct {
		status   Status
		replaced int
		want     string
	}{
		"one that stays":                       {healthyStatus("1a", "1b", "1c"), 0, "b"},
		"and follows":                          {withLeader(healthyStatus("1a", "1b", "1c"), "b"), 0, "c"},
		"a healthy one":                        {healthyStatus("1a", "1b", "1c").withHealth(1, "b", quorum.Unhealthy), 0, "c"},
		"not one of which nothing is known":    {healthyStatus("1a", "1b", "1c").withHealth(1, "b", quorum.Unknown).withHealth(1, "c", quorum.Unknown), 0, "a"},
		"nobody, if nobody is healthy":         {healthyStatus("1a", "1b", "1c").withHealth(1, "a", quorum.Unknown).withHealth(1, "b", quorum.Unknown).withHealth(1, "c", quorum.Unhealthy), 0, ""},
		"the only one, whatever is the matter": {healthyStatus("1a").withHealth(1, "a", quorum.Unknown), 0, "a"},
	} {
		t.Run(name, func(t *testing.T) {
			if got, _ := c.status.findSnapshotSource("main", c.status.Nodes[c.replaced]); got.Name != c.want {
				t.Errorf("snapshot source = %q, want %q", got.Name, c.want)
			}
		})
	}
}

func TestSingleControlPlaneNodeIsRemovedOnlyIfDowntimeIsAllowed(t *testing.T) {
	for name, c := range map[string]struct {
		status     Status
		allowed    bool
		answer     quorum.Answer
		wantReason string
	}{
		"it is refused, and told how":                 {healthyStatus("1a"), false, quorum.Refuse, "quorate.dev/allow-downtime"},
		"it goes if that is allowed":                  {healthyStatus("1a"), true, quorum.Proceed, "the manifest allows downtime"},
		"even if nobody knows how it is":              {healthyStatus("1a").withHealth(0, "a", quorum.Unknown), true, quorum.Proceed, "the manifest allows downtime"},
		"three control-plane nodes are not overruled": {healthyStatus("1a", "1b", "1c").withHealth(1, "b", quorum.Unhealthy), true, quorum.Wait, "main"},
		"nor are two": {healthyStatus("1a", "1b"), true, quorum.Refuse, "majority"},
	} {
		t.Run(name, func(t *testing.T) {
			s := c.status
			group := s.Nodes[0].Group
			s.rolling = map[topology.Ref]topology.RollingUpdate{group: {AllowDowntime: c.allowed}}
			s.deriveReadiness()
			if got := s.CheckRemoval(group); got.Answer != c.answer || !strings.Contains(got.Reason.String(), c.wantReason) {
				t.Errorf("CheckRemoval() returned an unexpected verdict: %s: %s", got.Answer, got.Reason)
			}
		})
	}
}
