package largeoutput

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/sync/status"
)

// headline returns a cause without its example.
func headline(cause string) string {
	before, _, _ := strings.Cut(cause, ": ")
	return before
}

func TestAFindingCountsAndSaysWhatIsShared(t *testing.T) {
	for name, tc := range map[string]struct {
		harm func(*cluster)
		want string
	}{
		"a single worker is named": {
			harm: func(c *cluster) { hang(c, 7, 1) },
			want: "node i-00000000000000007 is not ready",
		},
		"what every worker has is no clue": {
			harm: func(c *cluster) { hang(c, 0, 500) },
			want: "500 of 1000 workers are not ready",
		},
		"an unrelated failure does not hide a zone": {
			harm: func(c *cluster) {
				hang(c, 0, 250)
				hang(c, 999, 1)
			},
			want: "251 of 1000 workers are not ready, 250 of them in us-east-1a",
		},
		"the new template of a group fails": {
			harm: func(c *cluster) {
				hang(c, 0, 2)
				c.Instances[0].TemplateVersion = "2"
				c.Instances[1].TemplateVersion = "2"
			},
			want: "2 of 1000 workers are not ready, all in us-east-1a, all in group nodes-00.big.example.com, all with launch template version 2",
		},
		"a system pod crashes in a zone": {
			harm: func(c *cluster) { crashPlugin(c, 250, 250) },
			want: "250 of 1000 pods are not ready, all in us-east-1b",
		},
		"many groups lack instances": {
			harm: func(c *cluster) { terminate(c, 0, 110) },
			want: "110 of 1000 workers have no instance",
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(1000)
			tc.harm(c)

			findings := c.assess(health.Report{}).Findings
			if len(findings) != 1 {
				t.Fatalf("got %d findings, want 1", len(findings))
			}
			if got := headline(findings[0].Cause()); got != tc.want {
				t.Errorf("got %q, want %q", got, tc.want)
			}
		})
	}
}

// A scenario harms a healthy cluster of 100 workers, as it is in the given minute.
type scenario func(c *cluster, minute int)

// inSteps lets a fault affect, from each minute on, the given number of workers.
func inSteps(harm fault, counts map[int]int) scenario {
	return func(c *cluster, minute int) {
		for ; minute >= 0; minute-- {
			if count, found := counts[minute]; found {
				harm(c, 0, count)
				return
			}
		}
	}
}

// churn keeps three workers down, each for three minutes.
func churn(c *cluster, minute int) { hang(c, 75+minute%20, 3) }

// listEvents plays an hour, and returns each event as "MINUTE KIND: HEADLINE". The service restarts once if restartAt is not 0.
func listEvents(t *testing.T, play scenario, restartAt int) (events []string) {
	t.Helper()
	var report health.Report
	var incidents status.Incidents

	for minute := range 60 {
		if minute == restartAt {
			stored, err := json.Marshal(incidents)
			report = health.Report{}
			incidents = status.Incidents{}
			if err := errors.Join(err, json.Unmarshal(stored, &incidents)); err != nil {
				t.Fatal(err)
			}
		}

		c := newCluster(100)
		c.At = noon.Add(time.Duration(minute) * time.Minute)
		play(c, minute)

		report = c.assess(report)
		for _, event := range incidents.Observe(status.Status{Health: report}, c.At) {
			count, _, _ := strings.Cut(headline(event.Cause), ", ")
			events = append(events, fmt.Sprintf("%d %s: %s", minute, event.Kind, count))
		}
	}
	return events
}

