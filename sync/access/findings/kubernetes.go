package findings

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// checkKubernetes checks that every instance is a Ready node, that the critical pods work, and that the kubelet versions are
// compatible with the API server.
func checkKubernetes(f Facts) []Finding {
	kubernetes := f.Kubernetes
	if !kubernetes.Nodes.HasAccess {
		return []Finding{unknownFinding("",
			"nodes, pods and versions are unknown: there is no access to Kubernetes",
			"give access with --kubeconfig or --keys-from-state")}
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
	summary := fmt.Sprintf("%s and %s are ready, and the API server runs %s",
		printable.Count(len(kubernetes.Nodes.ByInstance), "node"), printable.Count(len(critical), "system pod"), f.APIVersion.Value)
	return append(found, okFindings(summary)...)
}

// checkCordons returns a warning for each Ready node that is cordoned, but not by Quorate.
func (f Facts) checkCordons() []Finding {
	var found []Finding
	for _, instance := range f.Instances {
		node := f.Kubernetes.Nodes.ByInstance[instance.ID]
		isLeaving := instance.IsGone() || !node.Draining.IsZero() // a drain has its own check
		if node.Ready && !node.Schedulable && !isLeaving {
			found = append(found, warningFinding(node.Name,
				"the node was cordoned, and not by Quorate",
				"when it may run pods again, run kubectl uncordon "+node.Name))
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
		return []Finding{unknownFinding("", "the API server reports the invalid version "+strconv.Quote(f.APIVersion.Value), "")}
	}

	var found []Finding
	for _, id := range slices.Sorted(maps.Keys(f.Kubernetes.Nodes.ByInstance)) {
		node := f.Kubernetes.Nodes.ByInstance[id]
		kubelet, known := topology.MinorVersion(node.Version)
		switch {
		case !known:
			found = append(found, unknownFinding(node.Name, "the kubelet reports the invalid version "+strconv.Quote(node.Version), ""))
		case kubelet > server:
			found = append(found, failureFinding(node.Name,
				fmt.Sprintf("the kubelet runs %s, newer than the API server's %s", node.Version, f.APIVersion.Value),
				"upgrade the control plane first: see quorate plan"))
		case server-kubelet > maxKubeletSkew:
			found = append(found, failureFinding(node.Name,
				fmt.Sprintf("the kubelet runs %s, more than %d minor versions older than the API server's %s",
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
	for _, drain := range f.Drains {
		found = append(found, conditionFinding(Warning, drain.Node.Name, drain.Describe()))
	}

	if len(found) == 0 {
		return okFindings("no node is known to be draining")
	}
	return found
}
