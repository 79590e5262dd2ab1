package commitstatus

import (
	"errors"
	"testing"
)

func TestStatusesThatKeepFailingHoldUpNoOther(t *testing.T) {
	p := &failingPoster{err: map[string]error{}}
	sender := newSender(t, t.TempDir(), p)
	for _, cluster := range []string{"a", "b", "c", "d"} {
		s := applyStatus(cluster, Success, "converged")
		p.err[s.Context] = errUnreachable
		sender.Post(t.Context(), s)
	}

	delete(p.err, "quorate/apply/d")
	sender.Flush(t.Context())
	sender.Flush(t.Context())

	if left := sender.Len(); left != 3 {
		t.Errorf("%d statuses are queued, want the 3 that fail", left)
	}
}

func TestAFailedMergeCheckIsKnownUntilItIsPosted(t *testing.T) {
	for _, cause := range []error{errUnreachable, ErrRejected} {
		p := &fakePoster{err: cause}
		sender := newSender(t, t.TempDir(), p)
		s := Status{Commit: commit, Context: "quorate/plan", State: Failure, MergeCheck: true}

		sender.Post(t.Context(), s)
		if got := sender.FailedMergeChecks()[commit]; !errors.Is(got, cause) {
			t.Errorf("the failure is %v, want %v", got, cause)
		}

		p.err = nil
		sender.Post(t.Context(), s)
		if got := sender.FailedMergeChecks(); len(got) > 0 {
			t.Errorf("after the post, the failures are %v, want none", got)
		}
	}
}

func TestEachNewPipelineGetsItsStatusAtOnceAndOnlyOnce(t *testing.T) {
	p := &fakePoster{err: ErrTooSoon}
	sender := newSender(t, t.TempDir(), p)
	s := Status{Commit: commit, Context: "quorate/approvals", State: Pending, Pipeline: Pipeline{MergeRequest: 7}}
	sender.Post(t.Context(), s)
	p.err = nil

	const runs = throttleTextAfter + 1
	for run := range int64(runs) {
		for _, number := range []int{7, 8, 7, 8} {
			s.Pipeline = Pipeline{MergeRequest: number, ID: run + 1}
			sender.Post(t.Context(), s)
		}
	}

	if p.posts != 2*runs {
		t.Errorf("got %d posts, want %d", p.posts, 2*runs)
	}
}
