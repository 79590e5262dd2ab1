//go:build integration

package kops

import (
	"context"
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/kopsbin"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
	"github.com/quorate/quorate/test/framework/rendertest"
)

func cpuTime(of ...int) (total time.Duration) {
	for _, who := range of {
		var usage syscall.Rusage
		_ = syscall.Getrusage(who, &usage) // the arguments are valid
		total += time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	}
	return total
}

// A timedRenderer sums the CPU time of kops, the sandbox, the proxy and the conversion.
type timedRenderer struct {
	bootfiles.Renderer
	cpu time.Duration
}

func (r *timedRenderer) Render(ctx context.Context, version string, request rendering.Request) (rendering.Result, error) {
	before := cpuTime(syscall.RUSAGE_SELF, syscall.RUSAGE_CHILDREN)
	defer func() { r.cpu += cpuTime(syscall.RUSAGE_SELF, syscall.RUSAGE_CHILDREN) - before }()
	return r.Renderer.Render(ctx, version, request)
}

// BenchmarkRender plans a three-zone cluster with a new renderer on the same cache directory, as after a restart. It compares
// the CPU time of all renderings for one plan with the CPU time of one kops update cluster.
func BenchmarkRender(b *testing.B) {
	w := startWorld(b)
	manifest := generateManifest(b, w, threeZones+" "+public+" --networking=cilium "+noDNS)
	w.CreateCluster(b, name, manifest)
	config := rendertest.Config()
	config.Cache = b.TempDir()
	planOnce := func(b *testing.B) (cpu time.Duration, runs int64) {
		f, timed, before := newTopologyBuilder(b, w), &timedRenderer{Renderer: rendering.New(config)}, kopsbin.RunCounts()
		f.Renderer = timed
		if _, err := planCluster(b.Context(), f, importCluster(b, w, name)); err != nil {
			b.Fatal(err)
		}
		for command, count := range kopsbin.RunCounts() {
			runs += count - before[command]
		}
		return timed.cpu, runs
	}
	planOnce(b)
	for _, cluster := range []string{"unchanged", "changed"} {
		b.Run(cluster, func(b *testing.B) {
			var ours, theirs time.Duration
			var runs int64
			for i := 0; b.Loop(); i++ {
				if cluster == "changed" {
					w.Run(b, "edit", "cluster", "--name="+name, fmt.Sprint("--set=spec.kubelet.maxPods=", 50+i))
				}
				cpu, started := planOnce(b)
				before := cpuTime(syscall.RUSAGE_CHILDREN)
				w.Run(b, "update", "cluster", "--name="+name)
				ours, runs, theirs = ours+cpu, runs+started, theirs+cpuTime(syscall.RUSAGE_CHILDREN)-before
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(float64(runs)/float64(b.N), "kops-runs/op")
			b.ReportMetric(ours.Seconds()/float64(b.N), "cpu-s/op")
			b.ReportMetric(ours.Seconds()/theirs.Seconds(), "x-kops-update")
		})
	}
}
