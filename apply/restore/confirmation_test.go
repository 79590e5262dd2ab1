package restore

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/topology"
)

var printedAt = time.Date(2026, 11, 21, 12, 0, 0, 0, time.UTC)

func TestRestoreConfirmationIDIsInvalidatedByStateChanges(t *testing.T) {
	later := printedAt.Add(time.Minute)
	for name, c := range map[string]struct {
		quorum      Quorum // when the ID is printed
		change      func(*ConfirmationState)
		wantInvalid string
	}{
		"an outage goes on":            {QuorumLost, func(*ConfirmationState) {}, ""},
		"etcd cannot be seen any more": {QuorumLost, func(s *ConfirmationState) { s.Quorum = QuorumUnknown }, ""},
		"four hours have passed":       {QuorumLost, func(s *ConfirmationState) { s.Now = printedAt.Add(ConfirmationTTL) }, ""},
		"more time has passed":         {QuorumLost, func(s *ConfirmationState) { s.Now = printedAt.Add(ConfirmationTTL + time.Second) }, "four hours old"},
		"its time is in the future":    {QuorumLost, func(s *ConfirmationState) { s.Now = printedAt.Add(-time.Hour) }, "refused"},
		"etcd has quorum again":        {QuorumLost, func(s *ConfirmationState) { s.Quorum = QuorumKept }, "has had quorum since"},
		"it had quorum in between":     {QuorumLost, func(s *ConfirmationState) { s.QuorumSeen = later }, "has had quorum since"},
		"it was backed up in between":  {QuorumLost, func(s *ConfirmationState) { s.LastBackup = later }, "backed up since"},
		"another restore has begun":    {QuorumLost, func(s *ConfirmationState) { s.Log.Add(Restore{Started: later}) }, "has begun since"},
		"another backup":               {QuorumLost, func(s *ConfirmationState) { s.Backup = "other" }, "another backup"},
		"other volumes":                {QuorumLost, func(s *ConfirmationState) { s.Volumes = []string{"vol-2"} }, "other etcd volumes"},
		"another cluster":              {QuorumLost, func(s *ConfirmationState) { s.Scope.Cluster = "prod" }, "another cluster"},
		"a healthy cluster runs on":    {QuorumKept, func(s *ConfirmationState) { s.QuorumSeen, s.LastBackup = later, later }, ""},
		"it has lost quorum since":     {QuorumKept, func(s *ConfirmationState) { s.Quorum = QuorumLost }, "cluster that has quorum"},
	} {
		s := ConfirmationState{Scope: confirm.Scope{Cluster: "dev"}, Backup: "backup", Volumes: []string{"vol-1"}, Quorum: c.quorum, Now: printedAt}
		s.Scope.ConfirmationIDs = []string{s.Review(printedAt).Requests[0].ID}
		s.Now = printedAt.Add(time.Hour)
		c.change(&s)
		got := s.Review(s.Now)
		if isConfirmed := got.Confirmed() != ""; isConfirmed != (c.wantInvalid == "") || !strings.Contains(got.InvalidReason, c.wantInvalid) {
			t.Errorf("%s: got %+v, want invalid reason %q", name, got, c.wantInvalid)
		}
		if s.Scope.ConfirmationIDs = []string{got.Requests[0].ID}; s.Review(s.Now).Confirmed() == "" && !s.Now.Before(printedAt) {
			t.Errorf("%s: the newly printed ID is not accepted", name)
		}
	}
}

func TestAnIDFromTheFutureDoesNotBecomeValid(t *testing.T) {
	s := ConfirmationState{Quorum: QuorumLost, Now: printedAt.Add(-time.Hour)}
	s.Scope.ConfirmationIDs = []string{s.Review(printedAt).Requests[0].ID}
	s.Log.Refusals = s.Review(s.Now).Refusals
	if s.Now = printedAt; s.Review(s.Now).Confirmed() != "" {
		t.Error("an ID that was refused for its future timestamp is accepted an hour later")
	}
}

func TestBothIDsArePrintedIfQuorumIsUnknown(t *testing.T) {
	requests := ConfirmationState{Now: printedAt}.Review(printedAt).Requests
	if len(requests) != 2 || !strings.Contains(requests[0].Effect, "LOST quorum") || !strings.Contains(requests[1].Effect, "HAS quorum") {
		t.Errorf("requests = %+v, want one for lost quorum and one for kept quorum", requests)
	}
}

func TestObserveUpdatesTheRecordedEtcdState(t *testing.T) {
	before, now := printedAt.Add(-time.Hour), printedAt.Add(time.Minute)
	healthy := Etcd{ClusterID: "a", QuorumSeen: before}
	waiting := []string{confirm.Scope{}.RequestAt(printedAt, confirm.Restore, "").ID}
	for name, c := range map[string]struct {
		known Etcd
		probe ProbeResult
		want  Etcd
	}{
		"the first sighting":     {Etcd{}, ProbeResult{ClusterID: "a"}, Etcd{ClusterID: "a", QuorumSeen: now}},
		"nothing has happened":   {healthy, ProbeResult{ClusterID: "a"}, healthy},
		"an outage begins":       {healthy, ProbeResult{QuorumSeen: printedAt}, Etcd{ClusterID: "a", Outage: true, QuorumSeen: printedAt}},
		"it ends":                {Etcd{ClusterID: "a", Outage: true}, ProbeResult{ClusterID: "a"}, Etcd{ClusterID: "a", QuorumSeen: now}},
		"none has ever answered": {Etcd{}, ProbeResult{InOutage: true}, Etcd{OutageSince: now}},
		"that lasts":             {Etcd{OutageSince: before}, ProbeResult{InOutage: true}, Etcd{OutageSince: before}},
		"that ends":              {Etcd{OutageSince: before}, ProbeResult{ClusterID: "a"}, Etcd{ClusterID: "a", QuorumSeen: now}},
		"a waiting ID is voided": {healthy, ProbeResult{ClusterID: "a", ConfirmationIDs: waiting}, Etcd{ClusterID: "a", QuorumSeen: now}},
		"another cluster ID":     {healthy, ProbeResult{ClusterID: "b"}, Etcd{ClusterID: "b", QuorumSeen: before, Alert: Alert{Since: now, PreviousID: "a"}}},
	} {
		c.probe.At = now
		if got := c.known.Observe(c.probe); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestWhichMembersAreFencedAfterARestore(t *testing.T) {
	for _, c := range []struct{ members, listed, healthy, replace, retire string }{
		{"a", "a", "a", "", ""},
		{"abc", "abc", "abc", "b", ""},
		{"abc", "bc", "bc", "a", "a"},
		{"abc", "ac", "ac", "b", "b"},
		{"abc", "ab", "ab", "bc", "c"},
		{"abc", "abc", "bc", "ab", ""},
		{"abcde", "abcde", "abcde", "bc", ""},
	} {
		m := Membership{Listed: strings.Split(c.listed, ""), Healthy: strings.Split(c.healthy, "")}
		for _, name := range c.members {
			m.Members = append(m.Members, topology.Volume{Member: fmt.Sprintf("%c", name)})
		}
		replace, volumes := m.Fence()
		retire := ""
		for _, v := range volumes {
			retire += v.Member
		}
		if strings.Join(replace, "") != c.replace || retire != c.retire {
			t.Errorf("%+v: got replace = %q, retire = %q", c, replace, retire)
		}
	}
}
