package chaos

import (
	"fmt"
	"strings"
)

// A Course is the change that a run makes to the control plane. Before and After list the control-plane nodes by the letters of
// their zones.
type Course struct {
	Name          string
	Before, After string
}

// The changes under test. ThreeToFive adds control-plane nodes, and then replaces the existing ones. Growing from one node to
// three is not tested with faults: etcd-manager adds each member as a voter before it runs, and two voters tolerate no failure,
// whatever Quorate does.
var (
	Roll        = Course{"roll", "abc", "abc"}
	RollOfFive  = Course{"roll of five", "abcde", "abcde"}
	ThreeToFive = Course{"three control-plane nodes to five", "abc", "abcde"}
)

// grows reports whether etcd gains members.
func (c Course) grows() bool { return c.Before != c.After }

// machineTypes are the instance types that the control-plane nodes alternate between.
var machineTypes = []string{"t3.medium", "m5.large"}

// nextMachineType returns the instance type to commit, given the current one.
func (c Course) nextMachineType(current string) string {
	if !c.grows() && current == machineTypes[0] {
		return machineTypes[1]
	}
	if !c.grows() {
		return machineTypes[0]
	}
	return current
}

// zonesOf returns the availability zones with the given letters.
func zonesOf(letters string) []string {
	var all []string
	for _, letter := range letters {
		all = append(all, region+string(letter))
	}
	return all
}

const clusterHead = "metadata:\n  name: " + clusterName + "\n"

// withConfirmation adds a quorate.dev/confirm annotation to a manifest.
func withConfirmation(text, id string) string {
	return strings.Replace(text, clusterHead, clusterHead+"  annotations: {quorate.dev/confirm: "+id+"}\n", 1)
}

// ControlPlaneManifest returns a minimal manifest, with one control-plane node in a public subnet for each zone letter.
func ControlPlaneManifest(letters string) string { return manifest(letters, machineTypes[0]) }

func manifest(letters, machineType string) string {
	var b strings.Builder
	b.WriteString("apiVersion: kops.k8s.io/v1alpha2\nkind: Cluster\n" + clusterHead + `spec:
  api: {loadBalancer: {class: Network, type: Public}}
  cloudProvider: aws
  nodeTerminationHandler: {enabled: false}
  configBase: s3://` + bucket + `/` + clusterName + `
  etcdClusters:
`)
	for _, etcd := range []string{"main", "events"} {
		fmt.Fprintf(&b, "  - name: %s\n    etcdMembers:\n", etcd)
		for _, m := range letters {
			fmt.Fprintf(&b, "    - {name: %c, instanceGroup: master-%s%c, encryptedVolume: true}\n", m, region, m)
		}
	}
	b.WriteString(`  kubernetesApiAccess: [0.0.0.0/0]
  kubernetesVersion: v1.34.2
  masterPublicName: api.` + clusterName + `
  networkCIDR: 172.20.0.0/16
  networking: {cilium: {}}
  nonMasqueradeCIDR: 100.64.0.0/10
  subnets:
`)
	for i, zone := range zonesOf(allMembers) {
		fmt.Fprintf(&b, "  - {name: %s, cidr: 172.20.%d.0/19, type: Public, zone: %s}\n", zone, 32*(i+1), zone)
	}
	b.WriteString("  topology: {dns: {type: Public}}\n")
	for _, zone := range zonesOf(letters) {
		b.WriteString(groupManifest("master-"+zone, "Master", machineType, 1, zone))
	}
	b.WriteString(groupManifest("nodes", "Node", machineTypes[0], 0, zonesOf("a")[0]))
	return b.String()
}

func groupManifest(name, role, machineType string, minSize int, subnet string) string {
	return fmt.Sprintf(`---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata: {name: %s, labels: {kops.k8s.io/cluster: %s}}
spec:
  role: %s
  image: 099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20251001
  machineType: %s
  minSize: %d
  maxSize: 1
  subnets: [%s]
`, name, clusterName, role, machineType, minSize, subnet)
}
