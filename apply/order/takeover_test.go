package order

import (
	"slices"
	"testing"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

// migrationPlan returns a plan that replaces a Classic load balancer with a network load balancer.
func migrationPlan() diff.Plan {
	balancer, targets := topology.LoadBalancer{Name: "api.ha"}, topology.TargetGroup{Name: "tcp-ha"}
	old := topology.ClassicELB{Name: "api.ha"}
	record := topology.DNSRecord{Name: "api.ha", Type: "A", Alias: balancer.Ref()}
	moved := change(diff.InPlace, record)
	moved.Have = topology.DNSRecord{Name: "api.ha", Type: "A", Alias: old.Ref()}
	joined := controlPlane("a")
	joined.TargetGroups = []topology.Ref{targets.Ref()}
	record.Type = "AAAA"
	return diff.Plan{Changes: []diff.Change{
		change(diff.Create, balancer), change(diff.Create, targets),
		change(diff.Create, topology.Listener{LoadBalancer: balancer.Ref(), Port: 443, TargetGroup: targets.Ref()}),
		moved, change(diff.Create, record), change(diff.InPlace, joined), change(diff.Roll, controlPlane("b")), change(diff.Delete, old),
	}}
}

func TestMigrationMovesInstancesThenDNSThenDeletesClassicELB(t *testing.T) {
	steps := Steps(migrationPlan(), nil)
	sequence := []string{"listener/api.ha:443", "autoscaling-group/master-a", "dns-record/api.ha/A", "classic-elb/api.ha"}
	for i, name := range sequence[1:] {
		if !waitsFor(steps, name, sequence[i]) {
			t.Errorf("%s does not wait for %s", name, sequence[i])
		}
	}
	if !waitsFor(steps, "dns-record/api.ha/AAAA", "autoscaling-group/master-a") {
		t.Error("the AAAA record does not wait for the instances to join the load balancer")
	}
	if waitsFor(steps, "autoscaling-group/master-b", "dns-record/api.ha/A") {
		t.Error("the rollout waits for the DNS record, want it to be independent")
	}
	for _, name := range []string{"dns-record/api.ha/A", "dns-record/api.ha/AAAA", "classic-elb/api.ha"} {
		if got := steps[position(t, steps, name)].Takeover; got != (topology.LoadBalancer{Name: "api.ha"}).Ref() {
			t.Errorf("%s has Takeover %q, want the new load balancer", name, got)
		}
	}
}

func TestDNSRecordOfANewClusterNeedsNoTakeover(t *testing.T) {
	balancer := topology.LoadBalancer{Name: "api.ha"}
	plan := diff.Plan{Changes: []diff.Change{change(diff.Create, balancer), change(diff.Create, topology.DNSRecord{Name: "api.ha", Type: "A", Alias: balancer.Ref()})}}
	for _, s := range Steps(plan, nil) {
		if !s.Takeover.IsZero() {
			t.Errorf("%s has a Takeover, which could deadlock a new cluster", s.Change.Ref)
		}
	}
}

// When a certificate is added, the instances must join the TLS target group before the listener switches to it. When the
// certificate is removed, the listener must switch back before the instances leave that target group.
func TestListenerForwardsOnlyToATargetGroupWithInstances(t *testing.T) {
	tcp, tls := topology.TargetGroup{Name: "tcp-ha"}, topology.TargetGroup{Name: "tls-ha"}
	plain, secure := controlPlane("a"), controlPlane("a")
	plain.TargetGroups, secure.TargetGroups = []topology.Ref{tcp.Ref()}, []topology.Ref{tcp.Ref(), tls.Ref()}
	stepsFor := func(want, have topology.AutoScalingGroup, to topology.TargetGroup) []Step {
		group, listener := change(diff.InPlace, want), change(diff.InPlace, topology.Listener{Port: 443, TargetGroup: to.Ref()})
		group.Have, listener.Fields = have, []diff.FieldChange{{Path: "targetGroup", Effect: diff.InPlace}}
		return Steps(diff.Plan{Changes: []diff.Change{group, listener}}, nil)
	}
	if steps := stepsFor(secure, plain, tls); !waitsFor(steps, "listener/:443", "autoscaling-group/master-a") {
		t.Error("the listener switches before the instances have joined the new target group")
	}
	if steps := stepsFor(plain, secure, tcp); !waitsFor(steps, "autoscaling-group/master-a", "listener/:443") {
		t.Error("the instances leave the old target group before the listener has switched")
	}
}

// waitsFor reports whether the step called name waits for the step called other, directly or transitively.
func waitsFor(steps []Step, name, other string) bool {
	i := slices.IndexFunc(steps, func(s Step) bool { return s.Change.Ref.String() == name })
	return i >= 0 && slices.ContainsFunc(steps[i].After, func(ref topology.Ref) bool {
		return ref.String() == other || waitsFor(steps, ref.String(), other)
	})
}
