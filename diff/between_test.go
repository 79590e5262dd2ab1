package diff

import (
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/topology"
)

var defaultPolicy Policy

const cluster = "ha.example.com"

func newTopology(t *testing.T, resources ...topology.Resource) topology.Topology {
	t.Helper()
	topo, err := topology.New(resources...)
	if err != nil {
		t.Fatal(err)
	}
	return topo
}

func vpc() topology.VPC {
	return topology.VPC{Name: cluster, CIDR: netip.MustParsePrefix("172.20.0.0/16"), DNSSupport: true, DNSHostnames: true,
		Tags: topology.BaseTags(cluster, cluster), Ownership: topology.Owned}
}

func subnet(name, cidr string) topology.Subnet {
	return topology.Subnet{Name: name + "." + cluster, VPC: vpc().Ref(), Zone: name, CIDR: netip.MustParsePrefix(cidr),
		Tags: topology.BaseTags(cluster, name+"."+cluster), Ownership: topology.Owned}
}

func template(instance string) topology.LaunchTemplate {
	return topology.LaunchTemplate{Name: "a.masters." + cluster, InstanceType: instance, Ownership: topology.Owned}
}

func group(role topology.Role, lt topology.LaunchTemplate) topology.AutoScalingGroup {
	return topology.AutoScalingGroup{Name: lt.Name, Role: role, LaunchTemplate: lt.Ref(), Template: lt.Digest(),
		Min: 1, Max: 1, Zones: []string{"us-east-1a"}, Ownership: topology.Owned}
}

func volume() topology.Volume {
	return topology.Volume{Name: "a.etcd-main." + cluster, EtcdCluster: "main", Member: "a", Members: []string{"a", "b", "c"},
		Zone: "us-east-1a", Type: "gp3", SizeGiB: 20, IOPS: 3000, Throughput: 125, Ownership: topology.Owned}
}

// with returns a copy of v after edit.
func with[T any](v T, edit func(*T)) T {
	edit(&v)
	return v
}

func TestEqualTopologiesYieldEmptyPlan(t *testing.T) {
	topo := newTopology(t, vpc(), subnet("us-east-1a", "172.20.32.0/19"), volume(), template("t3.medium"), group(topology.ControlPlane, template("t3.medium")))
	if plan := (Policy{}).Between(topo, topo, nil); !plan.Empty() {
		t.Errorf("changes = %+v, want none for a topology compared with itself", plan.Changes)
	}
}

