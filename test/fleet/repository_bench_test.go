//go:build integration

package fleet

import (
	"crypto/hmac"
	"crypto/sha256"
	"flag"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/sim/socks"
	"github.com/quorate/quorate/test/framework/kopstest"
	"github.com/quorate/quorate/test/framework/testprocess"
)

var repositoryPercent = flag.Int("percent", 100, "size of the large repository, in percent of 1 GiB and 50,000 commits")

// The defaults of charts/quorate.
const (
	chartMemoryLimit  = 3 << 30
	chartVolumeSize   = 5 << 30
	chartProbeTimeout = 5 * time.Second
)

// BenchmarkLargeRepository runs bin/quorate on a small and on a large repository, which real git serves. It fails if the service
// exceeds the limits of the chart, downloads the history twice, or needs twice as long to plan a pull request in the large one.
func BenchmarkLargeRepository(b *testing.B) {
	var services []*repositoryService
	for _, size := range []repositorySize{
		{commits: 10, pullRefs: 1, files: 10},
		{
			commits:     500 * *repositoryPercent,
			pullRefs:    50 * *repositoryPercent,
			files:       200 * *repositoryPercent,
			binaryBytes: (950 << 20) / 100 * *repositoryPercent,
		},
	} {
		services = append(services, startOnRepository(b, size))
	}
	small, large := services[0], services[1]
	defer printTable("repository", []*column{&small.out, &large.out})

	// The two take turns, so that other load on the machine affects both alike.
	const pulls, workers = 7, "machineType: t3.large\n  maxSize: "
	for n := range pulls {
		for _, s := range services {
			edited := strings.Replace(s.manifest, workers+"1", workers+strconv.Itoa(2+n), 1)
			s.planTimes = append(s.planTimes, s.timePull(monorepoManifest, edited))
			s.readmeTimes = append(s.readmeTimes, s.timePull("README.md", strconv.Itoa(n)))
		}
	}

	for _, s := range services {
		s.reportTotals()
	}
	if ratio := medianSeconds(large.planTimes) / medianSeconds(small.planTimes); ratio > 2 {
		b.Errorf("a plan takes %.1f times as long in the large repository, want at most 2", ratio)
	}
}

// A repositoryService is quorate run with one cluster, its repository, and what was measured.
type repositoryService struct {
	t        testing.TB
	repo     *monorepo
	host     *gitHost
	manifest string
	lastPull int

	pid                               int
	cacheDir, webAddress, hookAddress string

	out                    column
	cloneBytes             int64
	planTimes, readmeTimes []time.Duration
}

const benchmarkSecret = "dummy-token-and-webhook-secret-of-the-benchmark"

func startOnRepository(t testing.TB, size repositorySize) *repositoryService {
	region := httptest.NewUnstartedServer(nil)
	t.Cleanup(region.Close)
	f := LoadTemplate(t).generateAt(t, 1, "http://"+region.Listener.Addr().String())
	region.Config.Handler = http.HandlerFunc(f.serveRegion)
	region.Start()

	s := &repositoryService{t: t, manifest: f.manifest(f.Names[0]), lastPull: size.pullRefs}
	s.repo = generateMonorepo(t, size, s.manifest)
	s.host = startGitHost(s.repo)
	s.out.add("commits", "%d", size.commits)
	s.out.add("refs of pull requests", "%d", size.pullRefs)
	s.out.add("text files", "%d", size.files)

	s.measureClone()
	s.startProcess(f, region)
	s.measureStart()
	return s
}

func (s *repositoryService) measureClone() {
	dir := s.t.TempDir()
	clone := s.repo.command("clone", "--quiet", "--bare", s.host.url, dir)
	// The peak RSS is sampled, because that of getrusage would include the benchmark's own.
	began := time.Now()
	check(s.t, clone.Start())
	done := make(chan error, 1)
	go func() { done <- clone.Wait() }()
	var peak int64
	s.await("git clone", func() bool {
		peak = max(peak, peakRSSOfTree(clone.Process.Pid))
		return len(done) > 0
	})
	check(s.t, <-done)

	s.cloneBytes = s.host.sent.Swap(0)
	s.out.add("git clone: download, MiB", "%.0f", mebibytes(s.cloneBytes))
	s.out.add("git clone: wall time, s", "%.1f", time.Since(began).Seconds())
	s.out.add("git clone: CPU, s", "%.1f", (clone.ProcessState.UserTime() + clone.ProcessState.SystemTime()).Seconds())
	s.out.add("git clone: peak RSS, MiB", "%.0f", mebibytes(peak))
	check(s.t, os.RemoveAll(dir))
}

