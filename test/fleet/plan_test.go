//go:build integration

package fleet

import (
	"cmp"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorate/quorate/test/framework/kopstest"
	"github.com/quorate/quorate/test/framework/testprocess"
)

// A span is the start and end time of one call.
type span struct{ began, ended time.Time }

// countRoundTrips returns the length of the longest chain of calls that do not overlap.
func countRoundTrips(spans []span) (trips int) {
	slices.SortFunc(spans, func(a, b span) int { return a.ended.Compare(b.ended) })
	var lastEnd time.Time
	for _, s := range spans {
		if !s.began.Before(lastEnd) {
			trips, lastEnd = trips+1, s.ended
		}
	}
	return trips
}

func TestRoundTripsAreTheLongestChainOfCalls(t *testing.T) {
	at := func(began, ended int64) span { return span{time.Unix(began, 0), time.Unix(ended, 0)} }
	if got := countRoundTrips([]span{at(0, 9), at(4, 6), at(0, 2), at(1, 3), at(2, 4), at(5, 7)}); got != 3 {
		t.Errorf("got %d round trips, want 3", got)
	}
}

// A spanRecorder times the calls to a fleet's region.
type spanRecorder struct {
	fleet *Fleet

	mu    sync.Mutex
	spans []span
}

func (s *spanRecorder) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	began := time.Now()
	s.fleet.serveRegion(w, r)
	if r.Header.Get("Authorization") != "" {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.spans = append(s.spans, span{began, time.Now()})
	}
}

// A planRun is one run of a program.
type planRun struct {
	wall, cpu time.Duration
	calls     Calls
	trips     int
}

// An exit is how a program has ended.
type exit struct {
	code   int
	output string
}

func (s *spanRecorder) run(env []string, wantCode int, wantOutput, program string, args ...string) planRun {
	run, got := s.runAny(env, program, args...)
	if got.code != wantCode || !strings.Contains(got.output, wantOutput) {
		s.fleet.t.Fatalf("%s %v: exit code %d, want %d and %q:\n%s", program, args, got.code, wantCode, wantOutput, got.output)
	}
	return run
}

// runAny runs a program that may fail.
func (s *spanRecorder) runAny(env []string, program string, args ...string) (planRun, exit) {
	cmd := exec.CommandContext(s.fleet.t.Context(), program, args...)
	cmd.Env = env
	began := time.Now()
	output, err := cmd.CombinedOutput()
	wall := time.Since(began)
	if cmd.ProcessState == nil {
		s.fleet.t.Fatal(err)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	trips := countRoundTrips(s.spans)
	s.spans = nil
	cpu := cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	return planRun{wall, cpu, s.fleet.TakeCalls(), trips}, exit{cmd.ProcessState.ExitCode(), string(output)}
}

// benchmarkPlan plans one cluster of the fleet alternately with the real kops and with bin/quorate. Only AWS is simulated. kops
// must find no changes, which also proves that a generated cluster equals one that kops created.
func benchmarkPlan(b *testing.B, clusters int, out *column) {
	quorate, kops := filepath.Join(testprocess.Quorate(b), "quorate"), testprocess.Kops(b)
	recorder := &spanRecorder{}
	server := httptest.NewUnstartedServer(recorder)
	defer server.Close()
	host, home := server.Listener.Addr().String(), b.TempDir()
	f := LoadTemplate(b).generateAt(b, clusters, "http://"+host)
	recorder.fleet = f
	server.Start()

	env := []string{"HOME=" + home, "PATH=" + os.Getenv("PATH"), "KOPS_STATE_STORE=s3://" + kopstest.Bucket, "QUORATE_CHECKSUM_HOSTS=" + host}
	env = appendEnvironment(appendEnvironment(env, awsEnvironment(server.URL)), kopsEnvironment(server.URL))
	env = append(env, "QUORATE_PROXY=socks5://127.0.0.1:1") // a closed port; a plan would otherwise probe the real network
	name, manifest := f.Names[0], filepath.Join(b.TempDir(), "cluster.yaml")
	check(b, os.WriteFile(manifest, []byte(f.manifest(name)), 0o600))

	cold := recorder.run(env, 0, "", quorate, "plan", manifest)
	var quorateRuns, kopsRuns []planRun
	for range 5 {
		kopsRuns = append(kopsRuns, recorder.run(env, 0, "No changes need to be applied", kops, "update", "cluster", "--name="+name, "--create-kube-config=false"))
		quorateRuns = append(quorateRuns, recorder.run(env, 0, "", quorate, "plan", manifest))
	}
	var changedRuns []planRun
	for size := 2; size <= 4; size++ { // each size is new to the cache of kops's output
		const workers = "machineType: t3.large\n  maxSize: "
		edited := strings.Replace(f.manifest(name), workers+"1", workers+strconv.Itoa(size), 1)
		check(b, os.WriteFile(manifest, []byte(edited), 0o600))
		changedRuns = append(changedRuns, recorder.run(env, 2, "", quorate, "plan", manifest))
	}
	changed := medianRun(changedRuns)
	warm, baseline := medianRun(quorateRuns), medianRun(kopsRuns)
	for _, row := range []struct {
		title string
		planRun
	}{{"kops update cluster", baseline}, {"quorate plan, cold cache", cold}, {"quorate plan, warm cache", warm}, {"quorate plan, with a change", changed}} {
		out.add(row.title+": calls", "%d", row.calls.Total())
		out.add(row.title+": serial round trips", "%d", row.trips)
		out.add(row.title+": wall time, s", "%.2f", row.wall.Seconds())
		out.add(row.title+": CPU, s", "%.2f", row.cpu.Seconds())
	}
	out.add("times faster than kops, warm cache", "%.1f", baseline.wall.Seconds()/warm.wall.Seconds())
	out.add("times faster than kops, with a change", "%.1f", baseline.wall.Seconds()/changed.wall.Seconds())
	out.add("times faster than kops, cold cache", "%.1f", baseline.wall.Seconds()/cold.wall.Seconds())
	printCalls("calls of a plan with a warm cache", warm.calls, 1)
}

// medianRun returns the run with the median wall time.
func medianRun(runs []planRun) planRun {
	slices.SortFunc(runs, func(a, b planRun) int { return cmp.Compare(a.wall, b.wall) })
	return runs[len(runs)/2]
}
