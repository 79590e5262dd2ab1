//go:build integration

package fleet

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"runtime"
	"runtime/pprof"
	"slices"
	"strings"
	gosync "sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/quorate/quorate/sim/kopsnode"
	"github.com/quorate/quorate/sim/socks"
	"github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/test/framework/testprocess"
)

// settingsVariable is the environment variable that makes the test binary run as the service. The service's memory, CPU time and
// open files can then be measured separately from the region's.
const settingsVariable = "QUORATE_FLEET_SERVICE"

func TestMain(m *testing.M) {
	if settings := os.Getenv(settingsVariable); settings != "" {
		if err := runServiceProcess(settings); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	m.Run()
}

// settings is the configuration that the benchmark passes to the service's process.
type settings struct {
	Template, Repository, StateDir, Proxy string
	// Endpoint, if set, is the one that the fleet was generated at. Listen is the address of the UI.
	Endpoint, Listen string
	// Interval is the time between two checks of a cluster.
	Interval  time.Duration
	Parallel  int
	RateLimit float64
}

// defaultInterval is the default check interval of quorate run.
const defaultInterval = 10 * time.Minute

// apply copies the settings to cfg, and scales the schedule to the interval. Timeouts, leases and cache lifetimes are not scaled.
func (s settings) apply(cfg *sync.Config) {
	cfg.Parallel, cfg.Access.Proxy = s.Parallel, s.Proxy
	cfg.Access.RateLimit, cfg.Web.Address = s.RateLimit, s.Listen
	cfg.Schedule.Drift, cfg.Schedule.Poll = "@every "+s.Interval.String(), s.Interval/20
	cfg.Schedule.DriftJitter = time.Nanosecond // with @every, jitter would lengthen each interval
}

// A command is sent to the service's process, which responds with its resource usage.
type command struct {
	// Poll triggers a Git poll, as a webhook does.
	Poll bool
	// StartProfile and StopProfile are the path of the profiles, without the suffixes .cpu and .heap.
	StartProfile, StopProfile string
}

// A usage has the CPU time since the start, and the peaks since the last command.
type usage struct {
	CPU        time.Duration // includes child processes, such as kops
	Goroutines int
	RSS        int64 // bytes
	Files      int
}

type message struct {
	Event *Event
	Usage *usage
}

// listening is the type of the event whose text is the URL of the UI.
const listening EventType = "listening"

const samplingInterval = 50 * time.Millisecond

// runServiceProcess reads commands from file descriptor 3, and writes messages to file descriptor 4.
func runServiceProcess(encoded string) error {
	var s settings
	if err := json.Unmarshal([]byte(encoded), &s); err != nil {
		return err
	}
	template, err := readTemplate(s.Template)
	if err != nil {
		return err
	}
	template.Endpoint = cmp.Or(s.Endpoint, template.Endpoint)
	var writing gosync.Mutex
	in, out := json.NewDecoder(os.NewFile(3, "commands")), json.NewEncoder(os.NewFile(4, "messages"))
	send := func(m message) {
		writing.Lock()
		defer writing.Unlock()
		out.Encode(m)
	}
	cfg := newServiceConfig(template, s.Repository, s.StateDir, nil, func(e Event) { send(message{Event: &e}) })
	s.apply(&cfg)
	cfg.Listeners.OnListen = func(url string) { send(message{Event: &Event{Type: listening, Text: url}}) }
	service, err := sync.New(cfg)
	if err != nil {
		return err
	}
	var goroutines atomic.Int64
	go func() {
		for range time.Tick(samplingInterval) {
			goroutines.Store(max(goroutines.Load(), int64(runtime.NumGoroutine())))
		}
	}()
	ended := make(chan error)
	go func() { ended <- service.Run(context.Background()) }()
	go func() {
		for {
			var c command
			if err := in.Decode(&c); err != nil {
				ended <- err
			}
			used := usage{CPU: cpuTime(), Goroutines: int(goroutines.Swap(0))}
			if err := c.run(service); err != nil {
				ended <- err
			}
			send(message{Usage: &used})
		}
	}()
	return <-ended
}

func (c command) run(service *sync.Service) error {
	switch {
	case c.Poll:
		service.RequestCheck("no such cluster", "the benchmark")
	case c.StartProfile != "":
		file, err := os.Create(c.StartProfile + ".cpu")
		return errors.Join(err, pprof.StartCPUProfile(file))
	case c.StopProfile != "":
		pprof.StopCPUProfile()
		return writeHeapProfile(c.StopProfile)
	}
	return nil
}

func writeHeapProfile(path string) error {
	runtime.GC() // a heap profile reflects the last garbage collection
	file, err := os.Create(path + ".heap")
	return errors.Join(err, pprof.WriteHeapProfile(file), file.Close())
}

func cpuTime() (total time.Duration) {
	for _, who := range []int{syscall.RUSAGE_SELF, syscall.RUSAGE_CHILDREN} {
		var used syscall.Rusage
		syscall.Getrusage(who, &used)
		total += time.Duration(used.Utime.Nano() + used.Stime.Nano())
	}
	return total
}

// A process is the benchmark's handle on the service's process.
type process struct {
	*Events
	commands *json.Encoder
	usages   chan usage
	// proxy is the URL through which the API servers can be reached.
	proxy string

	mu   gosync.Mutex
	peak usage
}

// latency is added to every call to AWS.
const latency = 30 * time.Millisecond

// serveRegion serves the AWS API with latency, and the checksums that kops downloads without latency.
func (f *Fleet) serveRegion(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("Authorization") == "" {
		kopsnode.ServeDownloads(w, r)
		return
	}
	select {
	case <-time.After(latency):
		f.Region.ServeHTTP(w, r)
	case <-r.Context().Done():
	}
}

// startProcess runs the service in a separate process. The service reaches AWS over TCP, and the API servers through a SOCKS5
// proxy. It probes etcd by port forwarding through the API servers.
func (f *Fleet) startProcess(s settings) *process {
	t := f.t
	region := httptest.NewServer(http.HandlerFunc(f.serveRegion))
	t.Cleanup(region.Close)
	proxy, stop, err := socks.Listen("127.0.0.1:0", f.servers.dial)
	check(t, err)
	t.Cleanup(stop)
	s.Template, s.Repository, s.StateDir, s.Proxy = f.template.path, f.Repository, t.TempDir(), "socks5://"+proxy
	encoded, err := json.Marshal(s)
	check(t, err)

	self, err := os.Executable()
	check(t, err)
	cmd := exec.Command(self)
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "GOGC=") }) // make sets it for tests
	cmd.Env = appendEnvironment(append(cmd.Env, settingsVariable+"="+string(encoded), "XDG_CACHE_HOME="+t.TempDir()), awsEnvironment(region.URL))
	childCommands, commands, err := os.Pipe()
	check(t, err)
	messages, childMessages, err := os.Pipe()
	check(t, err)
	t.Cleanup(func() { commands.Close() })
	cmd.ExtraFiles = []*os.File{childCommands, childMessages}
	testprocess.Run(t, cmd)
	childCommands.Close()
	childMessages.Close()

	p := &process{Events: newEvents(t), commands: json.NewEncoder(commands), usages: make(chan usage, 1), proxy: s.Proxy}
	go p.receive(messages)
	go p.samplePeaks(t.Context(), cmd.Process.Pid)
	return p
}

