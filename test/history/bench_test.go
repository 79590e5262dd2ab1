package history

import (
	"flag"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/sync/status"
)

var measuredSizes = flag.String("sizes", "", "run TestMeasureLargeClusters for these clusters, separated by spaces; see SIZES in the Makefile")

// A measurement is the cost of replacing the nodes of a [bigCluster].
type measurement struct {
	// took ends with [bigCluster.replacedAt], and succeeded when the tool says that it is done.
	took, succeeded, estimate time.Duration
	// read is the MB from Kubernetes for each worker.
	read                    float64
	extra, cordons, outages int
}

func (m measurement) String() string {
	return fmt.Sprintf("%5.1f min, success after %5.1f, %5.1f MB a node, %3d extra workers, %3d cordoned at once, %d outages",
		m.took.Minutes(), m.succeeded.Minutes(), m.read, m.extra, m.cordons, m.outages)
}

// parseShape reads one word of -sizes.
func parseShape(word string) (size shape, err error) {
	options := strings.Split(word, "+")
	workers, surge, _ := strings.Cut(options[0], ":")
	if surge != "default" {
		if size.surge, err = strconv.Atoi(surge); err != nil {
			return shape{}, fmt.Errorf("read the surge: %w", err)
		}
	}

	if workers == "company" {
		size = size.withSizes(companySizes)
	} else if size.workers, err = strconv.Atoi(workers); err != nil {
		return shape{}, fmt.Errorf("read the number of workers: %w", err)
	}

	for _, option := range options[1:] {
		switch option {
		case "zonal":
			sizes := map[string]int{}
			for worker := range size.workers {
				sizes[zonalGroups[worker%len(zonalGroups)]]++
			}
			size = size.withSizes(sizes)
		case "across-zones":
			size.groups = []string{"spot"}
		case "ingress", "service":
			size.balancer = option
		case "upgrade", "control-plane":
			size.replaces = option
		default:
			return shape{}, fmt.Errorf("there is no option %q", option)
		}
	}
	return size, nil
}

// TestMeasureLargeClusters is make bench ONLY=large. It is no benchmark, because synctest needs a [testing.T].
func TestMeasureLargeClusters(t *testing.T) {
	if *measuredSizes == "" {
		t.Skip("make bench ONLY=large sets -sizes")
	}

	for word := range strings.FieldsSeq(*measuredSizes) {
		name, isRelabeling := strings.CutSuffix(word, "+relabel")
		size, err := parseShape(name)
		if err != nil {
			t.Fatalf("%s: %v", word, err)
		}

		fmt.Println(word)
		if isRelabeling {
			withBigCluster(t, size, measureRelabeling)
			continue
		}

		quorate := measureRollout(t, name, size, (*bigCluster).rollWithQuorate)
		fmt.Printf("  Quorate %s\n", quorate)
		kops := measureRollout(t, name+"-kops", size, (*bigCluster).rollLikeKops)
		fmt.Printf("  kops    %s\n", kops)

		fmt.Printf("  %.2f times as fast; the plan estimated %.1f min, which is %.2f of the time\n",
			kops.took.Seconds()/quorate.took.Seconds(),
			quorate.estimate.Minutes(),
			quorate.estimate.Seconds()/quorate.took.Seconds(),
		)
	}
}

func measureRollout(t *testing.T, name string, size shape, roll func(*bigCluster)) (result measurement) {
	t.Helper()
	withBigCluster(t, size, func(t *testing.T, b *bigCluster) {
		roll(b)
		succeeded, sent := time.Since(b.began), b.sent.Load()
		b.runUntil(time.Hour, func() bool { return !b.replacedAt.IsZero() })

		b.act(func() {
			result = measurement{
				took:      b.replacedAt.Sub(b.began),
				succeeded: succeeded,
				estimate:  b.estimate,
				read:      float64(sent) / 1000 / float64(size.workers),
				extra:     b.mostWorkers - size.workers,
				cordons:   b.mostDrains,
				outages:   b.countOutages(),
			}
			saveTrace(t, name, nil, outcome{trace: strings.Join(b.trace, "\n")})
		})
	})
	return result
}

// rollWithQuorate commits the change that the shape names, and waits for its success.
func (b *bigCluster) rollWithQuorate() {
	b.startQuorate()

	switch b.shape.replaces {
	case "upgrade":
		b.commitEdit(func(s *spec) { s.Cluster.Version = versions[1] })
	case "control-plane":
		b.commitEdit(func(s *spec) { s.edit("cp", func(g *groupSpec) { g.Node.Type = goodTypes[1] }) })
	default:
		b.commitType(goodTypes[1])
	}
	b.runUntil(time.Duration(6+b.shape.workers/max(1, b.shape.surge))*10*time.Minute, b.isRolled)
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
