package history

import (
	"cmp"
	"flag"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/sync/status"
)

var measuredSizes = flag.String("sizes", "", "run TestMeasureLargeClusters for these WORKERS:SURGE[+ingress|+service], separated by spaces; SURGE may be default")

// A measurement is the cost of replacing all workers of a [bigCluster].
type measurement struct {
	took, estimate time.Duration
	// read is the MB from Kubernetes for each worker.
	read            float64
	drains, outages int
}

func (m measurement) String() string {
	return fmt.Sprintf("%5.1f min, %5.1f MB a node, %3d drains at once, %d outages", m.took.Minutes(), m.read, m.drains, m.outages)
}

// TestMeasureLargeClusters is make bench ONLY=large. It is no benchmark, because synctest needs a [testing.T].
func TestMeasureLargeClusters(t *testing.T) {
	if *measuredSizes == "" {
		t.Skip("make bench ONLY=large sets -sizes")
	}

	isRelabeled := map[int]bool{}
	for word := range strings.FieldsSeq(*measuredSizes) {
		numbers, balancer, _ := strings.Cut(word, "+")
		size := shape{balancer: balancer}
		if _, err := fmt.Sscanf(strings.Replace(numbers, ":default", ":0", 1), "%d:%d", &size.workers, &size.surge); err != nil {
			t.Fatalf("%q is not WORKERS:SURGE: %v", word, err)
		}

		_, surge, _ := strings.Cut(numbers, ":")
		fmt.Printf("%d workers, maxSurge %s, load balancer: %s\n", size.workers, surge, cmp.Or(balancer, "none"))
		quorate := measureRollout(t, size, (*bigCluster).rollWithQuorate)
		fmt.Printf("  Quorate %s; the plan estimated %.1f min\n", quorate, quorate.estimate.Minutes())
		kops := measureRollout(t, size, (*bigCluster).rollLikeKops)
		fmt.Printf("  kops    %s\n", kops)

		fmt.Printf("  ratios: time %.2f, bytes %.2f, estimate %.2f\n",
			quorate.took.Seconds()/kops.took.Seconds(),
			quorate.read/kops.read,
			quorate.estimate.Seconds()/quorate.took.Seconds(),
		)

		// The surge has no bearing on a change in place.
		if !isRelabeled[size.workers] {
			isRelabeled[size.workers] = true
			withBigCluster(t, size, measureRelabeling)
		}
	}
}

func measureRollout(t *testing.T, size shape, roll func(*bigCluster)) (result measurement) {
	t.Helper()
	withBigCluster(t, size, func(t *testing.T, b *bigCluster) {
		roll(b)

		b.act(func() {
			result = measurement{
				took:     time.Since(b.began),
				estimate: b.estimate,
				read:     float64(b.sent.Load()) / 1000 / float64(size.workers),
				drains:   b.mostDrains,
				outages:  b.countOutages(),
			}
			if b.service.leader != nil {
				saveTrace(t, fmt.Sprintf("workers-%d-surge-%d", size.workers, size.surge), nil, outcome{trace: strings.Join(b.trace, "\n")})
			}
		})
	})
	return result
}

// rollWithQuorate commits another instance type, and waits until the nodes are done.
func (b *bigCluster) rollWithQuorate() {
	b.startQuorate()
	b.commitType(goodTypes[1])
	b.runUntil(time.Duration(3+b.shape.workers/max(1, b.shape.surge))*10*time.Minute, b.areNodesDone)
}

func measureRelabeling(_ *testing.T, b *bigCluster) {
	b.relabelWithQuorate()
	fmt.Printf("  a tag and a label in place: %.1f min, %d throttled calls\n", time.Since(b.began).Minutes(), b.region.ThrottledCalls())
}

// relabelWithQuorate gives all workers a tag and a label under AWS's rate limits. It fails the test if that takes more than ten
// minutes, or disrupts a node.
func (b *bigCluster) relabelWithQuorate() {
	b.region.EnforceRateLimits()
	b.kube.ApplyDaemonSet(agentNamespace, goodProject, map[string]string{projectKey: goodProject})
	b.startQuorate()

	b.act(func() {
		editTagsOf(addKey)(b.cluster, "workers")
		editLabelsOf(addKey)(b.cluster, "workers")
		b.repository.push()
	})
	b.runUntil(10*time.Minute, func() bool { return b.status.Sync == status.Synced && b.difference() == "" })

	b.act(func() {
		if replaced := b.countReplaced(); replaced > 0 {
			b.t.Errorf("%d workers were replaced, want none", replaced)
		}
		if len(b.drained) > 0 {
			b.t.Errorf("%d nodes were cordoned, want none", len(b.drained))
		}
		saveTrace(b.t, fmt.Sprint("relabel-", b.shape.workers), nil, outcome{trace: strings.Join(b.trace, "\n")})
	})
}
