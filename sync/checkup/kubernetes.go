package checkup

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// checkKubernetes checks that every instance is a Ready node, that the critical pods work, and that the kubelet versions are
// compatible with the API server.
func checkKubernetes(f Facts) []Finding {
	if !f.Kubernetes.Known() && f.Kubernetes.Unknown != noKubernetesAccess {
		return []Finding{unknownFinding("", "nodes, pods and versions are unknown: "+f.Kubernetes.Unknown, "")}
	}
	if !f.Kubernetes.Known() {
		return []Finding{unknownFinding("", "nodes, pods and versions are unknown: "+f.Kubernetes.Unknown, "give access (--kubeconfig, --keys-from-state), or leave the check out (--without kubernetes)")}
	}
	k := f.Kubernetes.Value
	var found []Finding
	for _, failed := range health.Validate(health.Cluster{At: f.At, Instances: f.State.Instances, Nodes: k.Nodes, Pods: k.System.Pods}) {
		found = append(found, failureFinding(failed.Subject, failed.Message, failed.Remedy))
	}
	found = slices.Concat(found, f.checkCordons(k), checkVersionSkew(k))
	if slices.ContainsFunc(found, func(x Finding) bool { return x.Severity != Warning }) {
		return found
	}
	critical := slices.DeleteFunc(slices.Clone(k.System.Pods), func(p kube.Pod) bool { return !p.Critical })
	return append(found, okFindings(fmt.Sprintf("%s of version %s and %s of the system are ready", printable.Count(len(k.Nodes), "node"), k.System.Version, printable.Count(len(critical), "pod")))...)
}

// checkCordons returns a warning for each Ready node that is cordoned, but not by Quorate.
func (f Facts) checkCordons(k Kubernetes) []Finding {
	var found []Finding
	for _, m := range f.State.Instances {
		switch node := k.Nodes[m.ID]; {
		case !node.Ready, m.IsGone(), !node.Draining.IsZero(): // a drain has its own check
		case !node.Schedulable:
			found = append(found, warningFinding(node.Name, "the node was cordoned, and not by Quorate", "kubectl uncordon "+node.Name+", when the reason is gone"))
		}
	}
	return found
}

// maxKubeletSkew is how many minor versions a kubelet may be older than the API server, since Kubernetes 1.28
// (https://kubernetes.io/releases/version-skew-policy/). It may not be newer.
const maxKubeletSkew = 3

// checkVersionSkew returns a failure for each kubelet that is newer than the API server, or too much older.
func checkVersionSkew(k Kubernetes) []Finding {
	server, known := topology.MinorVersion(k.System.Version)
	if !known {
		return []Finding{unknownFinding("", "the API server's version reads "+strconv.Quote(k.System.Version), "")}
	}
	var found []Finding
	for _, id := range slices.Sorted(maps.Keys(k.Nodes)) {
		node := k.Nodes[id]
		kubelet, known := topology.MinorVersion(node.Version)
		switch {
		case !known:
			found = append(found, unknownFinding(node.Name, "the kubelet's version reads "+strconv.Quote(node.Version), ""))
		case kubelet > server:
			found = append(found, failureFinding(node.Name, fmt.Sprintf("the kubelet is of version %s, newer than the API server's %s", node.Version, k.System.Version), "control-plane nodes go first: see quorate plan"))
		case server-kubelet > maxKubeletSkew:
			found = append(found, failureFinding(node.Name, fmt.Sprintf("the kubelet is of version %s, more than %d minor versions older than the API server's %s", node.Version, maxKubeletSkew, k.System.Version), "replace the instance: see quorate plan"))
		}
	}
	return found
}
