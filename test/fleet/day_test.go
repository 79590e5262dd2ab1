//go:build integration

package fleet

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/test/framework/kopstest"
)

// dayVariable is the environment variable that names the file to which TestMeasureADay writes its results.
const dayVariable = "QUORATE_FLEET_DAY"

// benchmarkDay runs TestMeasureADay in a separate process, because only tests can use a fake clock, and because the heap must not
// contain earlier fleets.
func benchmarkDay(b *testing.B, clusters int, out *column) {
	LoadTemplate(b)
	self, err := os.Executable()
	check(b, err)
	resultsFile := filepath.Join(b.TempDir(), "figures.json")
	cmd := exec.CommandContext(b.Context(), self, "-test.run=^TestMeasureADay$", fmt.Sprint("-clusters=", clusters), fmt.Sprint("-hours=", *hours),
		fmt.Sprint("-details=", *details), fmt.Sprint("-parallel=", *parallel), "-profiles="+*profiles)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), dayVariable+"="+resultsFile), os.Stdout, os.Stderr
	check(b, cmd.Run())
	data, err := os.ReadFile(resultsFile)
	check(b, err)
	check(b, json.Unmarshal(data, out))
}

func TestMeasureADay(t *testing.T) {
	resultsFile := os.Getenv(dayVariable)
	if resultsFile == "" {
		t.Skip("run make bench ONLY=day")
	}
	clusters, err := strconv.Atoi(*clusterCounts)
	check(t, err)
	out := &column{}
	out.add("clusters", "%d", clusters)
	Simulate(t, clusters, func(t *testing.T, f *Fleet) {
		s := f.Start(settings{Interval: defaultInterval, Parallel: *parallel}.apply)
		s.AwaitConverged(time.Hour, f.Names...)
		checks, unhealthy := 0, 0
		count := func(e Event) bool {
			if e.IsCheck() {
				if checks++; !e.Converged || !e.Healthy {
					unhealthy++
				}
			}
			return false
		}
		const firstHour = 2 // by then every cache is filled
		s.Watch(firstHour*time.Hour, count)
		early := measureFootprint(f, s, firstHour)
		f.TakeCalls()
		checks = 0
		s.Watch(time.Duration(*hours-firstHour)*time.Hour, count)
		calls := f.TakeCalls()
		late := measureFootprint(f, s, *hours)
		out.add("hour", "%d → %d", firstHour, *hours)
		for i, measurement := range early {
			out.add(measurement.label, "%d → %d", measurement.value, late[i].value)
		}
		out.add("checks in between", "%d", checks)
		out.add("checks not converged and healthy", "%d", unhealthy)
		out.add("calls per cluster and check", "%.2f", float64(calls.Total())/float64(checks))
		printCalls("calls per cluster and check", calls, checks)
	})
	data, err := json.Marshal(out)
	check(t, err)
	check(t, os.WriteFile(resultsFile, data, 0o600))
}

type measurement struct {
	label string
	value int64
}

// measureFootprint measures the heap and goroutines of the whole process, including the region and the fake servers.
func measureFootprint(f *Fleet, s *Service, hour int) []measurement {
	synctest.Wait()
	runtime.GC()
	runtime.GC() // the second collection clears each sync.Pool
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	if *profiles != "" {
		check(f.t, os.MkdirAll(*profiles, 0o755))
		check(f.t, writeHeapProfile(filepath.Join(*profiles, fmt.Sprintf("day-%d-hour-%d", len(f.Names), hour))))
	}
	files, fileBytes := measureDirectory(f.t, s.StateDir)
	_, gitBytes := measureDirectory(f.t, f.Repository)
	objects, objectBytes := measureBucket(f)
	return []measurement{
		{"live heap with the region's, KiB", int64(memory.HeapAlloc >> 10)},
		{"goroutines with the region's", int64(runtime.NumGoroutine())},
		{"open files (connections are in memory)", int64(countOpenFiles(os.Getpid()))},
		{"state directory: files", files},
		{"state directory: bytes", fileBytes},
		{"state store: objects", objects},
		{"state store: bytes", objectBytes},
		{"Git remote: bytes", gitBytes},
	}
}

func measureDirectory(t testing.TB, dir string) (files, bytes int64) {
	check(t, filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() {
			files, bytes = files+1, bytes+info.Size()
		}
		return err
	}))
	return files, bytes
}

var (
	objectSize        = regexp.MustCompile(`<Size>(\d+)`)
	continuationToken = regexp.MustCompile(`<NextContinuationToken>([^<]+)`)
)

func measureBucket(f *Fleet) (objects, bytes int64) {
	for query := (url.Values{"list-type": {"2"}}); ; {
		page := f.api.send(http.MethodGet, "/"+kopstest.Bucket+"?"+query.Encode(), call{Service: "s3"})
		for _, size := range findAll(objectSize, page) {
			n, _ := strconv.ParseInt(size, 10, 64)
			objects, bytes = objects+1, bytes+n
		}
		if query["continuation-token"] = findAll(continuationToken, page); !strings.Contains(page, "<IsTruncated>true") {
			return objects, bytes
		}
	}
}
