package main

import (
	"bytes"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/vbauerster/mpb/v8"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

var (
	throttled     = condition.Of(condition.Throttled, "why", "Throttling")
	vpcCreated    = apply.Outcome{Ref: topology.Ref{Kind: topology.KindVPC, Name: "a.example.com"}, Effect: diff.Create, State: apply.Done}
	subnetWaiting = apply.Outcome{Ref: topology.Ref{Kind: topology.KindSubnet, Name: "us-east-1a.a.example.com"}, Effect: diff.Create, State: apply.Waiting, Reason: throttled}
	subnetCreated = apply.Outcome{Ref: subnetWaiting.Ref, Effect: diff.Create, State: apply.Done}
)

func TestProgressLogsFinishedStepsAndNewWaitReasons(t *testing.T) {
	var out bytes.Buffer
	p := newProgress(&out, false)
	p.startReconcile(2)
	p.recordOutcome(vpcCreated)
	p.recordOutcome(subnetWaiting)
	p.recordWait(throttled.Prefix("subnet/us-east-1a.a.example.com: "))
	p.startReconcile(1)
	p.recordOutcome(subnetWaiting)
	p.recordWait(throttled.Prefix("subnet/us-east-1a.a.example.com: "))
	p.startReconcile(1)
	p.recordOutcome(subnetCreated)
	p.recordWait(condition.Condition{})
	p.stop()
	want := `  create vpc/a.example.com
  … subnet/us-east-1a.a.example.com: AWS is throttling our calls: Throttling
  create subnet/us-east-1a.a.example.com
`
	if diff := cmp.Diff(want, out.String()); diff != "" {
		t.Errorf("log (-want +got):\n%s", diff)
	}
}

// fakeTerminal collects output, and can be read while it is being written to.
type fakeTerminal struct {
	mu  sync.Mutex
	all bytes.Buffer
}

func (s *fakeTerminal) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.all.Write(p)
}

func (s *fakeTerminal) text() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.all.String()
}

func (s *fakeTerminal) await(t *testing.T, text string) {
	t.Helper()
	for deadline := time.Now().Add(20 * time.Second); time.Now().Before(deadline); <-time.After(time.Millisecond) {
		if strings.Contains(s.text(), text) {
			return
		}
	}
	t.Fatalf("timed out waiting for %q on the terminal, got:\n%s", text, s.text())
}

func TestProgressShowsBarOnTerminal(t *testing.T) {
	var out fakeTerminal
	p := newProgress(&out, true, mpb.WithAutoRefresh(), mpb.WithWidth(120), mpb.WithRefreshRate(time.Millisecond))
	p.startReconcile(2)
	out.await(t, "reconcile 1: 0 of 2 done")
	p.recordOutcome(vpcCreated)
	p.recordOutcome(subnetWaiting)
	out.await(t, "create vpc/a.example.com\n")
	out.await(t, "reconcile 1: 1 of 2 done")
	out.await(t, "] subnet/us-east-1a.a.example.com: AWS")
	p.recordWait(throttled.Prefix("subnet/us-east-1a.a.example.com: "))
	out.await(t, "  … subnet/us-east-1a.a.example.com: AWS is throttling our calls: Throttling\n")
	p.startReconcile(1)
	p.recordOutcome(subnetCreated)
	out.await(t, "reconcile 2: 1 of 1 done")
	p.startReconcile(0)
	out.await(t, "reconcile 3: waiting until the cluster is ready")
	p.stop()
}
