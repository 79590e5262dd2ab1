package controlplane

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/apply/controlplane/etcdclient"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/confirm"
)

// stuckLeader rolls zones a and b, and then gives up on the leader in c.
func stuckLeader(t *testing.T) *scene {
	t.Helper()
	s := newScene(t, "2")
	s.fails = []string{"TransferLeadership"}
	s.reach(func() bool { return s.sites["c"].out })
	s.reach(func() bool { return s.sites["c"].leaving == "" })
	return s
}

func wantLeaderStuck(t *testing.T, err error, why string) {
	t.Helper()
	failure, failed := errors.AsType[*condition.FailureError](err)
	if !failed || failure.Reason.Code != condition.EtcdLeaderStuck || !strings.Contains(err.Error(), why) {
		t.Fatalf("the outcome is %v, want a failure that says %q", err, why)
	}
}

func TestALeaderThatCannotBeRelievedReturnsToServiceAndStays(t *testing.T) {
	s := stuckLeader(t)
	snapshot := s.backups["main"]
	s.digest = "second" // another commit is no retry
	for range 90 {
		wantLeaderStuck(t, s.minutes(1), errRefused.Error())
		s.wantInService(letters...)
	}
	s.wantEnded("i-1a", "i-2b")
	if !slices.Equal(s.failedTransfers, []int{0, 1, 2, 3}) || !s.backups["main"].Equal(snapshot) {
		t.Errorf("attempts %v, and snapshots at %s and %s", s.failedTransfers, snapshot, s.backups["main"])
	}
}

func TestTransfersBackOff(t *testing.T) {
	s := newScene(t, "2")
	s.fails = []string{"TransferLeadership"}
	s.reach(func() bool { return len(s.failedTransfers) > 0 })
	first := s.now
	var after []time.Duration
	for range 30 {
		before := len(s.failedTransfers)
		s.now = s.now.Add(5*time.Second - time.Minute) // a reconcile every 5 seconds
		err := s.minutes(1)
		if len(s.failedTransfers) > before {
			after = append(after, s.now.Sub(first))
		}
		if len(after) < 3 && reasonOf(err).Code != condition.HandOverFailed {
			t.Fatalf("between attempts the outcome is %v", err)
		}
	}
	if want := []time.Duration{15 * time.Second, 45 * time.Second, 105 * time.Second}; !slices.Equal(after, want) {
		t.Errorf("retried after %v, want %v", after, want)
	}
}

func TestALeaderThatIsAlwaysElectedAgainReturnsToService(t *testing.T) {
	s := newScene(t, "2")
	s.halfway()
	s.trouble = trouble{etcd: func(r *etcdclient.Report) { r.Leader = "a" }}
	if reason := reasonOf(s.minutes(1)); reason.Code != condition.LeadershipReturned {
		t.Errorf("it waits with %s", reason)
	}
	wantLeaderStuck(t, s.minutes(45), "elected again")
	s.wantInService(letters...)
	if s.sites["a"].id != "i-1a" {
		t.Errorf("the leader was terminated: %v", s.ended)
	}
}

func TestWhatResumesARolloutAfterFailedTransfers(t *testing.T) {
	for name, remedy := range map[string]func(*scene){
		"a confirmed retry": func(s *scene) {
			retry, _ := s.status(s.next()).Nodes[2].RetryTransfer(confirm.Scope{})
			s.adjust = func(r *Run) { r.Confirmations.ConfirmationIDs = []string{retry.ID} }
			s.fails = nil
		},
		"leadership is moved by hand": func(s *scene) { s.leader = "a" },
		"the instance is terminated":  func(s *scene) { s.launch("c") },
		"a revert, and the same again": func(s *scene) {
			s.digest = "revert"
			s.reconcile("2", s.wire, func(r *Run) { r.Plan.Changes = nil })
			s.digest, s.fails = "first", nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := stuckLeader(t)
			remedy(s)
			s.reach(s.all("2"))
		})
	}
}

func TestABrokenLeaderIsRepairedAlthoughTransfersFail(t *testing.T) {
	for name, setup := range map[string]func(*testing.T) *scene{
		"after a rollout gave up on it": stuckLeader,
		"without a rollout": func(t *testing.T) *scene {
			s := newScene(t, "1")
			s.fails = []string{"TransferLeadership"}
			return s
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := setup(t)
			s.sites["c"].dead = true
			s.keepsLeading = true
			s.reach(func() bool { return slices.Contains(s.ended, "i-3c") })
			if !slices.Equal(s.failedTransfers, []int{0, 1, 2, 3}) || !slices.Equal(s.broken, []string{"i-3c ends and leads"}) {
				t.Errorf("attempts %v, broken promises %v", s.failedTransfers, s.broken)
			}
			s.broken = nil
		})
	}
}

func TestTransferAttemptsFitInATag(t *testing.T) {
	want := TransferAttempts{Count: 3, Last: noon, Error: "from member a to b: error=1 for=2"}
	if got := ParseTransferAttempts(want.String()); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	want.Error = strings.Repeat("x", 500)
	if value := want.String(); len([]rune(value)) > maxTagValue || ParseTransferAttempts(value).Count != 3 {
		t.Errorf("the value is %q", value)
	}
	for _, value := range []string{"", "count=2", "count=-1 at=2026-11-21T12:00:00Z"} {
		if got := ParseTransferAttempts(value); got != (TransferAttempts{}) {
			t.Errorf("%q is read as %+v", value, got)
		}
	}
}
