package diff_test

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// An apiSetup is the part of a cluster that decides how its API is reached.
type apiSetup struct {
	name, dns, provider, loadBalancer string
}

func (s apiSetup) build(t *testing.T) topology.Topology {
	t.Helper()
	content := "metadata: {name: " + s.name + "}\nspec:\n  api: {loadBalancer: {class: Network, " + s.loadBalancer + "}}\n" +
		"  externalDns: {provider: " + s.provider + "}\n  topology: {dns: {type: " + s.dns + "}}\n"
	balancer := topology.LoadBalancer{Name: "api." + s.name}
	resources := []topology.Resource{balancer, topology.StoreFile{Path: diff.CompletedSpecRef.Name, Content: content, Ownership: topology.Owned}}
	if s.dns == "None" {
		resources = append(resources, topology.Listener{LoadBalancer: balancer.Ref(), Port: 3988, Protocol: "TCP"})
	}
	all, err := topology.New(resources...)
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func TestPlanReportsWhoLosesAPIAccess(t *testing.T) {
	const certificate, internal = "sslCertificate: a,", "useForInternalApi: true,"
	dns := func(kind, loadBalancer string) apiSetup {
		return apiSetup{"k.example.com", kind, "dns-controller", loadBalancer}
	}
	gossip := func(kind string) apiSetup { return apiSetup{name: "k.k8s.local", dns: kind} }
	withProvider := func(provider string) apiSetup {
		return apiSetup{name: "k.example.com", dns: "Public", provider: provider}
	}
	for name, c := range map[string]struct {
		have, want         apiSetup
		confirmed, refused bool
		code               condition.MessageID
	}{
		"Route 53 to None":            {have: dns("Public", ""), want: dns("None", ""), refused: true, code: condition.APIRecordWouldGoStale},
		"private zone to None":        {have: dns("Private", ""), want: dns("None", ""), refused: true, code: condition.APIRecordWouldGoStale},
		"confirmed":                   {have: dns("Public", ""), want: dns("None", ""), confirmed: true, code: condition.APIRecordGoesStale},
		"alias that comes too late":   {have: dns("Public", ""), want: dns("None", internal), refused: true, code: condition.APIRecordWouldGoStale},
		"workers have an alias":       {have: dns("Public", internal), want: dns("None", "")},
		"None to Route 53":            {have: dns("None", ""), want: dns("Public", "")},
		"gossip to None":              {have: gossip("Private"), want: gossip("None")},
		"no DNS provider":             {have: dns("Public", ""), want: withProvider("none"), refused: true, code: condition.APIRecordWouldGoStale},
		"another DNS provider":        {have: dns("Public", ""), want: withProvider("external-dns")},
		"private to public zone":      {have: dns("Private", ""), want: dns("Public", ""), code: condition.APIZoneChanged},
		"certificate added":           {have: dns("Public", ""), want: dns("Public", certificate), code: condition.APICertificateAdded},
		"certificate removed":         {have: dns("Public", certificate), want: dns("Public", ""), code: condition.APICertificateRemoved},
		"certificate renewed":         {have: dns("Public", certificate), want: dns("Public", "sslCertificate: b")},
		"certificate without DNS":     {have: dns("None", ""), want: dns("None", certificate), refused: true, code: condition.WorkersBehindTLS},
		"certificate with an alias":   {have: dns("Public", internal), want: dns("Public", internal+certificate), refused: true, code: condition.WorkersBehindTLS},
		"None with a certificate":     {have: dns("Public", certificate), want: dns("None", certificate), confirmed: true, refused: true, code: condition.WorkersBehindTLS},
		"no worse than it was before": {have: dns("None", certificate), want: dns("None", "sslCertificate: b")},
	} {
		t.Run(name, func(t *testing.T) {
			policy := diff.Policy{ConfirmNetwork: func(_, _ string) (string, bool) { return "network-1", c.confirmed }}
			plan := planner.Between(policy, c.want.build(t), c.have.build(t), nil)
			change := plan.Change(topology.StoreFile{Path: diff.CompletedSpecRef.Name}.Ref())
			reason := change.Fields[0].Reason
			if reason.MessageID != c.code || strings.Contains(reason.String(), "{") {
				t.Errorf("want reason %q without unfilled placeholders, got %q: %s", c.code, reason.MessageID, reason)
			}
			if refused := change.Effect == diff.Forbid; refused != c.refused || refused && change.Reason.MessageID != c.code {
				t.Errorf("unexpected effect %s with reason: %s", change.Effect, change.Reason)
			}
			losesAccess := c.code != "" && !c.refused
			if risk := plan.RiskOf(change); (risk == diff.RiskDestructive) != losesAccess {
				t.Errorf("risk = %s, want destructive if and only if clients lose access", risk)
			}
		})
	}
}

func TestTogglingTLSTerminationCutsAPIAccess(t *testing.T) {
	passthrough, terminating := topology.Listener{Port: 443, Protocol: "TCP"}, topology.Listener{Port: 443, Protocol: "TLS"}
	for code, fields := range map[condition.MessageID][]diff.FieldChange{
		condition.APICertificateAdded:   diff.Compare(terminating, passthrough),
		condition.APICertificateRemoved: diff.Compare(passthrough, terminating),
	} {
		if fields[0].Reason.MessageID != code || !fields[0].CutsAccess() {
			t.Errorf("want a change with reason %s that cuts access, got %+v", code, fields)
		}
	}
}