func TestEffectOfFieldChanges(t *testing.T) {
	small, large := template("t3.medium"), template("m5.large")
	cases := []struct {
		name       string
		want, have topology.Resource
		effect     Effect
		paths      []string
		reason     string // expected substring
	}{
		{name: "a missing tag is added", want: vpc(), have: with(vpc(), func(v *topology.VPC) { v.Tags = nil }),
			effect: InPlace, paths: []string{"tags[KubernetesCluster]", "tags[Name]", "tags[kubernetes.io/cluster/ha.example.com]"}},
		{name: "a foreign tag on networking is nobody's business", want: vpc(),
			have: with(vpc(), func(v *topology.VPC) { v.Tags = v.Tags.With(topology.Tags{"team": "sre"}) }), effect: None},
		{name: "a foreign tag on an etcd volume goes", want: volume(),
			have: with(volume(), func(v *topology.Volume) { v.Tags = topology.Tags{"team": "sre"} }), effect: InPlace, paths: []string{"tags[team]"}},
		{name: "the CIDR of a VPC never changes", want: vpc(),
			have:   with(vpc(), func(v *topology.VPC) { v.CIDR = netip.MustParsePrefix("10.0.0.0/16") }),
			effect: Forbid, paths: []string{"cidr"}, reason: "AWS cannot change the CIDR of a VPC"},
		{name: "an etcd volume grows in place", want: with(volume(), func(v *topology.Volume) { v.SizeGiB = 40 }), have: volume(),
			effect: InPlace, paths: []string{"sizeGiB"}},
		{name: "an etcd volume never shrinks", want: with(volume(), func(v *topology.Volume) { v.SizeGiB = 10 }), have: volume(),
			effect: Forbid, paths: []string{"sizeGiB"}, reason: "AWS cannot shrink a volume"},
		{name: "an etcd volume never leaves its zone", want: with(volume(), func(v *topology.Volume) { v.Zone = "us-east-1b" }), have: volume(),
			effect: Forbid, paths: []string{"zone"}, reason: "an etcd volume is never replaced"},
		{name: "an etcd volume never changes its key", want: with(volume(), func(v *topology.Volume) { v.KMSKey = "abc" }),
			have:   with(volume(), func(v *topology.Volume) { v.KMSKey = "arn:aws:kms:us-east-1:123456789012:key/def" }),
			effect: Forbid, paths: []string{"kmsKey"}, reason: "never replaced"},
		{name: "a key is the same by its id and by its ARN", want: with(volume(), func(v *topology.Volume) { v.KMSKey = "abc" }),
			have: with(volume(), func(v *topology.Volume) { v.KMSKey = "arn:aws:kms:us-east-1:123456789012:key/abc" }), effect: None},
		{name: "the account's default key is nobody's wish", want: volume(),
			have: with(volume(), func(v *topology.Volume) { v.KMSKey = "arn:aws:kms:us-east-1:123456789012:key/abc" }), effect: None},
		{name: "members come by an edit", want: volume(), have: with(volume(), func(v *topology.Volume) { v.Members = v.Members[:1] }),
			effect: InPlace, paths: []string{"members"}},
		{name: "and do not leave by one", want: with(volume(), func(v *topology.Volume) { v.Members = v.Members[:1] }), have: volume(),
			effect: Forbid, paths: []string{"members"}, reason: "removes members at random"},
		{name: "the strongest effect wins", effect: Forbid, paths: []string{"sizeGiB", "iops"}, reason: "shrink",
			want: with(volume(), func(v *topology.Volume) { v.SizeGiB, v.IOPS = 10, 4000 }), have: volume()},
		{name: "a new template content touches no instance", want: large, have: small, effect: InPlace, paths: []string{"instanceType"}},
		{name: "a group pinned to another content rolls", want: group(topology.ControlPlane, large), have: group(topology.ControlPlane, small),
			effect: Roll, paths: []string{"template"}},
		{name: "a policy of several types touches no instance", want: with(group(topology.Worker, small), func(g *topology.AutoScalingGroup) {
			g.Mixed = topology.MixedInstances{OnDemandStrategy: topology.OnDemandPrioritized, OnDemandPercent: 100}
		}), have: group(topology.Worker, small), effect: InPlace, paths: []string{"mixed"}},
		{name: "the order of a policy's types matters",
			want: with(group(topology.Worker, small), func(g *topology.AutoScalingGroup) {
				g.Mixed.Overrides = []topology.InstanceOverride{{InstanceType: "m5.large"}, {InstanceType: "m5.xlarge"}}
			}),
			have: with(group(topology.Worker, small), func(g *topology.AutoScalingGroup) {
				g.Mixed.Overrides = []topology.InstanceOverride{{InstanceType: "m5.xlarge"}, {InstanceType: "m5.large"}}
			}), effect: InPlace, paths: []string{"mixed"}},
		{name: "a warm pool is made in place", want: with(group(topology.Worker, small), func(g *topology.AutoScalingGroup) {
			g.WarmPool = topology.WarmPool{State: topology.WarmPoolStopped, MinSize: 1, MaxPrepared: topology.GroupMaximum}
		}), have: group(topology.Worker, small), effect: InPlace, paths: []string{"warmPool"}},
		{name: "a warm pool that goes is still there", want: group(topology.Worker, small),
			have: with(group(topology.Worker, small), func(g *topology.AutoScalingGroup) {
				g.WarmPool = topology.WarmPool{State: topology.WarmPoolStopped, Removing: true}
			}), effect: InPlace, paths: []string{"warmPool"}},
		{name: "a price touches no instance", want: with(small, func(t *topology.LaunchTemplate) { t.Spot.MaxPrice = "0.1" }), have: small,
			effect: InPlace, paths: []string{"spot"}},
		{name: "a minimum is restored in place", want: group(topology.Worker, small),
			have: with(group(topology.Worker, small), func(g *topology.AutoScalingGroup) { g.Min = 0 }), effect: InPlace, paths: []string{"min"}},
		{name: "a control-plane group stays in its zone", want: group(topology.ControlPlane, small),
			have: with(group(topology.ControlPlane, small), func(g *topology.AutoScalingGroup) {
				g.Zones, g.Subnets = []string{"us-east-1b"}, []topology.Ref{topology.Given("subnet-1")}
			}), effect: Forbid, paths: []string{"subnets"}, reason: "cannot leave its zone"},
	}
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			c, differs := defaultPolicy.diffResource(tc.want, tc.have, true, nil)
			if c.Effect != tc.effect || differs != (tc.effect != None) {
				t.Fatalf("effect %s (differs: %t), want %s", c.Effect, differs, tc.effect)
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

func TestInstancesOfAnOlderTemplateRollTheirGroup(t *testing.T) {
	lt := template("t3.medium")
	g := group(topology.Worker, lt)
	instances := []topology.Instance{
		{ID: "i-new", Group: g.Ref(), Template: lt.Digest(), State: "running"},
		{ID: "i-old", Group: g.Ref(), Template: "older", State: "running"},
		{ID: "i-leaving", Group: g.Ref(), Template: "older", State: "running", Lifecycle: "Terminating"},
		{ID: "i-elsewhere", Template: "older", State: "running"},
	}
	plan := Policy{}.Between(newTopology(t, lt, g), newTopology(t, lt, g), instances)
	if len(plan.Changes) != 1 || plan.Changes[0].Effect != Roll {
		t.Fatalf("want one roll, got %+v", plan.Changes)
	}
	if have := plan.Changes[0].Fields[0].Have; !strings.HasPrefix(have, "i-old made") {
		t.Errorf("the current value is %q, want it to start with \"i-old made\"", have)
	}
}

func TestEtcdVolumeRemovedFromManifestIsKept(t *testing.T) {
	have := newTopology(t, vpc(), volume())
	for name, policy := range map[string]Policy{"default": {}, "no pruning": {KeepUnwanted: true}} {
		plan := policy.Between(newTopology(t), have, nil)
		kept := slices.ContainsFunc(plan.Kept, func(k Kept) bool { return k.Ref == volume().Ref() })
		touched := slices.ContainsFunc(plan.Changes, func(c Change) bool { return c.Ref == volume().Ref() })
		if !kept || touched {
			t.Errorf("%s: the volume is kept = %t, changed = %t; want true, false", name, kept, touched)
		}
	}
}

func TestRemovingControlPlaneGroupIsForbidden(t *testing.T) {
	lt := template("t3.medium")
	plan := Policy{}.Between(newTopology(t), newTopology(t, lt, group(topology.ControlPlane, lt)), nil)
	if forbidden := plan.Forbidden(); len(forbidden) != 1 || forbidden[0].Ref.Kind != topology.KindAutoScalingGroup {
		t.Errorf("forbidden changes = %+v, want only the group", forbidden)
	}
}

func TestSharedSubnetIsNeverChangedOrDeleted(t *testing.T) {
	shared := with(subnet("us-east-1a", "172.20.32.0/19"), func(s *topology.Subnet) { s.Name, s.Ownership, s.Tags = "subnet-1", topology.Shared, nil })
	tagged := with(shared, func(s *topology.Subnet) { s.Tags, s.DNS64 = topology.Tags{"a": "b"}, true })
	elsewhere := with(shared, func(s *topology.Subnet) { s.Zone = "us-east-1b" })

	if plan := (Policy{}).Between(newTopology(t, vpc(), shared), newTopology(t, vpc(), tagged), nil); !plan.Empty() {
		t.Errorf("changes = %+v, want none for the settings of a shared subnet", plan.Changes)
	}
	found := with(shared, func(s *topology.Subnet) { s.Tags = topology.Tags{"kubernetes.io/role/elb": "1"} })
	if plan := (Policy{}).Between(newTopology(t, vpc(), found), newTopology(t, vpc(), tagged), nil); len(plan.Changes) != 1 || plan.Changes[0].Effect != InPlace || len(plan.Changes[0].Fields) != 1 {
		t.Errorf("changes = %+v, want only the tag that Kubernetes uses to find the shared subnet", plan.Changes)
	}
	if plan := (Policy{}).Between(newTopology(t, vpc()), newTopology(t, vpc(), shared), nil); !plan.Empty() {
		t.Errorf("changes = %+v, want none for a shared subnet that is not in the manifest", plan.Changes)
	}
	if plan := (Policy{}).Between(newTopology(t, vpc(), shared), newTopology(t, vpc(), elsewhere), nil); len(plan.Forbidden()) != 1 {
		t.Errorf("changes = %+v, want a shared subnet in another zone to be forbidden", plan.Changes)
	}
	if plan := (Policy{}).Between(newTopology(t, vpc(), shared), newTopology(t, vpc()), nil); len(plan.Forbidden()) != 1 {
		t.Errorf("changes = %+v, want a missing shared subnet to be forbidden", plan.Changes)
	}
}

func TestOIDCProviderIsNotDeletedWhileRolesTrustIt(t *testing.T) {
	provider := topology.OIDCProvider{Issuer: "https://issuer.example.com/a", Ownership: topology.Owned}
	for issuer, want := range map[string]Effect{"a": Forbid, "another": Delete} {
		role := topology.IAMRole{Name: "web", TrustPolicy: `"arn:aws:iam::1:oidc-provider/issuer.example.com/` + issuer + `"`, Ownership: topology.Owned}
		if got := defaultPolicy.Between(newTopology(t, role), newTopology(t, role, provider), nil).Change(provider.Ref()).Effect; got != want {
			t.Errorf("with a role that trusts issuer %s, the provider's effect is %s, want %s", issuer, got, want)
		}
	}
}

func TestEveryKindHasDiffRules(t *testing.T) {
	for _, kind := range topology.Kinds() {
		if _, has := kindRules[kind]; !has {
			t.Errorf("%s has no entry in diff/kinds.go; add one, and put its rules in a file named after the kind", kind)
		}
	}
}

// uncompared lists the fields that kindRules does not compare, each with the reason.
var uncompared = map[string]string{
	"Name":                               "identifies the resource; a different name means a different resource",
	"Ownership":                          "decides whether Quorate manages the resource",
	"OIDCProvider.Issuer":                "identifies the resource",
	"KeyPair.PublicKey":                  "the key's fingerprint is part of the name",
	"LoadBalancer.AWSName":               "the Name tag identifies the load balancer; its AWS name cannot change",
	"ClassicELB.AWSName":                 "the Name tag identifies the load balancer; its AWS name cannot change",
	"SecurityGroupRule.*":                "these fields together identify the rule; only its tags are compared",
	"SecurityGroupRule.ForService":       "only decides whether an unmanaged rule is reported",
	"VPCCIDR.CIDR":                       "identifies the resource",
	"DNSRecord.Zone":                     "Quorate reads records only from the hosted zone in the manifest",
	"StoreFile.Path":                     "identifies the resource",
	"StoreFile.Public":                   "only sets the ACL of a new file",
	"StoreFile.Karpenter":                "only affects when the file is written",
	"StoreFile.IPsecAddon":               "covered by comparing the file's content",
	"StoreSecret.Path":                   "identifies the resource",
	"DNSRecord.Type":                     "part of what identifies the resource",
	"DNSRecord.Values":                   "managed by dns-controller in the cluster",
	"DNSRecord.TTL":                      "managed by dns-controller in the cluster",
	"ZoneAssociation.Zone":               "identifies the resource",
	"Listener.LoadBalancer":              "part of what identifies the resource",
	"Listener.Port":                      "part of what identifies the resource",
	"LifecycleHook.Group":                "part of what identifies the resource",
	"ScalingPolicy.Group":                "part of what identifies the resource",
	"AutoScalingGroup.Role":              "derived from the tags",
	"AutoScalingGroup.Zones":             "derived from the subnets",
	"AutoScalingGroup.KubernetesVersion": "covered by comparing the launch template and the boot files",
	"AutoScalingGroup.FormerTags":        "covered by comparing the tags",
	"AutoScalingGroup.BootHash":          "covered by comparing the launch template",
	"AutoScalingGroup.Follows":           "Quorate compares the template version that the group currently uses",
}

// everyStruct has the zero value of each resource kind.
var everyStruct = []topology.Resource{
	topology.DHCPOptions{}, topology.VPC{}, topology.VPCCIDR{}, topology.InternetGateway{}, topology.EgressOnlyGateway{}, topology.Subnet{}, topology.ElasticIP{}, topology.NATGateway{},
	topology.RouteTable{}, topology.SecurityGroup{}, topology.SecurityGroupRule{}, topology.OIDCProvider{}, topology.IAMRole{}, topology.InstanceProfile{},
	topology.KeyPair{}, topology.Volume{}, topology.TargetGroup{}, topology.LoadBalancer{}, topology.Listener{}, topology.DNSRecord{}, topology.ZoneAssociation{},
	topology.LaunchTemplate{}, topology.AutoScalingGroup{}, topology.Queue{}, topology.EventRule{}, topology.LifecycleHook{},
	topology.ScalingPolicy{}, topology.Alarm{}, topology.ClassicELB{},
	topology.StoreSecret{}, topology.StoreFile{},
}

// TestEveryFieldIsCompared changes one field of each struct at a time, and checks that the kind's rules detect the change.
func TestEveryFieldIsCompared(t *testing.T) {
	for _, r := range everyStruct {
		kind := reflect.TypeOf(r)
		for i := range kind.NumField() {
			field := kind.Field(i).Name
			if exemptionReason(kind.Name(), field) != "" {
				continue
			}
			edited := reflect.New(kind).Elem()
			fillWith(edited.Field(i), 1)
			if changes := kindRules[r.Ref().Kind].compare(edited.Interface().(topology.Resource), r); len(changes) == 0 {
				t.Errorf("%s.%s is never compared: add it to the table in diff, or to uncompared with the reason", kind.Name(), field)
			}
		}
	}
}

// exemptionReason returns the reason why a field is not compared, or "" if it must be compared.
func exemptionReason(kind, field string) string {
	for _, key := range []string{field, kind + "." + field} {
		if reason, ok := uncompared[key]; ok {
			return reason
		}
	}
	if field == "Tags" {
		return ""
	}
	return uncompared[kind+".*"]
}

func TestKMSKeyAliasIsComparedByResolvedKey(t *testing.T) {
	const arn = "arn:aws:kms:us-east-1:123456789012:key/"
	want := newTopology(t, with(volume(), func(v *topology.Volume) { v.KMSKey = "alias/etcd" }))
	have := newTopology(t, with(volume(), func(v *topology.Volume) { v.KMSKey = arn + "old" }))
	for name, c := range map[string]struct {
		resolved string
		differs  bool
	}{
		"the key of the volume":     {arn + "old", false},
		"another key":               {arn + "new", true},
		"the alias is not resolved": {"", false},
	} {
		plan := Policy{KeyARNs: map[string]string{"alias/etcd": c.resolved}}.Between(want, have, nil)
		if plan.Change(volume().Ref()).Has("kmsKey") != c.differs {
			t.Errorf("%s: changes = %+v, want a kmsKey change only if the alias resolves to another key", name, plan.Changes)
		}
	}
}
