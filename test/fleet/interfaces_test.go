//go:build integration

package fleet

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/quorate/quorate/sync/report/audit"
	"github.com/quorate/quorate/test/framework/audittest"
	"github.com/quorate/quorate/test/framework/kopstest"
	"github.com/quorate/quorate/test/framework/testprocess"
)

// benchmarkInterfaces reports the CPU time of each page of the UI and its API, and of each command that needs a cluster or a service.
// No command reads the audit log, so they run with the short one only.
func benchmarkInterfaces(b *testing.B, clusters int, out *column) {
	for _, records := range []int{100, 10_000} {
		b.Run(fmt.Sprint("records=", records), func(b *testing.B) {
			recorder := &spanRecorder{}
			region := httptest.NewUnstartedServer(recorder)
			b.Cleanup(region.Close)
			endpoint := "http://" + region.Listener.Addr().String()
			f := LoadTemplate(b).generateAt(b, clusters, endpoint)
			recorder.fleet = f
			region.Start()
			audittest.WriteLog(b, f.Repository, f.Names, records)

			local := f.Repository
			audittest.Git(b, local, "", "config", "http.receivepack", "true")
			f.Repository = startGitHost(&monorepo{t: b, dir: local}).url

			var ui string
			p := f.startProcess(settings{Interval: 100 * time.Hour, Endpoint: endpoint, Listen: "127.0.0.1:0"})
			p.Await("the UI listens", time.Minute, func(e Event) bool {
				ui = e.Text
				return e.Type == listening
			})
			p.AwaitConverged(5*startTimeout(clusters), f.Names...)

			measurePages(f, p, ui, fmt.Sprint(records, " records"), out)
			if records == 100 {
				measureCommands(recorder, p, ui, endpoint, out)
			}
		})
	}
}

// measurePages requests each page for the clusters in turn, so that with 30 of them no history is served from memory.
func measurePages(f *Fleet, p *process, ui, size string, out *column) {
	get := func(path string) []byte {
		response, err := http.Get(ui + path)
		check(f.t, err)
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		check(f.t, err)
		if response.StatusCode != http.StatusOK {
			f.t.Fatalf("GET %s: %s", path, response.Status)
		}
		return body
	}

	commit := f.git.Head
	recordOf := map[string]string{}
	for _, name := range f.Names {
		var page struct {
			History struct {
				Entries    []audit.Entry
				Incomplete string
			}
		}

		// A service that has just started is still downloading the notes, and says so.
		for ticks := time.Tick(time.Second); len(page.History.Entries) < 3; <-ticks {
			page.History.Incomplete = ""
			check(f.t, json.Unmarshal(get("/api/runs/"+name), &page))
			if len(page.History.Entries) < 3 && page.History.Incomplete == "" {
				f.t.Fatalf("the history of %s has %d entries, and does not say that it is incomplete", name, len(page.History.Entries))
			}
		}
		recordOf[name] = page.History.Entries[len(page.History.Entries)/2].ID
	}
	out.add("from the start until the history is there, "+size+": CPU s", "%.1f", p.send(command{}).CPU.Seconds())

	measure := func(label string, path func(cluster string) string) {
		const requests = 30
		var bytes int
		used := p.measure(fmt.Sprint("page-", len(f.Names), "-", len(out.Labels)), func() {
			for i := range requests {
				bytes += len(get(path(f.Names[i%len(f.Names)])))
			}
		})
		out.add(label+", "+size+": CPU ms (kB)", "%.1f (%d)", used.CPU.Seconds()*1000/requests, bytes/requests/1000)
	}
	for _, path := range []string{"/", "/api/clusters", "/metrics"} {
		measure(path, func(string) string { return path })
	}
	for _, prefix := range []string{"", "/api"} {
		measure(prefix+"/clusters/NAME", func(name string) string { return prefix + "/clusters/" + name })
		measure(prefix+"/runs/NAME", func(name string) string { return prefix + "/runs/" + name })
		measure(prefix+"/runs/NAME/COMMIT", func(name string) string { return prefix + "/runs/" + name + "/" + commit })
		measure(prefix+"/runs/NAME/COMMIT/ID", func(name string) string { return prefix + "/runs/" + name + "/" + commit + "/" + recordOf[name] })
	}
}

// measureCommands runs the built program beside the service. It has rendered all manifests before, as on a second call.
func measureCommands(recorder *spanRecorder, p *process, ui, endpoint string, out *column) {
	f := recorder.fleet
	quorate := filepath.Join(testprocess.Quorate(f.t), "quorate")
	testprocess.Kops(f.t)

	dir := f.t.TempDir()
	for _, name := range f.Names {
		check(f.t, os.WriteFile(filepath.Join(dir, name+".yaml"), []byte(f.manifest(name)), 0o600))
	}
	env := []string{
		"HOME=" + f.t.TempDir(), "PATH=" + os.Getenv("PATH"), "KOPS_STATE_STORE=s3://" + kopstest.Bucket,
		"QUORATE_CHECKSUM_HOSTS=" + endpoint[len("http://"):], "QUORATE_PROXY=" + p.proxy,
	}
	env = appendEnvironment(appendEnvironment(env, awsEnvironment(endpoint)), kopsEnvironment(endpoint))
	recorder.run(env, 0, "", quorate, "plan", dir)
	recorder.run(env, 0, "", quorate, "validate", dir)

	name := f.Names[0]
	for _, command := range []struct {
		label string
		args  []string
	}{
		{"status --server", []string{"status", "--server", ui}},
		{"status NAME --server", []string{"status", name, "--server", ui}},
		{"check NAME --server", []string{"check", name, "--server", ui}},
		{"status", []string{"status", dir}},
		{"status NAME", []string{"status", name, dir}},
		{"check NAME", []string{"check", name, dir}},
		{"plan", []string{"plan", dir}},
		{"plan NAME", []string{"plan", name, dir}},
		{"apply NAME", []string{"apply", name, dir, "--yes"}},
		{"doctor", []string{"doctor", dir}},
		{"backups", []string{"backups", dir}},
		{"upgrade", []string{"upgrade", dir}},
		{"iam-policy", []string{"iam-policy", "--apply", dir}},
		{"import NAME", []string{"import", name, "--dir", f.t.TempDir()}},
		{"pause NAME", []string{"pause", name, "--reason", "a benchmark"}},
		{"resume NAME", []string{"resume", name}},
		{"reconcile NAME", []string{"reconcile", name, "--server", ui}},
	} {
		run, exit := recorder.runAny(env, quorate, command.args...)
		out.add(command.label+": CPU s, wall s, exit code", "%.2f, %.1f, %d", run.cpu.Seconds(), run.wall.Seconds(), exit.code)
		if *details && exit.code != 0 {
			fmt.Printf("%.1500s\n", exit.output)
		}
	}
}
