package apply

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/etcdstatus"
)

// newStuckLeaderScenario rolls zones a and b. The rollout then gives up on zone c, whose leadership transfers all fail.
func newStuckLeaderScenario(t *testing.T) *scenario {
	t.Helper()
	s := newScenario(t, "2")
	s.failingCalls = []string{"TransferLeadership"}
	s.runUntil(func() bool { return s.zones["c"].deregistered })
	s.runUntil(func() bool { return s.zones["c"].leaving == "" })
	return s
}

func wantLeaderStuck(t *testing.T, err error, why string) {
	t.Helper()
	failure, failed := errors.AsType[*condition.FailureError](err)
	if !failed || !failure.Reason.Is(condition.EtcdLeaderStuck) || !strings.Contains(err.Error(), why) {
		t.Fatalf("reconcile returned %v, want an EtcdLeaderStuck failure that contains %q", err, why)
	}
}

func TestLeaderReturnsToServiceIfAllTransfersFail(t *testing.T) {
	s := newStuckLeaderScenario(t)
	snapshot := s.backups["main"]
	s.digest = "second" // a new commit does not count as a retry
	for range 90 {
		wantLeaderStuck(t, s.runMinutes(1), errRefused.Error())
		s.wantInService(zoneLetters...)
	}
	s.wantTerminated("i-1a", "i-2b")
	if !slices.Equal(s.failedTransfers, []int{0, 1, 2, 3}) || !s.backups["main"].Equal(snapshot) {
		t.Errorf("attempts %v, snapshots at %s and %s; want attempts 0 to 3, and no new snapshot", s.failedTransfers, snapshot, s.backups["main"])
	}
}

func TestTransfersBackOff(t *testing.T) {
	s := newScenario(t, "2")
	s.failingCalls = []string{"TransferLeadership"}
	s.runUntil(func() bool { return len(s.failedTransfers) > 0 })
	first := s.now
	var after []time.Duration
	for range 30 {
		before := len(s.failedTransfers)
		s.now = s.now.Add(5*time.Second - time.Minute) // a reconcile every 5 seconds
		err := s.runMinutes(1)
		if len(s.failedTransfers) > before {
			after = append(after, s.now.Sub(first))
		}
		if len(after) < 3 && !condition.WaitReason(err).Is(condition.HandOverFailed) {
			t.Fatalf("between attempts reconcile returned %v, want a wait with HandOverFailed", err)
		}
	}
	if want := []time.Duration{15 * time.Second, 45 * time.Second, 105 * time.Second}; !slices.Equal(after, want) {
		t.Errorf("retried after %v, want %v", after, want)
	}
}

func TestALeaderThatIsAlwaysElectedAgainReturnsToService(t *testing.T) {
	s := newScenario(t, "2")
	s.blockMidDrain()
	s.faults = faults{etcd: func(r *etcdstatus.Report) { r.Leader = "a" }}
	if reason := condition.WaitReason(s.runMinutes(1)); !reason.Is(condition.LeadershipReturned) {
		t.Errorf("wait reason = %s, want LeadershipReturned", reason)
	}
	wantLeaderStuck(t, s.runMinutes(45), "elected again")
	s.wantInService(zoneLetters...)
	if s.zones["a"].id != "i-1a" {
		t.Errorf("the leader was terminated: %v", s.terminated)
	}
}

func TestRolloutResumesAfterFailedLeadershipTransfers(t *testing.T) {
	for name, remedy := range map[string]func(*scenario){
		"a confirmed retry": func(s *scenario) {
			retry, _ := input.RetryTransfer(confirm.Scope{}, s.status(s.nextRun()).Nodes[2])
			s.adjust = func(r *run) { r.Confirmations.ConfirmationIDs = []string{retry.ID} }
			s.failingCalls = nil
		},
		"leadership is moved by hand": func(s *scenario) { s.leader = "a" },
		"the instance is terminated":  func(s *scenario) { s.launch("c") },
		"a revert, and the same again": func(s *scenario) {
			s.digest = "revert"
			s.reconcile("2", s.configureRun, func(r *run) { r.Plan.Changes = nil })
			s.digest, s.failingCalls = "first", nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStuckLeaderScenario(t)
			remedy(s)
			s.runUntil(s.convergedTo("2"))
		})
	}
}

func TestABrokenLeaderIsRepairedAlthoughTransfersFail(t *testing.T) {
	for name, setup := range map[string]func(*testing.T) *scenario{
		"after a rollout gave up on it": newStuckLeaderScenario,
		"without a rollout": func(t *testing.T) *scenario {
			s := newScenario(t, "1")
			s.failingCalls = []string{"TransferLeadership"}
			return s
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := setup(t)
			s.zones["c"].dead = true
			s.keepsLeading = true
			s.runUntil(func() bool { return slices.Contains(s.terminated, "i-3c") })
			if !slices.Equal(s.failedTransfers, []int{0, 1, 2, 3}) || !slices.Equal(s.violations, []string{"i-3c ends and leads"}) {
				t.Errorf("attempts %v, violations %v; want attempts 0 to 3, and only the termination of the leader", s.failedTransfers, s.violations)
			}
			s.violations = nil
		})
	}
}

func TestTransferAttemptsFitInATag(t *testing.T) {
	want := actual.TransferAttempts{Count: 3, Last: noon, Error: "from member a to b: error=1 for=2"}
	if got := actual.ParseTransferAttempts(want.String()); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	want.Error = strings.Repeat("x", 500)
	if value := want.String(); len([]rune(value)) > 256 || actual.ParseTransferAttempts(value).Count != 3 {
		t.Errorf("tag value = %q, want it to fit in a tag and keep the count", value)
	}
	for _, value := range []string{"", "count=2", "count=-1 at=2026-11-21T12:00:00Z"} {
		if got := actual.ParseTransferAttempts(value); got != (actual.TransferAttempts{}) {
			t.Errorf("ParseTransferAttempts(%q) = %+v, want the zero value", value, got)
		}
	}
}
