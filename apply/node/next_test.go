package node

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/condition"
)

// notStarted returns a replacement that has not started, and that nothing blocks.
func notStarted() Replacement {
	return Replacement{
		ID: "i-a", Zone: "1a", GateOpen: true,
		Backups:      []health.Backup{{Etcd: "main", Fresh: true}, {Etcd: "events", Fresh: true}},
		Balancers:    []health.Balancer{{Name: "api", Healthy: true, HealthyInOtherZones: 2}},
		Node:         Node{HasAccess: true, Ready: true},
		GroupUpdated: true,
	}
}

// outOfService returns the same replacement after the instance has been deregistered and drained.
func outOfService() Replacement {
	m := notStarted()
	m.Leaving, m.Balancers[0].State, m.Balancers[0].Healthy, m.Node.Drained = true, health.Deregistered, false, true
	return m
}

func gateReason(why string) condition.Condition {
	return condition.Of(condition.RequestFailed, "why", why)
}

func TestReplacementNext(t *testing.T) {
	with := func(m Replacement, change func(*Replacement)) Replacement { change(&m); return m }
	for name, c := range map[string]struct {
		replacement Replacement
		verb        Verb
		wait        string
	}{
		"a group without an old instance is settled": {Replacement{GateOpen: true}, UpdateGroup, ""},
		"and then nothing is left":                   {Replacement{GateOpen: true, GroupUpdated: true}, "", ""},
		"a closed gate is waited for":                {with(notStarted(), func(m *Replacement) { m.GateOpen, m.GateReason = false, gateReason("main: no") }), "", "main: no"},
		"a snapshot is taken while the gate is closed": {with(notStarted(), func(m *Replacement) {
			m.GateOpen = false
			m.Backups[1] = health.Backup{Etcd: "events", SourceMember: "b"}
		}), TakeSnapshot, ""},
		"a pending snapshot is not taken twice":           {with(notStarted(), func(m *Replacement) { m.Backups[0] = health.Backup{Etcd: "main", SourceMember: "b", Pending: "40%"} }), "", "snapshot of etcd main, before an instance is terminated: 40%"},
		"without any snapshot nothing goes":               {with(notStarted(), func(m *Replacement) { m.Backups[0] = health.Backup{Etcd: "main", NoSourceReason: "nobody votes"} }), "", "none can be taken: nobody votes"},
		"the group is settled before its instance goes":   {with(notStarted(), func(m *Replacement) { m.GroupUpdated = false }), UpdateGroup, ""},
		"a mark comes first":                              {notStarted(), MarkLeaving, ""},
		"the only one that serves stays":                  {with(notStarted(), func(m *Replacement) { m.Balancers[0].HealthyInOtherZones = 0 }), "", "the only usable target of api"},
		"unless downtime is allowed":                      {with(notStarted(), func(m *Replacement) { m.Balancers[0].HealthyInOtherZones, m.Downtime = 0, true }), MarkLeaving, ""},
		"one that does not serve takes nothing away":      {with(notStarted(), func(m *Replacement) { m.Balancers[0].HealthyInOtherZones, m.Balancers[0].Healthy = 0, false }), MarkLeaving, ""},
		"a marked instance leaves its load balancers":     {with(notStarted(), func(m *Replacement) { m.Leaving = true }), Deregister, ""},
		"an only one serves while its pods are moved":     {with(notStarted(), func(m *Replacement) { m.Leaving, m.Downtime, m.Balancers[0].HealthyInOtherZones = true, true, 0 }), Drain, ""},
		"and until it ends":                               {with(notStarted(), func(m *Replacement) { m.Leaving, m.Downtime, m.Node.Drained = true, true, true }), TransferLeadership, ""},
		"also if it is unhealthy, for it may yet recover": {with(outOfService(), func(m *Replacement) { m.Balancers[0].State, m.Unhealthy = health.Registered, true }), Deregister, ""},
		"but not those that are witnesses of a repair":    {with(outOfService(), func(m *Replacement) { m.Balancers[0].State, m.Unhealthy, m.Repair = health.Registered, true, true }), TransferLeadership, ""},
		"while they drain its pods are moved":             {with(outOfService(), func(m *Replacement) { m.Balancers[0].State, m.Node.Drained = health.Draining, false }), Drain, ""},
		"open connections are waited for":                 {with(outOfService(), func(m *Replacement) { m.Balancers[0].State = health.Draining }), "", "connections are being drained from instance i-a in 1a (api)"},
		"blocked pods are waited for":                     {with(outOfService(), func(m *Replacement) { m.Node.RemainingPods = drainingReason("pod a/b of Deployment/b: budget") }), "", "being drained: pod a/b of Deployment/b: budget"},
		"both are said": {with(outOfService(), func(m *Replacement) {
			m.Balancers[0].State, m.Node.RemainingPods = health.Draining, drainingReason("pod a/b")
		}), "", "(api); instance i-a in 1a is being drained: pod a/b"},
		"a silent Kubernetes is waited for":            {with(outOfService(), func(m *Replacement) { m.Node.Error = "Kubernetes does not answer" }), "", "Kubernetes does not answer"},
		"but not by an unhealthy instance":             {with(outOfService(), func(m *Replacement) { m.Node.Error, m.Unhealthy = "Kubernetes does not answer", true }), TransferLeadership, ""},
		"nor by an only one that no client is sent to": {with(outOfService(), func(m *Replacement) { m.Node.Error, m.Downtime = "Kubernetes does not answer", true }), TransferLeadership, ""},
		"a kubelet that fell silent is not waited for": {with(outOfService(), func(m *Replacement) { m.Node = Node{HasAccess: true} }), TransferLeadership, ""},
		"without Kubernetes nothing is moved":          {with(outOfService(), func(m *Replacement) { m.Node = Node{} }), TransferLeadership, ""},
		"leadership is handed over":                    {outOfService(), TransferLeadership, ""},
		"then the gate is asked again":                 {with(outOfService(), func(m *Replacement) { m.TransferAttempted = true }), CheckAgain, ""},
		"and only then it ends":                        {with(outOfService(), func(m *Replacement) { m.TransferAttempted, m.CheckedAgain = true, true }), Terminate, ""},
		"unless leadership came back":                  {with(outOfService(), func(m *Replacement) { m.TransferAttempted, m.CheckedAgain, m.HostsLeader = true, true, true }), "", "returned to instance i-a"},
		"which an only control-plane node always has": {with(outOfService(), func(m *Replacement) {
			m.TransferAttempted, m.CheckedAgain, m.HostsLeader, m.Downtime = true, true, true, true
		}), Terminate, ""},
		"its successor is waited for":                    {with(outOfService(), func(m *Replacement) { m.TransferAttempted, m.CheckedAgain, m.Terminated = true, true, true }), "", "i-a in 1a is being replaced"},
		"a gate that closed in between is waited for":    {with(outOfService(), func(m *Replacement) { m.GateOpen, m.GateReason = false, gateReason("main: b is unknown") }), "", "main: b is unknown"},
		"another one that breaks needs it back":          {with(outOfService(), func(m *Replacement) { m.GateOpen, m.OtherNodeFault = false, "1b: no" }), Release, ""},
		"and so do clients whom nobody else serves":      {with(outOfService(), func(m *Replacement) { m.Balancers[0].HealthyInOtherZones = 0 }), Release, ""},
		"unless it is unhealthy itself":                  {with(outOfService(), func(m *Replacement) { m.Balancers[0].HealthyInOtherZones, m.Unhealthy = 0, true }), TransferLeadership, ""},
		"downtime that is allowed goes on":               {with(outOfService(), func(m *Replacement) { m.Balancers[0].HealthyInOtherZones, m.Downtime = 0, true }), TransferLeadership, ""},
		"downtime that is allowed no more ends":          {with(outOfService(), func(m *Replacement) { m.Balancers[0].HealthyInOtherZones, m.Downtime, m.GateOpen = 0, true, false }), Release, ""},
		"a snapshot that grew old on the way is renewed": {with(outOfService(), func(m *Replacement) { m.Backups[0] = health.Backup{Etcd: "main", SourceMember: "b"} }), TakeSnapshot, ""},
		"and waited for before the instance goes":        {with(outOfService(), func(m *Replacement) { m.Backups[0] = health.Backup{Etcd: "main", Pending: "5%"} }), "", "5%"},
	} {
		t.Run(name, func(t *testing.T) {
			got := c.replacement.Next()
			if reason := got.Wait.String(); got.Verb != c.verb || !strings.Contains(reason, c.wait) || (c.wait == "") != (reason == "") {
				t.Errorf("Next() = verb %q, wait %q; want %q, %q", got.Verb, reason, c.verb, c.wait)
			}
		})
	}
}

func drainingReason(left string) condition.Condition {
	return condition.Of(condition.InstanceDraining, "instance", "i-a", "zone", "1a", "left", left)
}

func TestAStalledReplacementGivesTheNodeBack(t *testing.T) {
	stuck := func(r *Replacement) { r.Node.RemainingPods = drainingReason("pod a/b") }
	registered := func(r *Replacement) { r.Balancers[0].State = health.Registered }
	undrained := func(r *Replacement) { r.Node.Drained = false }
	gateClosed := func(r *Replacement) { r.GateOpen = false }

	for name, tc := range map[string]struct {
		facts []func(*Replacement)
		want  Verb
	}{
		"the gate stays closed":         {[]func(*Replacement){gateClosed}, Release},
		"the drain is stuck":            {[]func(*Replacement){stuck}, Register},
		"it is still tried":             {[]func(*Replacement){registered, undrained}, Drain},
		"the instance stays registered": {[]func(*Replacement){registered, stuck}, ""},
		"the drain has ended":           {[]func(*Replacement){registered}, Deregister},
	} {
		r := outOfService()
		r.Stalled = true
		for _, set := range tc.facts {
			set(&r)
		}

		if got := r.Next().Verb; got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}
