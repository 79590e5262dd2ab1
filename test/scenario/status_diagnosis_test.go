//go:build integration

package scenario

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/sync/status/upkeep"
)

// ageControlPlane backdates the control-plane instances, and returns them.
func (n *scenario) ageControlPlane(days time.Duration) (aged []topology.Instance) {
	for _, instance := range n.last.Planned.State.Instances {
		if instance.Role == topology.ControlPlane {
			n.sim.region.Backdate(instance.ID, days*24*time.Hour)
			aged = append(aged, instance)
		}
	}
	return aged
}

// playExpiry makes the world that of a control plane whose old instances have expired certificates. Their API servers and kubelets
// fail. Their etcd members still work, but Quorate needs both to reach them, unless it has a route of its own. Call it before each
// reconcile.
func (n *scenario) playExpiry(old []topology.Instance, hasRouteToEtcd bool) {
	n.sim.withLock(func() {
		n.sim.needsMajority = true
		n.sim.unreachableZones = map[string]bool{}

		hasNewNode := false
		for _, instance := range old {
			address, isUp := n.sim.membersUp["main/"+instance.Zone[len(instance.Zone)-1:]]
			isRenewed := isUp && address != instance.PrivateIP
			n.sim.unreachableZones[instance.Zone] = !isRenewed && !hasRouteToEtcd
			hasNewNode = hasNewNode || isRenewed
		}
		n.sim.isAPIDown.Store(!hasNewNode)
	})

	for _, instance := range old {
		n.sim.stopKubelet(instance.ID)
	}
}

// withRollAt sets quorate.dev/roll-at to the current time on the control-plane groups.
func withRollAt(manifest string) string {
	annotation := "  annotations: {quorate.dev/roll-at: \"" + time.Now().UTC().Format(time.RFC3339) + "\"}\n"
	for _, zone := range []string{"a", "b", "c"} {
		name := "\n  name: master-us-east-1" + zone + "\n"
		manifest = strings.Replace(manifest, name, name+annotation, 1)
	}
	return manifest
}

func TestAComingExpiryIsNotifiedAndBlocksNothing(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.ageControlPlane(440)
		n.reconcileForMinutes(1)

		var incidents status.Incidents
		events := incidents.Observe(n.last.Status, time.Now())
		if len(events) != 1 || events[0].Code != condition.CodeCertificatesExpire {
			t.Errorf("events = %+v, want one for the certificates of all three groups", events)
		}
		if n.last.Status.Sync != status.Synced {
			t.Errorf("sync = %s, want Synced", n.last.Status.Sync)
		}
		if outcome := reconcile.PromotionOutcome(n.last, n.want); outcome.Blocker+outcome.UnhealthyReason != "" {
			t.Errorf("the cluster holds up later environments: %+v", outcome)
		}

		n.commitManifest(withRollAt(small), "new certificates")
		n.until("the nodes are replaced", 2*time.Hour, n.isApplied)
		if notices := n.last.Status.Notices; len(notices) > 0 {
			t.Errorf("notices = %v, want none", notices)
		}
		n.wantQuorum()
	})
}

