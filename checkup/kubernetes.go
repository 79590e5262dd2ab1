package checkup

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/quorate/quorate/apply/kube"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// kubernetes asks the cluster itself: is every instance a ready node, do the pods that carry it work, and do
// the versions of kubelets and API server go together.
func kubernetes(f Facts) []Finding {
	if !f.Kubernetes.Known() {
		return []Finding{unknown("", "nodes, pods and versions are unknown: "+f.Kubernetes.Unknown, "give access (--kubeconfig, --keys-from-state), or leave the check out (--without kubernetes)")}
	}
	k := f.Kubernetes.Value
	found := slices.Concat(f.nodes(k), f.static(k), pods(k.System), skew(k))
	if slices.ContainsFunc(found, func(x Finding) bool { return x.Severity != Warning }) {
		return found
	}
	return append(found, ok(fmt.Sprintf("%s of version %s and %s of the system are ready", printable.Count(len(k.Nodes), "node"), k.System.Version, printable.Count(k.System.Critical, "pod")))...)
}

// nodes judges the node of every node that should have one.
func (f Facts) nodes(k Kubernetes) []Finding {
	var found []Finding
	for _, m := range f.State.Instances {
		if m.Role == topology.Bastion || m.Gone() || m.Warm() {
			continue
		}
		node, joined := k.Nodes[m.ID]
		group := cmp.Or(m.Group.Name, m.NodePool)
		switch {
		case !joined:
			found = append(found, failure(m.ID, fmt.Sprintf("the instance of %s has not joined as a node, %s after its launch", group, printable.Age(f.At.Sub(m.Launched))), "read its boot log: aws ec2 get-console-output --latest --instance-id "+m.ID))
		case !node.Ready:
			found = append(found, failure(node.Name, "the node is not ready: "+node.Reason, "kubectl describe node "+node.Name))
		case !node.Draining.IsZero():
			found = append(found, warning(node.Name, fmt.Sprintf("the node is being drained since %s", printable.Age(f.At.Sub(node.Draining))), "quorate explain says what blocks it, if anything does"))
		case !node.Schedulable:
			found = append(found, warning(node.Name, "the node was cordoned, and not by Quorate", "kubectl uncordon "+node.Name+", when the reason is gone"))
		}
	}
	return found
}

// static asks for the static pods of each control-plane node that has joined.
func (f Facts) static(k Kubernetes) []Finding {
	var found []Finding
	for _, m := range f.State.Instances {
		node, joined := k.Nodes[m.ID]
		if m.Role != topology.ControlPlane || !joined || m.Gone() {
			continue
		}
		for _, component := range kube.Components {
			if !slices.Contains(k.System.Static[node.Name], component) {
				found = append(found, failure(node.Name, "the control-plane node has no pod of "+component, "read the kubelet's log on instance "+m.ID))
			}
		}
	}
	return found
}

func pods(s kube.System) []Finding {
	var found []Finding
	for _, p := range s.Unhealthy {
		namespace, pod, _ := strings.Cut(p.Pod, "/")
		found = append(found, failure(p.Pod, p.Reason, "kubectl -n "+namespace+" describe pod "+pod))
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