func (s *repositoryService) startProcess(f *Fleet, region *httptest.Server) {
	t := s.t
	proxy, stop, err := socks.Listen("127.0.0.1:0", f.servers.dial)
	check(t, err)
	t.Cleanup(stop)

	secret := filepath.Join(t.TempDir(), "secret")
	check(t, os.WriteFile(secret, []byte(benchmarkSecret), 0o600))
	s.cacheDir = t.TempDir()
	s.webAddress = fmt.Sprint("127.0.0.1:", testprocess.FreePort(t))
	s.hookAddress = fmt.Sprint("127.0.0.1:", testprocess.FreePort(t))

	cmd := exec.Command(filepath.Join(testprocess.Quorate(t), "quorate"), "run",
		"--repo", s.host.url, "--path", "clusters", "--host", "github", "--host-token-file", secret,
		"--listen", s.webAddress, "--webhook-listen", s.hookAddress, "--webhook-secret-file", secret,
		"--cache-dir", s.cacheDir, "--keys-from-state", "--proxy", "socks5://"+proxy)
	cmd.Env = []string{
		"HOME=" + t.TempDir(),
		"PATH=" + os.Getenv("PATH"),
		"KOPS_STATE_STORE=s3://" + kopstest.Bucket,
		"QUORATE_CHECKSUM_HOSTS=" + region.Listener.Addr().String(),
	}
	cmd.Env = appendEnvironment(appendEnvironment(cmd.Env, awsEnvironment(region.URL)), kopsEnvironment(region.URL))
	testprocess.Run(t, cmd)
	s.pid = cmd.Process.Pid
}

// measureStart waits until the service is ready and has reconciled its cluster. The liveness probe must pass all the while.
func (s *repositoryService) measureStart() {
	began := time.Now()
	s.await("the web server", func() bool { return s.probe("/healthz") })
	s.out.add("start: until /healthz, s", "%.1f", time.Since(began).Seconds())

	head := s.repo.git("rev-parse", "main")
	var lastProbe time.Time
	s.await("the first reconcile", func() bool {
		if time.Since(lastProbe) > time.Second {
			lastProbe = time.Now()
			if !s.probe("/healthz") {
				s.t.Fatal("the liveness probe has failed")
			}
		}
		return s.hasSucceeded(head, "quorate/apply") && s.probe("/readyz")
	})
	s.out.add("start: until the cluster is reconciled, s", "%.1f", time.Since(began).Seconds())
	s.out.add("start: CPU without kops, s", "%.1f", processCPU(s.pid).Seconds())
	s.out.add("start: peak RSS, MiB", "%.0f", mebibytes(peakRSS(s.pid)))
}

// timePull returns the time from the webhook of a new pull request until its plan has succeeded. The branch has just moved, so
// the service must fetch both and merge them.
func (s *repositoryService) timePull(file, text string) time.Duration {
	s.lastPull++
	head := s.repo.push(fmt.Sprintf("refs/pull/%d/head", s.lastPull), "main~5", file, text)
	base := s.repo.push("refs/heads/main", "main^0", "CHANGELOG.md", head)
	s.host.openPull(s.lastPull, base, head)

	body := fmt.Sprintf(`{"number": %d, "repository": {"full_name": "acme/clusters"}}`, s.lastPull)
	signature := hmac.New(sha256.New, []byte(benchmarkSecret))
	signature.Write([]byte(body))
	request, err := http.NewRequest(http.MethodPost, "http://"+s.hookAddress, strings.NewReader(body))
	check(s.t, err)
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("X-GitHub-Event", "pull_request")
	request.Header.Set("X-Hub-Signature-256", fmt.Sprintf("sha256=%x", signature.Sum(nil)))

	began := time.Now()
	response, err := http.DefaultClient.Do(request)
	check(s.t, err)
	response.Body.Close()
	if response.StatusCode >= http.StatusMultipleChoices {
		s.t.Fatalf("the webhook was answered with %s", response.Status)
	}
	s.await("the plan", func() bool { return s.hasSucceeded(head, "quorate/plan") })
	return time.Since(began)
}

