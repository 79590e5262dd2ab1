package diff_test

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/difftest"
)

func TestEffectOfFieldChanges(t *testing.T) {
	small, large := difftest.Template("t3.medium"), difftest.Template("m5.large")
	cases := []struct {
		name       string
		want, have topology.Resource
		effect     diff.Effect
		paths      []string
		reason     string // expected substring
	}{
		{name: "a missing tag is added", want: difftest.VPC(), have: difftest.With(difftest.VPC(), func(v *topology.VPC) { v.Tags = nil }),
			effect: diff.InPlace, paths: []string{"tags[KubernetesCluster]", "tags[Name]", "tags[kubernetes.io/cluster/ha.example.com]"}},
		{name: "a foreign tag on networking is nobody's business", want: difftest.VPC(),
			have: difftest.With(difftest.VPC(), func(v *topology.VPC) { v.Tags = v.Tags.With(topology.Tags{"team": "sre"}) }), effect: diff.None},
		{name: "a foreign tag on an etcd volume goes", want: difftest.Volume(),
			have: difftest.With(difftest.Volume(), func(v *topology.Volume) { v.Tags = topology.Tags{"team": "sre"} }), effect: diff.InPlace, paths: []string{"tags[team]"}},
		{name: "the CIDR of a VPC never changes", want: difftest.VPC(),
			have:   difftest.With(difftest.VPC(), func(v *topology.VPC) { v.CIDR = netip.MustParsePrefix("10.0.0.0/16") }),
			effect: diff.Forbid, paths: []string{"cidr"}, reason: "AWS cannot change the CIDR of a VPC"},
		{name: "an etcd volume grows in place", want: difftest.With(difftest.Volume(), func(v *topology.Volume) { v.SizeGiB = 40 }), have: difftest.Volume(),
			effect: diff.InPlace, paths: []string{"sizeGiB"}},
		{name: "an etcd volume never shrinks", want: difftest.With(difftest.Volume(), func(v *topology.Volume) { v.SizeGiB = 10 }), have: difftest.Volume(),
			effect: diff.Forbid, paths: []string{"sizeGiB"}, reason: "AWS cannot shrink a volume"},
		{name: "an etcd volume never leaves its zone", want: difftest.With(difftest.Volume(), func(v *topology.Volume) { v.Zone = "us-east-1b" }), have: difftest.Volume(),
			effect: diff.Forbid, paths: []string{"zone"}, reason: "an etcd volume is never replaced"},
		{name: "an etcd volume never changes its key", want: difftest.With(difftest.Volume(), func(v *topology.Volume) { v.KMSKey = "abc" }),
			have:   difftest.With(difftest.Volume(), func(v *topology.Volume) { v.KMSKey = "arn:aws:kms:us-east-1:123456789012:key/def" }),
			effect: diff.Forbid, paths: []string{"kmsKey"}, reason: "never replaced"},
		{name: "a key is the same by its id and by its ARN", want: difftest.With(difftest.Volume(), func(v *topology.Volume) { v.KMSKey = "abc" }),
			have: difftest.With(difftest.Volume(), func(v *topology.Volume) { v.KMSKey = "arn:aws:kms:us-east-1:123456789012:key/abc" }), effect: diff.None},
		{name: "the account's default key is nobody's wish", want: difftest.Volume(),
			have: difftest.With(difftest.Volume(), func(v *topology.Volume) { v.KMSKey = "arn:aws:kms:us-east-1:123456789012:key/abc" }), effect: diff.None},
		{name: "members come by an edit", want: difftest.Volume(), have: difftest.With(difftest.Volume(), func(v *topology.Volume) { v.Members = v.Members[:1] }),
			effect: diff.InPlace, paths: []string{"members"}},
		{name: "and do not leave by one", want: difftest.With(difftest.Volume(), func(v *topology.Volume) { v.Members = v.Members[:1] }), have: difftest.Volume(),
			effect: diff.Forbid, paths: []string{"members"}, reason: "removes members at random"},
		{name: "the strongest effect wins", effect: diff.Forbid, paths: []string{"sizeGiB", "iops"}, reason: "shrink",
			want: difftest.With(difftest.Volume(), func(v *topology.Volume) { v.SizeGiB, v.IOPS = 10, 4000 }), have: difftest.Volume()},
		{name: "a new template content touches no instance", want: large, have: small, effect: diff.InPlace, paths: []string{"instanceType"}},
		{name: "a group pinned to another content rolls", want: difftest.Group(topology.ControlPlane, large), have: difftest.Group(topology.ControlPlane, small),
			effect: diff.Roll, paths: []string{"template"}},
		{name: "a policy of several types touches no instance", want: difftest.With(difftest.Group(topology.Worker, small), func(g *topology.AutoScalingGroup) {
			g.Mixed = topology.MixedInstances{OnDemandStrategy: topology.OnDemandPrioritized, OnDemandPercent: 100}
		}), have: difftest.Group(topology.Worker, small), effect: diff.InPlace, paths: []string{"mixed"}},
		{name: "the order of a policy's types matters",
			want: difftest.With(difftest.Group(topology.Worker, small), func(g *topology.AutoScalingGroup) {
				g.Mixed.Overrides = []topology.InstanceOverride{{InstanceType: "m5.large"}, {InstanceType: "m5.xlarge"}}
			}),
			have: difftest.With(difftest.Group(topology.Worker, small), func(g *topology.AutoScalingGroup) {
				g.Mixed.Overrides = []topology.InstanceOverride{{InstanceType: "m5.xlarge"}, {InstanceType: "m5.large"}}
			}), effect: diff.InPlace, paths: []string{"mixed"}},
		{name: "a warm pool is made in place", want: difftest.With(difftest.Group(topology.Worker, small), func(g *topology.AutoScalingGroup) {
			g.WarmPool = topology.WarmPool{State: topology.WarmPoolStopped, MinSize: 1, MaxPrepared: topology.GroupMaximum}
		}), have: difftest.Group(topology.Worker, small), effect: diff.InPlace, paths: []string{"warmPool"}},
		{name: "a warm pool that goes is still there", want: difftest.Group(topology.Worker, small),
			have: difftest.With(difftest.Group(topology.Worker, small), func(g *topology.AutoScalingGroup) {
				g.WarmPool = topology.WarmPool{State: topology.WarmPoolStopped, Removing: true}
			}), effect: diff.InPlace, paths: []string{"warmPool"}},
		{name: "a price touches no instance", want: difftest.With(small, func(t *topology.LaunchTemplate) { t.Spot.MaxPrice = "0.1" }), have: small,
			effect: diff.InPlace, paths: []string{"spot"}},
		{name: "a minimum is restored in place", want: difftest.Group(topology.Worker, small),
			have: difftest.With(difftest.Group(topology.Worker, small), func(g *topology.AutoScalingGroup) { g.Min = 0 }), effect: diff.InPlace, paths: []string{"min"}},
		{name: "a control-plane group stays in its zone", want: difftest.Group(topology.ControlPlane, small),
			have: difftest.With(difftest.Group(topology.ControlPlane, small), func(g *topology.AutoScalingGroup) {
				g.Zones, g.Subnets = []string{"us-east-1b"}, []topology.Ref{topology.Given("subnet-1")}
			}), effect: diff.Forbid, paths: []string{"subnets"}, reason: "cannot leave its zone"},
	}
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			c := diff.Input{}.CompareResource(tc.want, tc.have)
			if c.Effect != tc.effect {
				t.Fatalf("effect %s, want %s", c.Effect, tc.effect)
			}
			var paths []string
			for _, f := range c.Fields {
				paths = append(paths, f.Path)
			}
			if d := cmp.Diff(tc.paths, paths); d != "" {
				t.Errorf("fields (-want +got):\n%s", d)
			}
			if !strings.Contains(c.Reason.String(), tc.reason) {
				t.Errorf("reason = %q, want it to contain %q", c.Reason, tc.reason)
			}
		})
	}
}

func TestKMSKeyAliasIsComparedByResolvedKey(t *testing.T) {
	const arn = "arn:aws:kms:us-east-1:123456789012:key/"
	want := difftest.NewTopology(t, difftest.With(difftest.Volume(), func(v *topology.Volume) { v.KMSKey = "alias/etcd" }))
	have := difftest.NewTopology(t, difftest.With(difftest.Volume(), func(v *topology.Volume) { v.KMSKey = arn + "old" }))
	for name, c := range map[string]struct {
		resolved string
		differs  bool
	}{
		"the key of the volume":     {arn + "old", false},
		"another key":               {arn + "new", true},
		"the alias is not resolved": {"", false},
	} {
		plan := planner.Between(diff.Policy{KeyARNs: map[string]string{"alias/etcd": c.resolved}}, want, have, nil)
		if plan.Change(difftest.Volume().Ref()).Has("kmsKey") != c.differs {
			t.Errorf("%s: changes = %+v, want a kmsKey change only if the alias resolves to another key", name, plan.Changes)
		}
	}
}