func TestAProblemIsNotifiedWhenItLastsAndWhenItDoubles(t *testing.T) {
	const firstWorker = "5 degraded: node i-00000000000000000 is not ready"
	down := func(minute, count int) string {
		return fmt.Sprintf("%d degraded: %d of 100 workers are not ready", minute, count)
	}

	for name, tc := range map[string]struct {
		play      scenario
		restartAt int
		want      []string
	}{
		"one dead worker does not hide the next fifty": {
			play: inSteps(hang, map[int]int{0: 1, 12: 51}),
			want: []string{firstWorker, down(17, 51)},
		},
		"one missing worker does not hide the next fifty": {
			play: inSteps(terminate, map[int]int{0: 1, 12: 51}),
			want: []string{
				"5 degraded: nodes-00.big.example.com has only 24 of 25 instances",
				"17 degraded: 51 of 100 workers have no instance",
			},
		},
		"two crashing pods do not hide the next fifty": {
			play: inSteps(crashPlugin, map[int]int{0: 2, 12: 52}),
			want: []string{"1 degraded: 2 of 100 pods are not ready", "13 degraded: 52 of 100 pods are not ready"},
		},
		"a control-plane node does not hide the workers that fail with it": {
			play: func(c *cluster, _ int) {
				clear(c.ControlPlane.AWS.Instances)
				hang(c, 0, 25)
			},
			want: []string{"1 degraded: the control-plane node in us-east-1a is down", down(5, 25)},
		},
		"a restart neither repeats nor forgets the number": {
			play:      inSteps(hang, map[int]int{0: 10, 20: 19, 40: 20}),
			restartAt: 10,
			want:      []string{down(5, 10), down(45, 20)},
		},
		"a restart does not delay the first notification": {
			play: func(c *cluster, _ int) {
				id := c.Instances[0].ID
				c.Kubernetes.Nodes.ByInstance[id] = kube.Node{Name: id, Since: noon}
			},
			restartAt: 4,
			want:      []string{firstWorker},
		},
		"an API that fails now and then does not hide that a problem grows": {
			play: func(c *cluster, minute int) {
				inSteps(hang, map[int]int{0: 1, 12: 51})(c, minute)
				if minute > 10 && minute%4 == 3 {
					c.Kubernetes.Err = errors.New("timeout")
				}
			},
			want: []string{firstWorker, down(17, 51)},
		},
		"failures that trickle in cause no storm": {
			play: func(c *cluster, minute int) { hang(c, 0, minute+1) },
			want: []string{down(5, 6), down(16, 17), down(38, 39)},
		},
		"workers that flap are notified once": {
			play: inSteps(hang, map[int]int{0: 50, 10: 1, 12: 50, 20: 1, 22: 50}),
			want: []string{down(5, 50)},
		},
		"a relapse after a partial recovery is notified": {
			play: inSteps(hang, map[int]int{0: 50, 10: 5, 30: 10}),
			want: []string{down(5, 50), down(35, 10)},
		},
		"churn is not notified": {
			play: churn,
		},
		"churn does not shorten the delay of another problem": {
			play: func(c *cluster, minute int) {
				churn(c, minute)
				if minute == 20 {
					crashPlugin(c, 0, 1)
				}
				if minute == 40 {
					c.Kubernetes.Err = errors.New("timeout")
				}
			},
		},
		"churn hides neither a dead worker nor its recovery": {
			play: func(c *cluster, minute int) {
				churn(c, minute)
				inSteps(hang, map[int]int{10: 1, 20: 0})(c, minute)
			},
			want: []string{down(15, 4), "38 recovered: 4 of 100 workers are not ready"},
		},
		"a system pod crashes on one node after another": {
			play: func(c *cluster, minute int) { crashPlugin(c, minute, 1) },
		},
		"a system pod is missing on one node after another": {
			play: func(c *cluster, minute int) {
				c.Kubernetes.Pods[minute].Created = c.At
				deletePlugin(c, minute+1, 1)
			},
		},
		"a group loses an instance whenever it has replaced one": {
			play: func(c *cluster, minute int) {
				c.Instances[minute%20].Launched = c.At
				terminate(c, minute%20+1, 1)
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			if d := cmp.Diff(tc.want, listEvents(t, tc.play, tc.restartAt)); d != "" {
				t.Errorf("events (-want +got):\n%s", d)
			}
		})
	}
}

// BenchmarkAssess has 30 pods and 3 critical Deployments for each worker, and half of the workers down. The time should grow in
// proportion to the size.
func BenchmarkAssess(b *testing.B) {
	for _, workers := range []int{100, 1000} {
		c := newCluster(workers)
		hang(c, 0, workers/2)
		crashPlugin(c, 0, workers)

		for i := range 3 * workers {
			app := kube.Workload{Namespace: "apps", Kind: kube.KindDeployment, Name: fmt.Sprint(i), Replicas: 10}
			c.Kubernetes.Workloads = append(c.Kubernetes.Workloads, app)
			for replica := range app.Replicas {
				node := c.Instances[(i+replica*workers/app.Replicas)%workers].ID
				c.Kubernetes.Pods = append(c.Kubernetes.Pods, kube.Pod{Workload: app.ID(), Node: node, Critical: true, Ready: true})
			}
		}

		b.Run(fmt.Sprint(workers), func(b *testing.B) {
			var report health.Report
			for b.Loop() {
				report = c.assess(report)
			}
		})
	}
}