func (s *repositoryService) reportTotals() {
	peak, disk, downloaded := peakRSS(s.pid), diskUsage(s.cacheDir), s.host.sent.Load()
	s.out.add("status of the first pull request, s", "%.2f", s.planTimes[0].Seconds())
	s.out.add("status of a change to a manifest, median, s", "%.2f", medianSeconds(s.planTimes))
	s.out.add("status of a change to a README, median, s", "%.2f", medianSeconds(s.readmeTimes))
	s.out.add("in all: CPU without kops, s", "%.1f", processCPU(s.pid).Seconds())
	s.out.add("in all: peak RSS, MiB", "%.0f", mebibytes(peak))
	s.out.add("in all: download, MiB", "%.0f", mebibytes(downloaded))
	s.out.add("in all: disk, MiB", "%.0f", mebibytes(disk))

	if peak > chartMemoryLimit {
		s.t.Error("the service exceeds the memory limit of the chart")
	}
	if disk > chartVolumeSize {
		s.t.Error("the service exceeds the volume of the chart")
	}
	const smallFetches = 1 << 20
	if downloaded > s.cloneBytes*3/2+smallFetches {
		s.t.Error("the history was downloaded more than once")
	}
}

func (s *repositoryService) hasSucceeded(commit, name string) bool {
	status := s.host.status(commit, name)
	if strings.HasPrefix(status, "error") || strings.HasPrefix(status, "failure") {
		s.t.Fatalf("%s is %s", name, status)
	}
	return strings.HasPrefix(status, "success")
}

func (s *repositoryService) probe(path string) bool {
	response, err := (&http.Client{Timeout: chartProbeTimeout}).Get("http://" + s.webAddress + path)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return response.StatusCode == http.StatusOK
}

func (s *repositoryService) await(what string, done func() bool) {
	deadline := time.Now().Add(time.Minute + time.Duration(*repositoryPercent)*5*time.Second)
	for ticks := time.Tick(5 * time.Millisecond); !done(); <-ticks {
		if time.Now().After(deadline) {
			s.t.Fatalf("timed out waiting for %s", what)
		}
	}
}

func medianSeconds(times []time.Duration) float64 {
	return slices.Sorted(slices.Values(times))[len(times)/2].Seconds()
}

// peakRSS returns the high-water mark of a running process in bytes. See proc_pid_status(5).
func peakRSS(pid int) int64 {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, value, _ := strings.Cut(string(status), "VmHWM:")
	var kibibytes int64
	fmt.Sscan(value, &kibibytes)
	return kibibytes << 10
}

// peakRSSOfTree returns the largest peak among a process and its descendants.
func peakRSSOfTree(pid int) int64 {
	peak := peakRSS(pid)
	children, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", pid))
	for field := range strings.FieldsSeq(string(children)) {
		child, _ := strconv.Atoi(field)
		peak = max(peak, peakRSSOfTree(child))
	}
	return peak
}

// processCPU returns utime plus stime of a running process. See proc_pid_stat(5).
func processCPU(pid int) time.Duration {
	const tick = 10 * time.Millisecond
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	fields := strings.Fields(string(stat))
	user, _ := strconv.Atoi(fields[13])
	system, _ := strconv.Atoi(fields[14])
	return time.Duration(user+system) * tick
}

func diskUsage(dir string) (bytes int64) {
	filepath.Walk(dir, func(_ string, info fs.FileInfo, _ error) error {
		if info != nil {
			bytes += info.Size()
		}
		return nil
	})
	return bytes
}
