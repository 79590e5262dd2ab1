package restore

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/topology"
)

var printed = time.Date(2026, 11, 21, 12, 0, 0, 0, time.UTC)

func TestWhenTheIDOfARestoreIsVoid(t *testing.T) {
	later := printed.Add(time.Minute)
	for name, c := range map[string]struct {
		quorum Quorum // when the ID is printed
		change func(*ConfirmationState)
		void   string
	}{
		"an outage goes on":            {QuorumLost, func(*ConfirmationState) {}, ""},
		"etcd cannot be seen any more": {QuorumLost, func(s *ConfirmationState) { s.Quorum = QuorumUnknown }, ""},
		"four hours have passed":       {QuorumLost, func(s *ConfirmationState) { s.Now = printed.Add(ConfirmationTTL) }, ""},
		"more time has passed":         {QuorumLost, func(s *ConfirmationState) { s.Now = printed.Add(ConfirmationTTL + time.Second) }, "four hours old"},
		"its time is in the future":    {QuorumLost, func(s *ConfirmationState) { s.Now = printed.Add(-time.Hour) }, "refused"},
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
		s := ConfirmationState{Scope: confirm.Scope{Cluster: "dev"}, Backup: "backup", Volumes: []string{"vol-1"}, Quorum: c.quorum, Now: printed}
		s.Scope.ConfirmationIDs = []string{s.Review(printed).Requests[0].ID}
		s.Now = printed.Add(time.Hour)
		c.change(&s)
		got := s.Review(s.Now)
		if isConfirmed := got.Confirmed() != ""; isConfirmed != (c.void == "") || !strings.Contains(got.InvalidReason, c.void) {
			t.Errorf("%s: %+v, want void because of %q", name, got, c.void)
		}
		if s.Scope.ConfirmationIDs = []string{got.Requests[0].ID}; s.Review(s.Now).Confirmed() == "" && !s.Now.Before(printed) {
			t.Errorf("%s: the new ID is void too", name)
		}
	}
}

func TestAnIDFromTheFutureDoesNotBecomeValid(t *testing.T) {
	s := ConfirmationState{Quorum: QuorumLost, Now: printed.Add(-time.Hour)}
	s.Scope.ConfirmationIDs = []string{s.Review(printed).Requests[0].ID}
	s.Log.Refusals = s.Review(s.Now).Refusals
	if s.Now = printed; s.Review(s.Now).Confirmed() != "" {
		t.Error("it is confirmed an hour later")
	}
}

func TestBothIDsArePrintedIfEtcdCannotBeSeen(t *testing.T) {
	requests := ConfirmationState{Now: printed}.Review(printed).Requests
	if len(requests) != 2 || !strings.Contains(requests[0].Effect, "LOST quorum") || !strings.Contains(requests[1].Effect, "HAS quorum") {
		t.Errorf("got %+v", requests)
	}
}

func TestWhatIsRememberedOfEtcd(t *testing.T) {
	before, now := printed.Add(-time.Hour), printed.Add(time.Minute)
	healthy := Etcd{ClusterID: "a", QuorumSeen: before}
	waiting := []string{confirm.Scope{}.RequestAt(printed, confirm.Restore, "").ID}
	for name, c := range map[string]struct {
		known    Etcd
		sighting ProbeResult
		want     Etcd
	}{
		"the first sighting":     {Etcd{}, ProbeResult{ClusterID: "a"}, Etcd{ClusterID: "a", QuorumSeen: now}},
		"nothing has happened":   {healthy, ProbeResult{ClusterID: "a"}, healthy},
		"an outage begins":       {healthy, ProbeResult{QuorumSeen: printed}, Etcd{ClusterID: "a", Outage: true, QuorumSeen: printed}},
		"it ends":                {Etcd{ClusterID: "a", Outage: true}, ProbeResult{ClusterID: "a"}, Etcd{ClusterID: "a", QuorumSeen: now}},
		"a waiting ID is voided": {healthy, ProbeResult{ClusterID: "a", ConfirmationIDs: waiting}, Etcd{ClusterID: "a", QuorumSeen: now}},
		"another cluster ID":     {healthy, ProbeResult{ClusterID: "b"}, Etcd{ClusterID: "b", QuorumSeen: before, Alert: Alert{Since: now, PreviousID: "a"}}},
	} {
		c.sighting.At = now
		if got := c.known.Observe(c.sighting); got != c.want {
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
			t.Errorf("%+v: replaces %q, and retires %q", c, replace, retire)
		}
	}
}
