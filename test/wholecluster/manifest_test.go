//go:build machines

package wholecluster

import (
	_ "embed"
	"strings"
	"text/template"
)

const (
	// oldVersion and newVersion are the versions of Kubernetes that the Makefile installs.
	oldVersion, newVersion = "1.33.4", "1.34.3"
	// The names of two AMIs. See instanceFiles for what is wrong with the second.
	goodImage = "ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20251001"
	badImage  = "ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20251113"
)

// etcdVersions are kops's defaults, by version of Kubernetes. The modules hack/tools/etcd-* pin the same ones.
var etcdVersions = map[string]string{oldVersion: "3.5.31", newVersion: "3.6.12"}

// clusterSpec has the values that the scenarios change in the template testdata/cluster.yaml.
type clusterSpec struct {
	Zones             []string
	KubernetesVersion string
	WorkerImage       string
	// FeatureGate is enabled in kube-controller-manager, unless it is empty.
	FeatureGate string
	// Team is a tag of the cluster and a label of all workers, unless it is empty.
	Team string
	// Hooked adds a group of one worker, with a hook that only nodeup starts. HoldHooked keeps its node from being replaced.
	Hooked, HoldHooked bool
	// WorkerProfile is the name of the workers' own instance profile, unless it is empty.
	WorkerProfile string
	// Moved is set if spareZone has a subnet, and hosts the etcd members that are named after lostZone.
	Moved bool
	// Drift is the value of quorate.dev/drift, unless it is empty.
	Drift string
	// RotateKeys is the value of quorate.dev/rotate-keys, unless it is empty.
	RotateKeys string
	// ReadyWithin is the value of quorate.dev/ready-within, unless it is empty.
	ReadyWithin string
	// Restore and Confirm are the values of quorate.dev/restore and quorate.dev/confirm, unless they are empty.
	Restore, Confirm string
	// RollControlPlaneAt and RollWorkersAt are the values of quorate.dev/roll-at on the groups of those roles, unless they are empty.
	RollControlPlaneAt, RollWorkersAt string
	// Workers is the size of the group nodes. Zero means two.
	Workers int
	// TargetGroups has an ARN for each of the groups nodes and edge. Without them there is no group edge.
	TargetGroups map[string]string
	Paused       bool
}

//go:embed testdata/cluster.yaml
var clusterTemplate string

// Member returns the name of the etcd members in a zone.
func (s clusterSpec) Member(zone string) string {
	if s.Moved && zone == spareZone {
		return lostZone
	}
	return zone
}

func (s clusterSpec) manifest() (string, error) {
	var text strings.Builder
	err := template.Must(template.New("cluster").Parse(clusterTemplate)).Execute(&text, s)
	return text.String(), err
}
