package diff

import (
	"testing"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

func TestGuardsCompareWithTheAppliedSpec(t *testing.T) {
	const cilium, calico = "spec: {networking: {cilium: {}}}", "spec: {networking: {calico: {}}}"
	for name, c := range map[string]struct {
		applied, wanted, pending string
		confirmed, sameNodes     bool
		want                     condition.MessageID
	}{
		"a setting of the plugin":         {applied: cilium, wanted: "spec: {networking: {cilium: {debug: true}}}"},
		"another plugin":                  {applied: cilium, wanted: calico, want: condition.NetworkWouldBeCut},
		"it is confirmed":                 {applied: cilium, wanted: calico, confirmed: true},
		"with a new load balancer":        {applied: cilium, wanted: calico, pending: "no address yet", want: condition.NetworkWouldBeCut},
		"the applied spec is lost":        {wanted: calico, want: condition.AppliedSpecUnknown},
		"it is lost, and no node changes": {wanted: cilium, sameNodes: true},
	} {
		t.Run(name, func(t *testing.T) {
			old := kopsTemplate("t3.medium")
			next := old
			if !c.sameNodes {
				next.UserData = "another configuration"
			}
			have := newTopology(t, old, group(topology.ControlPlane, old), topology.StoreFile{Path: clusterFile, Content: c.applied, Ownership: topology.Owned})
			want := newTopology(t, next, group(topology.ControlPlane, next), topology.StoreFile{Path: clusterFile, Content: c.wanted, Pending: c.pending, Ownership: topology.Owned})
			policy := Policy{ConfirmNetwork: func(from, to string) (string, bool) { return "id", c.confirmed && from == "cilium" && to == "calico" }}
			var got condition.MessageID
			for _, refused := range policy.Between(want, have, nil).Forbidden() {
				got = refused.Reason.MessageID
			}
			if got != c.want {
				t.Errorf("refusal = %q, want %q", got, c.want)
			}
		})
	}
}

func TestAnIssuerSwapNeedsExactlyTheseIssuers(t *testing.T) {
	spec := func(issuer, additional string) topology.Topology {
		return newTopology(t, topology.StoreFile{
			Path:      clusterFile,
			Content:   "spec: {kubeAPIServer: {serviceAccountIssuer: '" + issuer + "', additionalServiceAccountIssuers: ['" + additional + "']}}",
			Ownership: topology.Owned,
		})
	}

	for name, c := range map[string]struct {
		have, want topology.Topology
		refused    bool
	}{
		"they are exchanged":                    {spec("https://old", "https://new"), spec("https://new", "https://old"), false},
		"they are exchanged, and one is hidden": {spec("https://old", "https://keys"), spec("https://keys", "https://old"), false},
		"only a longer URL was accepted":        {spec("https://old", "https://new/prod"), spec("https://new", "https://old"), true},
		"only a longer URL stays accepted":      {spec("https://old", "https://new"), spec("https://new", "https://old/prod"), true},
		"another hidden URL stays accepted":     {spec("https://keys", "https://new"), spec("https://new", "https://tokens"), true},
	} {
		plan := Policy{}.Between(c.want, c.have, nil)
		if refused := len(plan.Forbidden()) > 0; refused != c.refused {
			t.Errorf("%s: refused = %t, want %t", name, refused, c.refused)
		}
	}
}
