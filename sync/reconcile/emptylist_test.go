package reconcile_test

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	gosync "sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

var (
	listEntries = regexp.MustCompile(`(?s)<(?:item|member)>.*</(?:item|member)>`)
	answerTo    = regexp.MustCompile(`<((?:Describe|List)\w+)Response`)
)

// emptiesOnce makes the next answer to an operation a well-formed list of nothing.
func (n *scenario) emptiesOnce(operation string) {
	var once gosync.Once
	n.life.answer = func(body string) string {
		if strings.Contains(body, "<"+operation+"Response") {
			once.Do(func() { body = listEntries.ReplaceAllString(body, "") })
		}
		return body
	}
}

// lists are the operations whose lists have entries when a cluster is observed.
func lists(t *testing.T, manifest string) []string {
	t.Helper()
	var mu gosync.Mutex
	seen := map[string]bool{}
	simulate(t, func(t *testing.T) {
		n := recording(t, manifest)
		n.life.answer = func(body string) string {
			mu.Lock()
			defer mu.Unlock()
			if m := answerTo.FindStringSubmatch(body); m != nil && listEntries.MatchString(body) {
				seen[m[1]] = true
			}
			return body
		}
		n.reconciles(1)
	})
	return slices.Sorted(maps.Keys(seen))
}

func TestAListThatStaysEmptyMakesNothingTwiceAndTakesNothingOutOfService(t *testing.T) {
	t.Parallel()
	// A private subnet brings a NAT gateway and its address.
	manifest := strings.Replace(small, "  topology:\n", `  - {name: private, cidr: 172.20.128.0/19, type: Private, zone: us-east-1a}
  - {name: utility, cidr: 172.20.160.0/22, type: Utility, zone: us-east-1a}
  topology:
`, 1)
	for _, operation := range lists(t, manifest) {
		t.Run(operation, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := recording(t, manifest)
				before := inventory(n.sim.region)
				n.life.answer = func(body string) string {
					if strings.Contains(body, "<"+operation+"Response") {
						return listEntries.ReplaceAllString(body, "")
					}
					return body
				}
				for range 3 {
					n.minute()
					n.life.reconcile(t, n.sim, n.want, "another commit") // under which no client token is the same
				}
				n.life.answer = nil
				if n.reconcile(); !n.well() {
					t.Errorf("when AWS answers again, the cluster is not as it was: %s", n.last.Status.SyncReason().String())
				}
				if d := cmp.Diff(before, inventory(n.sim.region)); d != "" {
					t.Errorf("another world (-want +got):\n%s", d)
				}
			})
		})
	}
}

func TestOneEmptyListOfAnyKindMakesNothingTwiceAndEndsNothing(t *testing.T) {
	t.Parallel()
	for _, operation := range lists(t, small) {
		t.Run(operation, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := recording(t, small)
				before := inventory(n.sim.region)
				n.emptiesOnce(operation)
				n.minute()
				r := n.life.reconcile(t, n.sim, n.want, "another commit") // under which no client token is the same
				for _, s := range r.Planned.Steps {
					// A setting that was not shown is written again as it is.
					if c := s.Change; r.Report.Acted() && (c.Effect != diff.InPlace || c.Ref.Kind == topology.KindAutoScalingGroup) {
						t.Errorf("%s %s", c.Effect, c.Ref)
					}
				}
				n.minute()
				if d := cmp.Diff(before, inventory(n.sim.region)); d != "" {
					t.Errorf("another world (-want +got):\n%s", d)
				}
				n.sim.check(t)
			})
		})
	}
}

func TestAnEmptyListOfInstancesDoesNotLeaveThemToAWS(t *testing.T) {
	t.Parallel()
	at := strings.LastIndex(sixWorkers, "---\n")
	for name, manifest := range map[string]string{
		"spot instances for the control plane": onSpot(sixWorkers, "Master"),
		"a zone less":                          sixWorkers[:at] + strings.Replace(sixWorkers[at:], "  - us-east-1c\n", "", 1),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newScenario(t, sixWorkers)
				n.commits(manifest, "second")
				n.emptiesOnce("DescribeInstances")
				n.reconcile()
				g := n.group(workers)
				rebalances := len(g.AvailabilityZones) < 3 && len(g.SuspendedProcesses) == 0
				if rebalances || n.group(masterIn("a")).MixedInstancesPolicy != nil {
					t.Errorf("a group was changed as if it had no instances: %s", n.last.Status.SyncReason().String())
				}
			})
		})
	}
}

func TestAGroupThatAWSDoesNotShowOnceIsNotDeletedWithItsWorkers(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		at := strings.LastIndex(small, "---\n")
		others := strings.ReplaceAll(small[at:], ": nodes\n", ": others\n")
		n := newScenario(t, small+others)
		n.sim.change(func() { n.sim.budget = true })
		n.commits(small[:at]+others, "without nodes")
		var once gosync.Once
		n.life.answer = func(body string) string {
			if strings.Count(body, "<AutoScalingGroupARN>") == 1 && strings.Contains(body, "<AutoScalingGroupName>"+workers) {
				once.Do(func() { body = listEntries.ReplaceAllString(body, "") })
			}
			return body
		}
		n.reconciles(3)
		if zones := n.zones(); len(zones) != 3 {
			t.Errorf("workers with pods that may not go were ended; in service: %v", zones)
		}
	})
}
