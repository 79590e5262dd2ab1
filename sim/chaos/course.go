package chaos

import (
	"fmt"
	"strings"
)

// A Course is what the commit of a day is to make of the control plane. Control-plane nodes are named by the letters of
// their zones.
type Course struct {
	Name          string
	Before, After string
}

// The courses. The growth adds control-plane nodes, and then replaces those that were there. From one to three has no day:
// etcd-manager gives each newcomer a vote before it runs, and two voters bear no loss, whoever watches over them.
var (
	Roll        = Course{"roll", "abc", "abc"}
	RollOfFive  = Course{"roll of five", "abcde", "abcde"}
	ThreeToFive = Course{"three control-plane nodes to five", "abc", "abcde"}
)

// grows reports whether etcd gains members.
func (c Course) grows() bool { return c.Before != c.After }

// machineTypes are those that the control-plane nodes of a world change between.
var machineTypes = []string{"t3.medium", "m5.large"}

// next is the instance type that the commit of a day wants.
func (c Course) next(now string) string {
	if !c.grows() && now == machineTypes[0] {
		return machineTypes[1]
	}
	if !c.grows() {
		return machineTypes[0]
	}
	return now
}

// zonesOf are the zones of control-plane nodes.
func zonesOf(letters string) []string {
	var all []string
	for _, letter := range letters {
		all = append(all, region+string(letter))
	}
	return all
}

const clusterHead = "metadata:\n  name: " + clusterName + "\n"

// confirmed is a manifest with a confirmation.
func confirmed(text, id string) string {
	return strings.Replace(text, clusterHead, clusterHead+"  annotations: {quorate.dev/confirm: "+id+"}\n", 1)
}

// Masters is a manifest of control-plane nodes in public subnets, which is the least around them. They are named by
// the letters of their zones.
func Masters(letters string) string { return manifest(letters, machineTypes[0]) }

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
	for i, zone := range zonesOf(everyMember) {
		fmt.Fprintf(&b, "  - {name: %s, cidr: 172.20.%d.0/19, type: Public, zone: %s}\n", zone, 32*(i+1), zone)
	}
	b.WriteString("  topology: {dns: {type: Public}}\n")
	for _, zone := range zonesOf(letters) {
		b.WriteString(group("master-"+zone, "Master", machineType, 1, zone))
	}
	b.WriteString(group("nodes", "Node", machineTypes[0], 0, zonesOf("a")[0]))
	return b.String()
}

func group(name, role, machineType string, least int, subnet string) string {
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
`, name, clusterName, role, machineType, least, subnet)
}
