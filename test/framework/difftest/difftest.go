// Package difftest has the small resources from which the tests of package diff and its subpackages build topologies.
package difftest

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"net/netip"
	"testing"

	"github.com/quorate/quorate/internal/topology"
)

// Cluster is the name of the cluster of all fixtures.
const Cluster = "ha.example.com"

// NewTopology returns a topology of the resources, and fails the test if they are inconsistent.
func NewTopology(t *testing.T, resources ...topology.Resource) topology.Topology {
	t.Helper()
	topo, err := topology.New(resources...)
	if err != nil {
		t.Fatal(err)
	}
	return topo
}

// VPC returns the cluster's VPC.
func VPC() topology.VPC {
	return topology.VPC{Name: Cluster, CIDR: netip.MustParsePrefix("172.20.0.0/16"), DNSSupport: true, DNSHostnames: true,
		Tags: topology.BaseTags(Cluster, Cluster), Ownership: topology.Owned}
}

// Subnet returns a subnet of [VPC] that is named after its zone.
func Subnet(name, cidr string) topology.Subnet {
	return topology.Subnet{Name: name + "." + Cluster, VPC: VPC().Ref(), Zone: name, CIDR: netip.MustParsePrefix(cidr),
		Tags: topology.BaseTags(Cluster, name+"."+Cluster), Ownership: topology.Owned}
}

// Template returns a launch template with an instance type.
func Template(instance string) topology.LaunchTemplate {
	return topology.LaunchTemplate{Name: "a.masters." + Cluster, InstanceType: instance, Ownership: topology.Owned}
}

// KopsTemplate is like [Template], with what kops adds.
func KopsTemplate(instance string) topology.LaunchTemplate {
	return With(Template(instance), func(t *topology.LaunchTemplate) {
		t.UserData, t.Tags = "what kops wrote", topology.BaseTags(Cluster, t.Name)
	})
}

// Group returns a group of one instance that launches from the template.
func Group(role topology.Role, lt topology.LaunchTemplate) topology.AutoScalingGroup {
	return topology.AutoScalingGroup{Name: lt.Name, Role: role, LaunchTemplate: lt.Ref(), Template: lt.Digest(),
		Min: 1, Max: 1, Zones: []string{"us-east-1a"}, Ownership: topology.Owned}
}

// Volume returns the volume of one of three etcd members.
func Volume() topology.Volume {
	return topology.Volume{Name: "a.etcd-main." + Cluster, EtcdCluster: "main", Member: "a", Members: []string{"a", "b", "c"},
		Zone: "us-east-1a", Type: "gp3", SizeGiB: 20, IOPS: 3000, Throughput: 125, Ownership: topology.Owned}
}

// SecurityGroup returns a security group that the cluster owns.
func SecurityGroup(name string) topology.SecurityGroup {
	return topology.SecurityGroup{Name: name + ".example.com", Ownership: topology.Owned}
}

// IngressRule returns a rule that admits a source, which is a CIDR or the ID of a security group.
func IngressRule(group topology.SecurityGroup, protocol string, from, to int, source string) topology.SecurityGroupRule {
	r := topology.SecurityGroupRule{
		Group: group.Ref(), Direction: topology.Ingress, Protocol: protocol, FromPort: from, ToPort: to, Ownership: topology.Owned,
	}
	var err error
	if r.CIDR, err = netip.ParsePrefix(source); err != nil {
		r.Peer = topology.Given(source)
	}
	return r
}

// With returns a copy of v after edit.
func With[T any](v T, edit func(*T)) T {
	edit(&v)
	return v
}

// EveryStruct has the zero value of each resource kind.
var EveryStruct = []topology.Resource{
	topology.DHCPOptions{}, topology.VPC{}, topology.VPCCIDR{}, topology.InternetGateway{},
	topology.EgressOnlyGateway{}, topology.Subnet{}, topology.ElasticIP{}, topology.NATGateway{},
	topology.RouteTable{}, topology.SecurityGroup{}, topology.SecurityGroupRule{}, topology.OIDCProvider{},
	topology.IAMRole{}, topology.InstanceProfile{}, topology.KeyPair{}, topology.Volume{},
	topology.TargetGroup{}, topology.LoadBalancer{}, topology.Listener{}, topology.DNSRecord{},
	topology.ZoneAssociation{}, topology.LaunchTemplate{}, topology.AutoScalingGroup{}, topology.Queue{},
	topology.EventRule{}, topology.LifecycleHook{}, topology.ScalingPolicy{}, topology.Alarm{},
	topology.ClassicELB{}, topology.StoreSecret{}, topology.StoreFile{},
}

// A NodeSpec is what kops renders a group's launch template and nodeup configuration from.
type NodeSpec struct {
	Tags topology.Tags
	// Labels are the lines below nodeLabels, as kops writes them.
	Labels string
	// MaxPods stands for any other setting in the nodeup configuration, and Script for any other line of the user data.
	MaxPods, Script string
	InstanceType    string
	Compressed      bool
	// Settings are further top-level lines of the nodeup configuration.
	Settings string
}

// Render returns the launch template and its boot files.
func (s NodeSpec) Render(t *testing.T) (topology.LaunchTemplate, []topology.BootFile) {
	t.Helper()

	config := topology.BootFile{
		Path: "igconfig/node/nodes/nodeupconfig.yaml",
		Content: "Assets: {}\nKubeletConfig:\n  maxPods: " + s.MaxPods + "\n  nodeLabels:\n" +
			"    node-role.kubernetes.io/node: \"\"\n" + s.Labels + "  podManifestPath: /etc/kubernetes/manifests\n" +
			"Networking:\n  cilium: {}\n" + s.Settings,
	}

	document := "InstanceGroupName: nodes\nNodeupConfigHash: " + config.Hash() + "\n"
	if s.Compressed {
		var packed bytes.Buffer
		writer := gzip.NewWriter(&packed)
		if _, err := writer.Write([]byte(document)); err != nil {
			t.Fatal(err)
		}
		if err := writer.Close(); err != nil {
			t.Fatal(err)
		}
		document = `echo "` + base64.StdEncoding.EncodeToString(packed.Bytes()) + "\" | base64 -d\n"
	}

	template := topology.LaunchTemplate{
		Name:         "nodes",
		Image:        "099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20251001",
		InstanceType: s.InstanceType,
		UserData:     "#!/bin/bash\n" + document + s.Script,
		Tags:         topology.Tags{topology.TagCluster: "example.com"}.With(s.Tags),
	}
	return template, []topology.BootFile{config}
}

// WithLabel returns the spec of a group that has one label of the user. text is its value as YAML.
func WithLabel(key, value, text string) NodeSpec {
	return NodeSpec{
		Tags:   topology.Tags{topology.TagLabelPrefix + key: value},
		Labels: "    " + key + ": " + text + "\n",
	}
}

// WithVolumeMount returns the spec of a group whose nodes need nodeup after a reboot.
func WithVolumeMount(spec NodeSpec) NodeSpec {
	spec.Settings = "VolumeMounts:\n- device: /dev/xvdd\n  path: /data\n"
	return spec
}