func appendEnvironment(env []string, variables map[string]string) []string {
	for name, value := range variables {
		env = append(env, name+"="+value)
	}
	return env
}

func (p *process) receive(messages *os.File) {
	defer messages.Close()
	defer close(p.usages)
	for in := json.NewDecoder(messages); ; {
		var m message
		switch err := in.Decode(&m); {
		case err != nil:
			p.add(Event{Type: exited})
			return
		case m.Event != nil:
			if *trace && m.Event.Type != Polled {
				fmt.Println(m.Event)
			}
			p.add(*m.Event)
		default:
			p.usages <- *m.Usage
		}
	}
}

// samplePeaks records the service's peak RSS and open files. It runs in the benchmark's process, so that it adds no load to the
// service.
func (p *process) samplePeaks(ctx context.Context, pid int) {
	for ticks := time.Tick(samplingInterval); ctx.Err() == nil; <-ticks {
		var size, resident int64 // pages
		statm, _ := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
		fmt.Sscan(string(statm), &size, &resident)
		files := countOpenFiles(pid)
		p.mu.Lock()
		p.peak.RSS, p.peak.Files = max(p.peak.RSS, resident*int64(os.Getpagesize())), max(p.peak.Files, files)
		p.mu.Unlock()
	}
}

func countOpenFiles(pid int) int {
	files, _ := os.ReadDir(fmt.Sprintf("/proc/%d/fd", pid))
	return len(files)
}

func (p *process) send(c command) usage {
	p.t.Helper()
	check(p.t, p.commands.Encode(c))
	used, alive := <-p.usages
	if !alive {
		p.t.Fatal("the service has exited")
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if used.RSS, used.Files = p.peak.RSS, p.peak.Files; !c.Poll {
		p.peak = usage{}
	}
	return used
}
