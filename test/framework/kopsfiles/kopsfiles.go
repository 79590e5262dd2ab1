// Package kopsfiles generates the files that kops would write for a small cluster, for tests that do not run kops.
//
// [New] creates the certificate authorities. The resulting [Cluster] provides the state store objects and the user data of
// each group in kops's formats, with only the fields that a node reads. Tests put them into a simulated region.
package kopsfiles

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"maps"
	"net"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/quorate/quorate/sim/keyset"
)

// The roles of instance groups.
const (
	ControlPlane = "ControlPlane"
	Node         = "Node"
)

// Etcds are the cluster's etcd clusters, with the ports that kops assigns to them.
var Etcds = []Etcd{
	{"main", "etcd", 4001, 2380, 3994, 3996},
	{"events", "etcd-events", 4002, 2381, 3995, 3997},
}

// Etcd describes an etcd cluster. Its members are named PREFIX-a, PREFIX-b and so on.
type Etcd struct {
	Name, Prefix                          string
	ClientPort, PeerPort, Quarantine, RPC int
}

// Cluster is the input from which the files are generated. Tests may change fields between calls to simulate a cluster edit.
type Cluster struct {
	Name  string
	Store string // s3://BUCKET/NAME
	// Members is the desired size of each etcd cluster.
	Members           int
	KubernetesVersion string
	// KeyIDs are the IDs of the keys that nodes use, by keyset. New sets them to the primary keys.
	KeyIDs map[string]string
	// Keysets are the CAs, by name.
	Keysets map[string]keyset.Keyset
	// Servers are the URLs at which workers reach kops-controller.
	Servers []string
	// Compress compresses the boot configuration, as the instance group field compressUserData does.
	Compress bool
	// Older generates the files as kops 1.35 does. A shell runs each etcd-manager, and workers that reach kops-controller by
	// address expect that address in its certificate.
	Older bool
	// Gossip makes workers read their configuration from the state store.
	Gossip bool
}

// keysets are generated once per test binary, because eight RSA keys take a second.
var keysets = sync.OnceValues(func() (map[string]keyset.Keyset, error) {
	all := map[string]keyset.Keyset{}
	for _, name := range []string{
		"kubernetes-ca", "service-account", "apiserver-aggregator-ca", "etcd-clients-ca",
		"etcd-manager-ca-main", "etcd-manager-ca-events", "etcd-peers-ca-main", "etcd-peers-ca-events",
	} {
		generated, err := keyset.New(name)
		if err != nil {
			return nil, err
		}
		all[name] = generated
	}
	return all, nil
})

// New returns a cluster whose state store is in bucket.
func New(name, bucket string, members int) (*Cluster, error) {
	generated, err := keysets()
	c := &Cluster{
		Name: name, Store: "s3://" + bucket + "/" + name, Members: members, KubernetesVersion: "1.36.1",
		KeyIDs: map[string]string{}, Keysets: maps.Clone(generated), Servers: []string{"https://kops-controller.internal." + name + ":3988/"},
	}
	for name, k := range generated {
		c.KeyIDs[name] = k.Primary
	}
	return c, err
}

// Files returns the state store objects that nodes read, by URL, for the named control-plane and worker groups.
func (c *Cluster) Files(controlPlane, workers []string) map[string][]byte {
	files := map[string][]byte{
		c.Store + "/manifests/static/kube-apiserver-healthcheck.yaml": []byte("apiVersion: v1\nkind: Pod\n"),
		c.Store + "/manifests/channels/kops-channels.yaml":            []byte("apiVersion: v1\nkind: Pod\n"),
	}
	for name, k := range c.Keysets {
		files[c.Store+"/pki/private/"+name+"/keyset.yaml"] = k.YAML()
	}
	for _, e := range Etcds {
		files[c.BackupStore(e)+"/control/etcd-cluster-spec"] = fmt.Appendf(nil, "{\n  \"memberCount\": %d,\n  \"etcdVersion\": \"3.6.12\"\n}", c.Members)
		for _, group := range controlPlane {
			files[c.etcdManifestURL(e, group)] = c.etcdManagerManifest(e)
		}
	}
	for _, group := range controlPlane {
		files[c.ConfigURL(ControlPlane, group)] = c.nodeupConfig(ControlPlane, group)
	}
	for _, group := range workers {
		files[c.ConfigURL(Node, group)] = c.nodeupConfig(Node, group)
	}
	return files
}

// BackupStore returns the URL of an etcd cluster's backups and control objects.
func (c *Cluster) BackupStore(e Etcd) string { return c.Store + "/backups/etcd/" + e.Name }

// ConfigURL returns the URL of a group's nodeupconfig.yaml.
func (c *Cluster) ConfigURL(role, group string) string {
	folder := map[string]string{ControlPlane: "control-plane", Node: "node"}[role]
	return c.Store + "/igconfig/" + folder + "/" + group + "/nodeupconfig.yaml"
}

func (c *Cluster) etcdManifestURL(e Etcd, group string) string {
	return c.Store + "/manifests/etcd/" + e.Name + "-" + group + ".yaml"
}

// VolumeTags returns the tags of a member's volume. The argument all lists all members, such as "a,b,c".
func (c *Cluster) VolumeTags(e Etcd, member, all string) map[string]string {
	return map[string]string{
		"KubernetesCluster": c.Name, "kubernetes.io/cluster/" + c.Name: "owned", "Name": member + ".etcd-" + e.Name + "." + c.Name,
		"k8s.io/etcd/" + e.Name: member + "/" + all, "k8s.io/role/control-plane": "1", "k8s.io/role/master": "1",
	}
}

