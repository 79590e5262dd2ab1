//go:build integration

package scenario

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	gosync "sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

var (
	listEntries          = regexp.MustCompile(`(?s)<(?:item|member)>.*</(?:item|member)>`)
	listOperationPattern = regexp.MustCompile(`<((?:Describe|List)\w+)Response`)
)

// returnEmptyListOnce turns the next response to an operation into a well-formed empty list.
func (n *scenario) returnEmptyListOnce(operation string) {
	var once gosync.Once
	n.process.rewriteResponse = func(body string) string {
		if strings.Contains(body, "<"+operation+"Response") {
			once.Do(func() { body = listEntries.ReplaceAllString(body, "") })
		}
		return body
	}
}

// nonEmptyListOperations returns the Describe and List operations that return entries when the cluster is observed.
func nonEmptyListOperations(t *testing.T, manifest string) []string {
	t.Helper()
	var mu gosync.Mutex
	seen := map[string]bool{}
	simulate(t, func(t *testing.T) {
		n := newRecordedScenario(t, manifest)
		n.process.rewriteResponse = func(body string) string {
			mu.Lock()
			defer mu.Unlock()
			if m := listOperationPattern.FindStringSubmatch(body); m != nil && listEntries.MatchString(body) {
				seen[m[1]] = true
			}
			return body
		}
		n.reconcileForMinutes(1)
	})
	return slices.Sorted(maps.Keys(seen))
}

func TestRepeatedEmptyListCausesNoDuplicateOrOutage(t *testing.T) {
	t.Parallel()
	// A private subnet brings a NAT gateway and its address.
	manifest := strings.Replace(small, "  topology:\n", `  - {name: private, cidr: 172.20.128.0/19, type: Private, zone: us-east-1a}
  - {name: utility, cidr: 172.20.160.0/22, type: Utility, zone: us-east-1a}
  topology:
`, 1)
	for _, operation := range nonEmptyListOperations(t, manifest) {
		t.Run(operation, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newRecordedScenario(t, manifest)
				before := inventory(n.sim.region)
				n.process.rewriteResponse = func(body string) string {
					if strings.Contains(body, "<"+operation+"Response") {
						return listEntries.ReplaceAllString(body, "")
					}
					return body
				}
				for range 3 {
					n.advanceMinute()
					n.process.reconcile(t, n.sim, n.manifest, "another commit") // a new commit changes all client tokens
				}
				n.process.rewriteResponse = nil
				if n.reconcile(); !n.isConverged() {
					t.Errorf("the cluster is not converged once AWS responds correctly again: %s", n.last.Status.SyncReason().String())
				}
				if d := cmp.Diff(before, inventory(n.sim.region)); d != "" {
					t.Errorf("inventory (-want +got):\n%s", d)
				}
			})
		})
	}
}

func TestSingleEmptyListCausesNoDuplicateOrTermination(t *testing.T) {
	t.Parallel()
	for _, operation := range nonEmptyListOperations(t, small) {
		t.Run(operation, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newRecordedScenario(t, small)
				before := inventory(n.sim.region)
				n.returnEmptyListOnce(operation)
				n.advanceMinute()
				r := n.process.reconcile(t, n.sim, n.manifest, "another commit") // a new commit changes all client tokens
				for _, s := range r.Planned.Steps {
					// Rewriting a setting that was missing from the response is harmless.
					if c := s.Change; r.Report.Acted() && (c.Effect != diff.InPlace || c.Ref.Kind == topology.KindAutoScalingGroup) {
						t.Errorf("an empty list caused the change %s %s", c.Effect, c.Ref)
					}
				}
				n.advanceMinute()
				if d := cmp.Diff(before, inventory(n.sim.region)); d != "" {
					t.Errorf("inventory (-want +got):\n%s", d)
				}
				n.sim.checkLostZones(t)
			})
		})
	}
}

func TestEmptyInstanceListDoesNotLetAutoScalingReplaceInstances(t *testing.T) {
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
				n.commitManifest(manifest, "second")
				n.returnEmptyListOnce("DescribeInstances")
				n.reconcile()
				g := n.group(workers)
				rebalances := len(g.AvailabilityZones) < 3 && len(g.SuspendedProcesses) == 0
				if rebalances || n.group(controlPlaneGroup("a")).MixedInstancesPolicy != nil {
					t.Errorf("a group was changed as if it had no instances: %s", n.last.Status.SyncReason().String())
				}
			})
		})
	}
}

func TestGroupMissingFromOneResponseIsNotDeletedWithItsWorkers(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		at := strings.LastIndex(small, "---\n")
		others := strings.ReplaceAll(small[at:], ": nodes\n", ": others\n")
		n := newScenario(t, small+others)
		n.sim.blockDrains()
		n.commitManifest(small[:at]+others, "without nodes")
		var once gosync.Once
		n.process.rewriteResponse = func(body string) string {
			if strings.Count(body, "<AutoScalingGroupARN>") == 1 && strings.Contains(body, "<AutoScalingGroupName>"+workers) {
				once.Do(func() { body = listEntries.ReplaceAllString(body, "") })
			}
			return body
		}
		n.reconcileForMinutes(3)
		if zones := n.workersByZone(); len(zones) != 3 {
			t.Errorf("workers were terminated although their drain is blocked; in service by zone: %v", zones)
		}
	})
}
