//go:build integration

package scenario

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/sim/awssim"
)

var staleSeeds = flag.Int("stale-seeds", 2, "how many clusters TestStaleReadsCreateNothingTwice creates")

// private is the HA example with NAT gateways and their elastic IPs.
var private = strings.Replace(strings.ReplaceAll(small, "    type: Public\n    zone:", "    type: Private\n    zone:"), "  subnets:\n  - name: us-east-1a", `  subnets:
  - {name: utility-a, cidr: 172.20.0.0/22, type: Utility, zone: us-east-1a}
  - {name: utility-b, cidr: 172.20.4.0/22, type: Utility, zone: us-east-1b}
  - {name: utility-c, cidr: 172.20.8.0/22, type: Utility, zone: us-east-1c}
  - name: us-east-1a`, 1)

// TestStaleReadsCreateNothingTwice creates clusters in accounts with stale reads and several [awssim.Traits]. Meanwhile responses
// get lost, the process is killed in the middle of reconciles, and the commit changes.
func TestStaleReadsCreateNothingTwice(t *testing.T) {
	t.Parallel()
	for seed := 1; seed <= *staleSeeds; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				random := rand.New(rand.NewPCG(uint64(seed), 0))
				upTo := func(limit time.Duration) time.Duration {
					return time.Second + time.Duration(random.Int64N(int64(limit-time.Second)))
				}
				stale := upTo(5 * time.Minute)
				if seed%4 == 1 {
					stale = 5 * time.Minute
				}
				// The start varies, because client tokens depend on the time.
				advance(upTo(time.Hour))
				sim := newSim(t)
				sim.region.SetStaleReads(stale)
				sim.region.SetTraits(awssim.Traits{
					IAMLag: stale + upTo(10*time.Minute), InterfaceLag: upTo(time.Minute), ALBAddresses: 3,
					SCPs: []awssim.SCP{awssim.SCPConditional, awssim.SCPRequireIMDSv2}, ForeignBuckets: []string{stateBucket},
				})
				n := &scenario{operator: newOperator(t, sim), sim: sim, process: &serviceProcess{region: sim.region}}
				n.commitManifest([]string{small, private}[seed%2], "first")
				t.Logf("reads lag by %s", stale)

				for end := time.Now().Add(2 * time.Hour); ; {
					n.reconcileWithFault(random)
					n.wantNoDuplicates()
					if n.process.killed.Load() {
						n.process = n.process.successor()
						n.message = fmt.Sprint("commit at ", time.Now())
					} else if n.last.Report.State() == apply.Failed || len(n.last.Planned.Plan.Forbidden()) > 0 {
						t.Fatalf("a reconcile failed: %s", n.last.Status.SyncReason().String())
					} else if n.isConverged() {
						break
					}
					if time.Now().After(end) {
						t.Fatalf("the cluster is not built after two hours:\n%s", strings.Join(n.reasons, "\n"))
					}
					advance(upTo(2 * time.Minute))
				}
				sim.region.SetIntercept(nil)
				sim.region.SetStaleReads(0)
				if n.reconcile(); !n.isConverged() {
					t.Errorf("the cluster is not converged with fresh reads: %s", n.last.Planned.Render().Summary())
				}
				if instances := sim.region.Instances(); len(instances) != 6 {
					t.Errorf("%d instances were launched, want 6", len(instances))
				}
			})
		})
	}
}

// reconcileWithFault runs a reconcile in which the request or the response of one mutating call may get lost. The process may
// also be killed at that call.
func (n *scenario) reconcileWithFault(random *rand.Rand) {
	at, fate, kills := int32(1+random.IntN(60)), []awssim.Outcome{awssim.DropResponse, awssim.DropRequest}[random.IntN(2)], random.IntN(2) == 0
	var calls atomic.Int32
	victim := n.process
	n.sim.region.SetIntercept(func(call awssim.Call) awssim.Outcome {
		if !call.Mutating || calls.Add(1) != at {
			return awssim.Proceed
		}
		victim.killed.Store(kills)
		return fate
	})
	n.reconcile()
}

// wantNoDuplicates fails if two resources have the same name, a launch template has a second version, an instance was terminated,
// or a rule was revoked.
func (n *scenario) wantNoDuplicates() {
	n.Helper()
	seen := map[string]bool{}
	for _, item := range n.sim.region.Inventory() {
		key := item.Type + " " + item.Name
		ofInstance := slices.Contains([]string{"instance", "network-interface", "volume"}, item.Type) && !strings.Contains(item.Name, ".etcd-")
		if seen[key] && !ofInstance && item.Type != "security-group-rule" {
			n.Fatalf("%s exists twice", key)
		}
		seen[key] = true
	}
	for _, call := range n.sim.region.Calls() {
		if call.Operation == "CreateLaunchTemplateVersion" || strings.HasPrefix(call.Operation, "Terminate") || strings.HasPrefix(call.Operation, "Revoke") {
			n.Fatalf("unexpected call of %s; reported reasons:\n%s", call.Operation, strings.Join(n.reasons, "\n"))
		}
	}
}
