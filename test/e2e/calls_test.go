package e2e

import (
	"bytes"
	"cmp"
	"flag"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
)

var realTime = flag.Bool("real-time", false, "run BenchmarkAWSCalls, which takes over an hour")

// BenchmarkAWSCalls counts every request that the built program sends to AWS: while it replaces all instances of the example
// cluster, and while it waits for a worker that does not boot. It runs in real time with default flags, and takes about
// 35 minutes for each command. -v lists the calls by service and action.
func BenchmarkAWSCalls(b *testing.B) {
	if !*realTime {
		b.Skip("run make bench-calls")
	}
	waitTimeout = time.Hour
	for _, command := range []string{"apply", "run"} {
		b.Run(command, func(b *testing.B) {
			params := scriptParams(install(b, nil))
			params.Files = []string{"testdata/calls/" + command + ".txtar"}
			params.Cmds["count-calls"] = (&callCounter{b: b}).command
			for b.Loop() {
				testscript.RunT(benchmarkScript{b}, params)
			}
		})
	}
}

// A callCounter is a proxy that counts the AWS calls to the simulated region.
type callCounter struct {
	b       *testing.B
	started time.Time

	mu    sync.Mutex
	calls map[string]int // nil while not counting
}

// command is: count-calls setup | start | stop NAME | for DURATION NAME
//
// setup starts a region behind the proxy.
func (c *callCounter) command(ts *testscript.TestScript, neg bool, args []string) {
	requireUsage(ts, !neg && len(args) > 0, "count-calls setup | start | stop NAME | for DURATION NAME")
	switch args[0] {
	case "setup":
		c.startProxy(ts)
	case "start":
		c.start()
	case "for":
		window, err := time.ParseDuration(args[1])
		ts.Check(err)
		c.start()
		<-time.After(window)
		c.stop(args[2])
	default:
		c.stop(args[1])
	}
}

func (c *callCounter) startProxy(ts *testscript.TestScript) {
	simScriptCommand(ts, false, []string{"--speed", "1"})
	region, err := url.Parse(ts.Getenv("AWS_ENDPOINT_URL"))
	ts.Check(err)
	forward := httputil.NewSingleHostReverseProxy(region)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c.count(r)
		forward.ServeHTTP(w, r)
	}))
	ts.Defer(proxy.Close)
	ts.Setenv("AWS_ENDPOINT_URL", proxy.URL)
}

var signedService = regexp.MustCompile(`/([^/]+)/aws4_request`)

// count records a request. It skips unsigned requests: those are downloads, which the simulator serves at the same address.
func (c *callCounter) count(r *http.Request) {
	service := signedService.FindStringSubmatch(r.Header.Get("Authorization"))
	if service == nil {
		return
	}
	body, _ := io.ReadAll(r.Body) // the region rejects a truncated body
	r.Body = io.NopCloser(bytes.NewReader(body))
	form, _ := url.ParseQuery(string(body)) // S3 and Route 53 send no forms
	action := cmp.Or(form.Get("Action"), r.Header.Get("X-Amz-Target"), r.Method)
	if _, document, isState := strings.Cut(r.URL.Path, "/.quorate/"); isState {
		action = r.Method + " " + path.Base(document)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.calls != nil {
		c.calls[service[1]+" "+action]++
	}
}

func (c *callCounter) start() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.calls, c.started = map[string]int{}, time.Now()
}

// stop reports the calls made since start, labeled with name.
func (c *callCounter) stop(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	minutes, total := time.Since(c.started).Minutes(), 0
	for _, action := range slices.SortedFunc(maps.Keys(c.calls), func(x, y string) int { return cmp.Or(c.calls[y]-c.calls[x], cmp.Compare(x, y)) }) {
		total += c.calls[action]
		c.b.Logf("%s: %5d %5.1f/min %s", name, c.calls[action], float64(c.calls[action])/minutes, action)
	}
	c.b.Logf("%s: %5d %5.1f/min in all, in %.1f minutes", name, total, float64(total)/minutes, minutes)
	c.b.ReportMetric(float64(total)/minutes, name+"-calls/min")
	c.calls = nil
}
