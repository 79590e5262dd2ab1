//go:build soak

package randomuser

import (
	"fmt"
	"strings"

	"github.com/quorate/quorate/examples"
)

const (
	clusterName = "ha.example.com"
	bucket      = "state.example.com"
	homeFolder  = "clusters/prod"
	otherFolder = "clusters/groups"
)

var zones = []string{"us-east-1a", "us-east-1b", "us-east-1c"}

// A tree is the content of one commit. Its fields have few possible values, so that kops's output is mostly cached.
type tree struct {
	controlPlaneType, workerType string
	workerMax                    int
	spare                        bool // a second worker group
	spareMoved                   bool // its file is in otherFolder

	// Annotations.
	drift, confirm, kopsVersion, paused, removeUnmanaged string

	typo           typo
	clusterDeleted bool // cluster.yaml is deleted
	allDeleted     bool
}

// A typo replaces text in one file.
type typo struct{ file, right, wrong string }

var typos = []typo{
	{"nodes.yaml", "machineType: ", "machineType: x"},
	{"nodes.yaml", "  - us-east-1a", "  - us-east-1d"},
	{"nodes.yaml", "spec:", "spec: ["},
	{"nodes.yaml", "kind: InstanceGroup", "kind: InstanceGruop"},
	{"cluster.yaml", "networkCIDR", "networkCDIR"},
	{"cluster.yaml", "quorate.dev/drift", "quorate.dev/drfit"},
}

// valid reports whether the service may apply the tree. The service may still refuse a moved file, if it reports that.
func (t tree) valid() bool { return t.typo == typo{} && !t.clusterDeleted && !t.allDeleted }

// instanceType returns the type that the tree wants for a kops instance group, or "" if it has no such group.
func (t tree) instanceType(group string) string {
	switch {
	case strings.HasPrefix(group, "master-"):
		return t.controlPlaneType
	case group == "nodes":
		return t.workerType
	case group == "spare" && t.spare:
		return "t3.medium"
	}
	return ""
}

func (t tree) files() map[string]string {
	files := map[string]string{"clusters/README.md": "Our clusters.\n"}
	if t.allDeleted {
		return files
	}
	files[homeFolder+"/nodes.yaml"] = groupManifest("nodes", t.workerType, 1, t.workerMax)
	if !t.clusterDeleted {
		files[homeFolder+"/cluster.yaml"] = t.clusterManifest()
	}
	if folder := homeFolder; t.spare {
		if t.spareMoved {
			folder = otherFolder
		}
		files[folder+"/spare.yaml"] = groupManifest("spare", t.instanceType("spare"), 1, 1)
	}
	if name := homeFolder + "/" + t.typo.file; files[name] != "" {
		files[name] = strings.Replace(files[name], t.typo.right, t.typo.wrong, 1)
	}
	return files
}

// clusterManifest returns the example's Cluster and control-plane groups.
func (t tree) clusterManifest() string {
	text := string(examples.HA)
	text = text[:strings.LastIndex(text, "---\n")]
	annotations := "  annotations:\n"
	for _, a := range [][2]string{{"drift", t.drift}, {"confirm", t.confirm}, {"kops-version", t.kopsVersion}, {"paused", t.paused}, {"remove-unmanaged", t.removeUnmanaged}} {
		if a[1] != "" {
			annotations += fmt.Sprintf("    quorate.dev/%s: %q\n", a[0], a[1])
		}
	}
	name := "  name: " + clusterName + "\n"
	// Without a channel and a public DNS zone, kops needs no network access.
	return strings.NewReplacer(name, name+annotations, "t3.medium", t.controlPlaneType, "channel: stable", "channel: none",
		"dns:\n      type: Public", "dns:\n      type: None", "  masterPublicName: api."+clusterName+"\n", "").Replace(text)
}

func groupManifest(name, instanceType string, minSize, maxSize int) string {
	return fmt.Sprintf(`apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata:
  name: %s
  labels:
    kops.k8s.io/cluster: %s
spec:
  role: Node
  image: 099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20251001
  machineType: %s
  minSize: %d
  maxSize: %d
  subnets:
  - us-east-1a
`, name, clusterName, instanceType, minSize, maxSize)
}

// toggle returns b if current is a, and otherwise a.
func toggle[T comparable](current, a, b T) T {
	if current == a {
		return b
	}
	return a
}
