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

// kubernetes asks the cluster itself: is every instance a ready node, do the pods that carry it work, and do
// the versions of kubelets and API server go together.
func kubernetes(f Facts) []Finding {
	if !f.Kubernetes.Known() && f.Kubernetes.Unknown != noKubernetesAccess {
		return []Finding{unknown("", "nodes, pods and versions are unknown: "+f.Kubernetes.Unknown, "")}
	}
	if !f.Kubernetes.Known() {
		return []Finding{unknown("", "nodes, pods and versions are unknown: "+f.Kubernetes.Unknown, "give access (--kubeconfig, --keys-from-state), or leave the check out (--without kubernetes)")}
	}
	k := f.Kubernetes.Value
	var found []Finding
	for _, failed := range health.Validate(health.Cluster{At: f.At, Instances: f.State.Instances, Nodes: k.Nodes, Pods: k.System.Pods}) {
		found = append(found, failure(failed.Subject, failed.Message, failed.Remedy))
	}
	found = slices.Concat(found, f.checkCordons(k), skew(k))
	if slices.ContainsFunc(found, func(x Finding) bool { return x.Severity != Warning }) {
		return found
	}
	critical := slices.DeleteFunc(slices.Clone(k.System.Pods), func(p kube.Pod) bool { return !p.Critical })
	return append(found, ok(fmt.Sprintf("%s of version %s and %s of the system are ready", printable.Count(len(k.Nodes), "node"), k.System.Version, printable.Count(len(critical), "pod")))...)
}

// checkCordons warns of ready nodes that take no new pods.
func (f Facts) checkCordons(k Kubernetes) []Finding {
	var found []Finding
	for _, m := range f.State.Instances {
		switch node := k.Nodes[m.ID]; {
		case !node.Ready, m.Gone(), !node.Draining.IsZero(): // a drain has its own check
		case !node.Schedulable:
			found = append(found, warning(node.Name, "the node was cordoned, and not by Quorate", "kubectl uncordon "+node.Name+", when the reason is gone"))
		}
	}
	return found
}

// oldest is how many minor versions a kubelet may be older than the API server, since Kubernetes 1.28
// (https://kubernetes.io/releases/version-skew-policy/). It may not be newer.
const oldest = 3

func skew(k Kubernetes) []Finding {
	server, known := topology.Minor(k.System.Version)
	if !known {
		return []Finding{unknown("", "the API server's version reads "+strconv.Quote(k.System.Version), "")}
	}
	var found []Finding
	for _, id := range slices.Sorted(maps.Keys(k.Nodes)) {
		node := k.Nodes[id]
		kubelet, known := topology.Minor(node.Version)
		switch {
		case !known:
			found = append(found, unknown(node.Name, "the kubelet's version reads "+strconv.Quote(node.Version), ""))
		case kubelet > server:
			found = append(found, failure(node.Name, fmt.Sprintf("the kubelet is of version %s, newer than the API server's %s", node.Version, k.System.Version), "control-plane nodes go first: see quorate plan"))
		case server-kubelet > oldest:
			found = append(found, failure(node.Name, fmt.Sprintf("the kubelet is of version %s, more than %d minor versions older than the API server's %s", node.Version, oldest, k.System.Version), "replace the instance: see quorate plan"))
		}
	}
	return found
}
