package diff_test

import (
	"testing"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

// The user data of kops 1.35 and 1.36 for a cluster without DNS, and that of any version for one with DNS.
const (
	byAddress    = "APIServerIPs:\n- 172.20.0.4\nConfigServer:\n  servers:\n  - https://172.20.0.4:3988/\n"
	byServerName = byAddress + "  tlsServerName: kops-controller.internal.a.example.com\n"
	byDNS        = "ConfigServer:\n  servers:\n  - https://kops-controller.internal.a.example.com:3988/\n"
)

func TestAnOldTemplateCannotJoinOnceTheCertificateHasNoAddress(t *testing.T) {
	cluster := func(userData string) (topology.Topology, topology.AutoScalingGroup) {
		template := topology.LaunchTemplate{Name: "nodes", UserData: userData}
		group := topology.AutoScalingGroup{Name: "nodes", Role: topology.Worker, LaunchTemplate: template.Ref(), Template: template.Digest()}
		resources, err := topology.New(template, group)
		if err != nil {
			t.Fatal(err)
		}
		return resources, group
	}

	for name, c := range map[string]struct {
		have, want string
		cannotJoin bool
	}{
		"from kops 1.35 to 1.36":   {byAddress, byServerName, true},
		"a change with kops 1.35":  {byAddress, byAddress + "# edited\n", false},
		"a change with kops 1.36":  {byServerName, byServerName + "# edited\n", false},
		"a change with DNS":        {byDNS, byDNS + "# edited\n", false},
		"the user data is unknown": {byAddress, "", false},
	} {
		haveAll, have := cluster(c.have)
		wantAll, want := cluster(c.want)
		change := diff.Input{Want: wantAll, Have: haveAll}.CompareResource(want, have)

		if got := change.OldTemplateCannotJoin(); got != c.cannotJoin {
			t.Errorf("%s: OldTemplateCannotJoin = %t, want %t", name, got, c.cannotJoin)
		}
		if warns := change.ExplainNoRollback() != ""; warns != c.cannotJoin {
			t.Errorf("%s: the plan says %q of a rollback", name, change.ExplainNoRollback())
		}
	}
}

func TestOnlyANodeThatExpectsAnAddressNeedsOneInTheCertificate(t *testing.T) {
	const withAddress, withoutAddress = "APIServerIPs:\n- 172.20.0.4\nConfigBase: s3://state\n", "ConfigBase: s3://state\n"

	for name, c := range map[string]struct {
		node, controlPlane string
		cannotJoin         bool
	}{
		"1.35 joins 1.35":              {byAddress, withAddress, false},
		"1.35 does not join 1.36":      {byAddress, withoutAddress, true},
		"nor with IPv6":                {"  - https://[2001:db8::4]:3988/\n", withoutAddress, true},
		"1.36 joins 1.35":              {byServerName, withAddress, false},
		"1.36 joins 1.36":              {byServerName, withoutAddress, false},
		"a cluster with DNS":           {byDNS, withoutAddress, false},
		"the control plane is unknown": {byAddress, "", false},
	} {
		node := topology.Bootstrap{UserData: c.node}
		if got := node.CannotJoin(topology.Bootstrap{UserData: c.controlPlane}); got != c.cannotJoin {
			t.Errorf("%s: CannotJoin = %t, want %t", name, got, c.cannotJoin)
		}
	}
}