// UserData returns a group's user data, with the hash of the group's current nodeupconfig.yaml.
func (c *Cluster) UserData(role, group string) string {
	sum := sha256.Sum256(c.nodeupConfig(role, group))
	server, _ := url.Parse(c.Servers[0])
	byAddress := net.ParseIP(server.Hostname()) != nil
	document := "CloudProvider: aws\nClusterName: " + c.Name + "\n"
	if role == ControlPlane || c.Gossip {
		document += "ConfigBase: " + c.Store + "\n"
		if c.Older && byAddress {
			document += "APIServerIPs:\n- " + server.Hostname() + "\n"
		}
	} else {
		document += "ConfigServer:\n  CACertificates: |\n" + indent(c.Keysets["kubernetes-ca"].Trusted(), "    ") +
			"  servers:\n  - " + strings.Join(c.Servers, "\n  - ") + "\n"
		if !c.Older && byAddress {
			document += "  tlsServerName: kops-controller.internal." + c.Name + "\n"
		}
	}
	document += "InstanceGroupName: " + group + "\nInstanceGroupRole: " + role + "\nNodeupConfigHash: " + base64.StdEncoding.EncodeToString(sum[:]) + "\n"
	return "#!/bin/bash\nset -o errexit\n\n" + c.bootConfigCommand(document) + "\n\ndownload-release\n"
}

// bootConfigCommand returns the shell command that writes the boot configuration to the file that nodeup reads.
func (c *Cluster) bootConfigCommand(document string) string {
	if !c.Compress {
		return "cat > conf/kube_env.yaml << '__EOF_KUBE_ENV'\n" + document + "\n__EOF_KUBE_ENV"
	}
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, _ = w.Write([]byte(document)) // writing to a buffer cannot fail
	_ = w.Close()
	return `echo "` + base64.StdEncoding.EncodeToString(packed.Bytes()) + `" | base64 -d | gzip -d > conf/kube_env.yaml`
}

func indent(text []byte, by string) string {
	var b strings.Builder
	for line := range strings.Lines(string(text)) {
		b.WriteString(by + line)
	}
	return b.String()
}

// nodeupConfig returns a group's nodeupconfig.yaml.
func (c *Cluster) nodeupConfig(role, group string) []byte {
	var b strings.Builder
	names := []string{"kubernetes-ca"}
	if role == ControlPlane {
		names = slices.Sorted(maps.Keys(c.Keysets))
		fmt.Fprintf(&b, "APIServerConfig:\n  API:\n    publicName: api.%s\n", c.Name)
		b.WriteString("CAs:\n")
		for _, name := range names {
			b.WriteString("  " + name + ": |\n" + indent(c.Keysets[name].Trusted(), "    "))
		}
		b.WriteString("EtcdClusterNames:\n- main\n- events\n")
	} else if c.Gossip {
		b.WriteString("CAs:\n  kubernetes-ca: |\n" + indent(c.Keysets["kubernetes-ca"].Trusted(), "    "))
	}
	fmt.Fprintf(&b, "ClusterName: %s\nKeypairIDs:\n", c.Name)
	for _, name := range names {
		fmt.Fprintf(&b, "  %s: %q\n", name, c.KeyIDs[name])
	}
	label := map[string]string{ControlPlane: "control-plane", Node: "node"}[role]
	fmt.Fprintf(&b, "KubeletConfig:\n  nodeLabels:\n    kops.k8s.io/instancegroup: %s\n    node-role.kubernetes.io/%s: \"\"\nKubernetesVersion: %s\n", group, label, c.KubernetesVersion)
	if role == ControlPlane {
		fmt.Fprintf(&b, "channelsManifest: %[1]s/manifests/channels/kops-channels.yaml\nconfigStore:\n  keypairs: %[1]s/pki\n  secrets: %[1]s/secrets\netcdManifests:\n", c.Store)
		for _, e := range Etcds {
			b.WriteString("- " + c.etcdManifestURL(e, group) + "\n")
		}
		b.WriteString("staticManifests:\n- key: kube-apiserver-healthcheck\n  path: manifests/static/kube-apiserver-healthcheck.yaml\n")
	}
	return []byte(b.String())
}

// etcdManagerManifest returns the static pod manifest of an etcd-manager.
func (c *Cluster) etcdManagerManifest(e Etcd) []byte {
	arguments := []string{
		"--backup-store=" + c.BackupStore(e), fmt.Sprintf("--client-urls=https://__name__:%d", e.ClientPort),
		"--cluster-name=" + e.Prefix, "--dns-suffix=.internal." + c.Name, fmt.Sprintf("--grpc-port=%d", e.RPC),
		fmt.Sprintf("--peer-urls=https://__name__:%d", e.PeerPort), fmt.Sprintf("--quarantine-client-urls=https://__name__:%d", e.Quarantine),
		"--volume-name-tag=k8s.io/etcd/" + e.Name, "--volume-provider=aws",
		"--volume-tag=k8s.io/etcd/" + e.Name, "--volume-tag=k8s.io/role/control-plane=1", "--volume-tag=kubernetes.io/cluster/" + c.Name + "=owned",
	}
	field := "args"
	if c.Older {
		field = "command"
		arguments = []string{"/bin/sh", "-c", "mkfifo /tmp/pipe; (tee -a /var/log/etcd.log < /tmp/pipe & ) ; exec /ko-app/etcd-manager " + strings.Join(arguments, " ") + " > /tmp/pipe 2>&1"}
	}
	return fmt.Appendf(nil, `apiVersion: v1
kind: Pod
metadata:
  labels:
    k8s-app: etcd-manager-%[1]s
  name: etcd-manager-%[1]s
  namespace: kube-system
spec:
  containers:
  - %s:
    - %s
    name: etcd-manager
  hostNetwork: true
`, e.Name, field, strings.Join(arguments, "\n    - "))
}