func TestTheRemedyRevivesAControlPlaneWhoseCertificatesHaveExpired(t *testing.T) {
	t.Parallel()
	single := withSingleControlPlaneNode(small)

	cases := []struct {
		name string
		// fixed is the manifest to which roll-at is added.
		manifest, fixed string
		keepsListening  bool
		hasRouteToEtcd  bool
		// wantByHand counts the instances that the operator has to terminate.
		wantByHand int
	}{
		{
			name:     "a single API server has stopped",
			manifest: single,
			fixed:    withAllowDowntime(single),
		},
		{
			name:           "a single API server still accepts connections",
			manifest:       single,
			fixed:          withAllowDowntime(single),
			keepsListening: true,
		},
		{
			name:       "three API servers have stopped",
			manifest:   small,
			fixed:      small,
			wantByHand: 1,
		},
		{
			name:           "three API servers still accept connections",
			manifest:       small,
			fixed:          small,
			keepsListening: true,
			wantByHand:     1,
		},
		{
			name:           "three API servers have stopped, and etcd answers",
			manifest:       small,
			fixed:          small,
			hasRouteToEtcd: true,
			wantByHand:     2,
		},
		{
			name:           "three API servers still accept connections, and etcd answers",
			manifest:       small,
			fixed:          small,
			keepsListening: true,
			hasRouteToEtcd: true,
			wantByHand:     2,
		},
	}
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newScenario(t, tc.manifest)
				old := n.ageControlPlane(490)
				for _, instance := range old {
					if !tc.keepsListening {
						n.sim.listening.Delete(netip.AddrPortFrom(instance.PrivateIP, 443))
					}
				}

				n.playExpiry(old, tc.hasRouteToEtcd)
				n.reconcileForMinutes(3)
				if text := n.statusText(); !strings.Contains(text, "certificates may have expired") {
					t.Errorf("the status does not name the certificates:\n%s", text)
				}

				fixed := withRollAt(tc.fixed)
				n.commitManifest(fixed, "new certificates")
				byHand := 0
				n.until("the cluster works", time.Hour, func() bool {
					n.playExpiry(old, tc.hasRouteToEtcd)
					n.confirmOneReplacement(fixed)
					if n.replaceOneByHand(old) {
						byHand++
					}
					return n.isApplied() && n.last.Status.Health.IsSteady()
				})

				if byHand != tc.wantByHand {
					t.Errorf("the operator terminated %d instances, want %d", byHand, tc.wantByHand)
				}
				if warnings := n.last.Status.Upkeep.Of(upkeep.NodeCertificates).Due(); len(warnings) > 0 {
					t.Errorf("old nodes are left: %v", warnings)
				}
				if len(old) > 1 {
					n.wantQuorum()
				}
			})
		})
	}
}

// replaceOneByHand terminates an old instance if the status says so, and reports whether it has.
func (n *scenario) replaceOneByHand(old []topology.Instance) bool {
	if !strings.Contains(n.last.Status.Health.WorstFinding().Remedy(), "by hand") {
		return false
	}

	for _, instance := range n.last.Planned.State.Instances {
		isOld := slices.ContainsFunc(old, func(other topology.Instance) bool { return other.ID == instance.ID })
		if isOld && !instance.IsGone() {
			n.terminate(instance.ID)
			return true
		}
	}
	return false
}

// confirmOneReplacement commits the manifest with the first ID that the service has printed for a node, unless one is confirmed.
func (n *scenario) confirmOneReplacement(manifest string) {
	requests := slices.DeleteFunc(n.last.Planned.Confirmations.Requests(), func(r confirm.Request) bool {
		return r.Action != confirm.ReplaceNode
	})

	isConfirmed := func(r confirm.Request) bool { return r.Confirmed }
	if len(requests) > 0 && !slices.ContainsFunc(requests, isConfirmed) {
		n.commitManifest(withConfirmation(manifest, requests[0].ID), "confirm")
	}
}

func TestADeletedNATGatewayDegradesTheClusterUntilItIsRestored(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newDriftScenario(t, withWorkersIn(withPrivateSubnet(""), "inner"))
		gateway := n.observedID(topology.KindNATGateway, "us-east-1a")
		n.mustCall(n.EC2.DeleteNatGateway(t.Context(), &ec2.DeleteNatGatewayInput{NatGatewayId: &gateway}))
		advance(5 * time.Minute)

		n.reconcile()
		report := n.last.Status.Health
		if report.State != health.Degraded || !report.WorstFinding().Is(condition.RouteBlackhole) {
			t.Errorf("health is %s with %v, want Degraded by the route", report.State, report.Findings)
		}
		if outcome := reconcile.PromotionOutcome(n.last, n.want); outcome.UnhealthyReason != "" {
			t.Errorf("the cluster holds up others: %s", outcome.UnhealthyReason)
		}

		n.until("the route works", 10*time.Minute, func() bool { return n.isConverged() && n.last.Status.Health.IsSteady() })
		n.wantEgress(1)
	})
}
