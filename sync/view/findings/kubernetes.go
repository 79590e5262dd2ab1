package findings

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
	kubernetes := f.Kubernetes
	if !kubernetes.Nodes.HasAccess {
		return []Finding{unknownFinding("",
			"nodes, pods and versions are unknown: there is no access to Kubernetes",
			"give access (--kubeconfig, --keys-from-state), or leave the check out (--without kubernetes)")}
	}
	if !f.APIVersion.Known() {
		return []Finding{unknownFinding("", "nodes, pods and versions are unknown: "+f.APIVersion.Unknown, "")}
	}

	var found []Finding
	for _, failed := range health.Validate(health.ClusterOf(f.Observation)) {
		found = append(found, failureFinding(failed.Subject, failed.Message, failed.Remedy))
	}
	found = slices.Concat(found, f.checkCordons(), checkVersionSkew(f))
	if slices.ContainsFunc(found, func(finding Finding) bool { return finding.Severity != Warning }) {
		return found
	}

	critical := slices.DeleteFunc(slices.Clone(kubernetes.Pods), func(p kube.Pod) bool { return !p.Critical })
	return append(found, okFindings(fmt.Sprintf("%s of version %s and %s of the system are ready",
		printable.Count(len(f.Kubernetes.Nodes.ByInstance), "node"),
		f.APIVersion.Value,
		printable.Count(len(critical), "pod")))...)
}

// checkCordons returns a warning for each Ready node that is cordoned, but not by Quorate.
func (f Facts) checkCordons() []Finding {
	var found []Finding
	for _, m := range f.Instances {
		switch node := f.Kubernetes.Nodes.ByInstance[m.ID]; {
		case !node.Ready, m.IsGone(), !node.Draining.IsZero(): // a drain has its own check
		case !node.Schedulable:
			found = append(found, warningFinding(node.Name,
				"the node was cordoned, and not by Quorate",
				"kubectl uncordon "+node.Name+", when the reason is gone"))
		}
	}
	return found
}

// maxKubeletSkew is how many minor versions a kubelet may be older than the API server, since Kubernetes 1.28
// (https://kubernetes.io/releases/version-skew-policy/). It may not be newer.
const maxKubeletSkew = 3

// checkVersionSkew returns a failure for each kubelet that is newer than the API server, or too much older.
func checkVersionSkew(f Facts) []Finding {
	server, known := topology.MinorVersion(f.APIVersion.Value)
	if !known {
		return []Finding{unknownFinding("", "the API server's version reads "+strconv.Quote(f.APIVersion.Value), "")}
	}

	var found []Finding
	for _, id := range slices.Sorted(maps.Keys(f.Kubernetes.Nodes.ByInstance)) {
		node := f.Kubernetes.Nodes.ByInstance[id]
		kubelet, known := topology.MinorVersion(node.Version)
		switch {
		case !known:
			found = append(found, unknownFinding(node.Name, "the kubelet's version reads "+strconv.Quote(node.Version), ""))
		case kubelet > server:
			found = append(found, failureFinding(node.Name,
				fmt.Sprintf("the kubelet is of version %s, newer than the API server's %s", node.Version, f.APIVersion.Value),
				"control-plane nodes go first: see quorate plan"))
		case server-kubelet > maxKubeletSkew:
			found = append(found, failureFinding(node.Name,
				fmt.Sprintf("the kubelet is of version %s, more than %d minor versions older than the API server's %s",
					node.Version, maxKubeletSkew, f.APIVersion.Value),
				"replace the instance: see quorate plan"))
		}
	}
	return found
}

// checkDrains returns a warning for each drain. It never fails: a drain is not a fault, and checkKubernetes reports an API
// that does not answer.
func checkDrains(f Facts) []Finding {
	var found []Finding
	for _, d := range f.Drains {
		found = append(found, warningFinding(d.Node.Name, d.Describe().Cause(), "").withCondition(d.Describe()))
	}
	if len(found) == 0 {
		return okFindings("no node is known to be draining")
	}
	return found
}
