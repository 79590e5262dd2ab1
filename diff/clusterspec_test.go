package diff_test

import (
	"testing"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/difftest"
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
			old := difftest.KopsTemplate("t3.medium")
			next := old
			if !c.sameNodes {
				next.UserData = "another configuration"
			}
			have := difftest.NewTopology(t, old, difftest.Group(topology.ControlPlane, old), topology.StoreFile{Path: diff.CompletedSpecRef.Name, Content: c.applied, Ownership: topology.Owned})
			want := difftest.NewTopology(t, next, difftest.Group(topology.ControlPlane, next), topology.StoreFile{Path: diff.CompletedSpecRef.Name, Content: c.wanted, Pending: c.pending, Ownership: topology.Owned})
			policy := diff.Policy{ConfirmNetwork: func(from, to string) (string, bool) { return "id", c.confirmed && from == "cilium" && to == "calico" }}
			var got condition.MessageID
			for _, refused := range planner.Between(policy, want, have, nil).Forbidden() {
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
		return difftest.NewTopology(t, topology.StoreFile{
			Path:      diff.CompletedSpecRef.Name,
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
		plan := planner.Between(diff.Policy{}, c.want, c.have, nil)
		if refused := len(plan.Forbidden()) > 0; refused != c.refused {
			t.Errorf("%s: refused = %t, want %t", name, refused, c.refused)
		}
	}
}

func TestLosingAnEncryptionKeyNeedsAConfirmation(t *testing.T) {
	const secret = "encryptionConfig: true"
	asset := func(providers string) string {
		return "kubeAPIServer: {encryptionProviderConfig: /e}, " +
			"fileAssets: [{name: e, path: /e, content: 'resources: [{resources: [secrets], providers: [" + providers + "]}]'}]"
	}
	spec := func(settings, pending string) topology.Topology {
		return difftest.NewTopology(t, topology.StoreFile{Path: diff.CompletedSpecRef.Name, Content: "spec: {" + settings + "}", Pending: pending})
	}

	for name, tc := range map[string]struct {
		have, want, pending string
		confirmed           bool
		refusal             condition.MessageID
		risk                diff.Risk
	}{
		"switching encryption on needs none": {
			want: secret,
			risk: diff.RiskInPlace,
		},
		"the setting is dropped": {
			have:    secret,
			refusal: condition.EncryptionKeyWouldBeLost,
		},
		"the setting becomes false": {
			have:    secret,
			want:    "encryptionConfig: false",
			refusal: condition.EncryptionKeyWouldBeLost,
		},
		"it is dropped while other content is unknown": {
			have:    secret,
			pending: "no address yet",
			refusal: condition.EncryptionKeyWouldBeLost,
		},
		"a confirmed loss is destructive": {
			have:      secret,
			confirmed: true,
			risk:      diff.RiskDestructive,
		},
		"a file replaces the secret": {
			have:    secret,
			want:    asset("{kms: {name: a}}"),
			refusal: condition.EncryptionKeyWouldBeLost,
		},
		"a file gains a provider": {
			have: asset("{kms: {name: a}}"),
			want: asset("{kms: {name: b}}, {kms: {name: a, timeout: 5s}}"),
			risk: diff.RiskInPlace,
		},
		"a file gets another key of the same name": {
			have:    asset("{aescbc: {keys: [{name: a, secret: one}]}}"),
			want:    asset("{aescbc: {keys: [{name: a, secret: two}]}}"),
			refusal: condition.EncryptionKeyWouldBeLost,
		},
	} {
		t.Run(name, func(t *testing.T) {
			policy := diff.Policy{ConfirmKeyLoss: func() (string, bool) { return "id", tc.confirmed }}

			plan := planner.Between(policy, spec(tc.want, tc.pending), spec(tc.have, ""), nil)

			if got := plan.Change(diff.CompletedSpecRef).Reason.MessageID; got != tc.refusal {
				t.Errorf("refusal = %q, want %q", got, tc.refusal)
			}
			if got := plan.Risk(); got != tc.risk {
				t.Errorf("risk = %s, want %s", got, tc.risk)
			}
		})
	}
}

func TestSettingsThatChangeHowPacketsTravelNeedOneConfirmation(t *testing.T) {
	spec := func(networking string) topology.Topology {
		content := "spec: {networking: {" + networking + "}}"
		return difftest.NewTopology(t, topology.StoreFile{Path: diff.CompletedSpecRef.Name, Content: content, Ownership: topology.Owned})
	}

	for _, c := range []struct {
		before, after string
		requests      int
	}{
		{"cilium: {tunnel: vxlan}", "cilium: {tunnel: geneve}", 1},
		{"cilium: {ipam: kubernetes, tunnel: vxlan}", "cilium: {ipam: eni, tunnel: disabled}", 1},
		{"cilium: {}", "cilium: {enableEncryption: true, encryptionType: ipsec}", 1},
		{"cilium: {enableEncryption: true, encryptionType: ipsec}", "cilium: {enableEncryption: true, encryptionType: wireguard}", 1},
		{"cilium: {autoDirectNodeRoutes: true}", "cilium: {}", 1},
		{"cilium: {}", "cilium: {extraConfig: {routing-mode: native}}", 1},
		{"calico: {}", "calico: {wireguardEnabled: true}", 1},
		{"calico: {}", "calico: {ipipMode: Always}", 1},
		{"calico: {mtu: 8981}", "calico: {mtu: 1440}", 1},
		{"flannel: {backend: udp}", "flannel: {backend: vxlan}", 1},
		{"amazonvpc: {}", "amazonvpc: {env: [{name: AWS_VPC_K8S_CNI_CUSTOM_NETWORK_CFG, value: 'true'}]}", 1},
		{"kindnet: {masquerade: {enabled: true}}", "kindnet: {masquerade: {enabled: false}}", 1},
		{"cilium: {tunnel: vxlan}", "calico: {mtu: 1440}", 1},

		{"cilium: {}", "cilium: {debug: true, version: v1.19.0, extraConfig: {log-opt: json}}", 0},
		{"cilium: {}", "cilium: {enableBPFMasquerade: false}", 0},
		{"calico: {}", "calico: {ipipMode: CrossSubnet, typhaReplicas: 3}", 0},
		{"amazonvpc: {}", "amazonvpc: {env: [{name: WARM_IP_TARGET, value: '5'}, {name: AWS_VPC_ENI_MTU, value: '9001'}]}", 0},
	} {
		for _, confirmed := range []bool{false, true} {
			requests := map[string]bool{}
			policy := diff.Policy{ConfirmNetwork: func(from, to string) (string, bool) {
				requests[from+" "+to] = true
				return "id", confirmed
			}}

			refused := len(planner.Between(policy, spec(c.after), spec(c.before), nil).Forbidden()) > 0
			if len(requests) != c.requests {
				t.Errorf("from %s to %s: requests = %v, want %d", c.before, c.after, requests, c.requests)
			}
			if want := c.requests > 0 && !confirmed; refused != want {
				t.Errorf("from %s to %s, confirmed = %t: refused = %t, want %t", c.before, c.after, confirmed, refused, want)
			}
		}
	}
}
