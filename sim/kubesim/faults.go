package kubesim

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
)

// Faults are failures of nodes, pods and addons. The zero value injects no faults.
type Faults struct {
	// Each of these lists instance types or instance IDs, and affects the nodes that match.
	CrashNodeCritical      []string `json:"crashNodeCritical"`      // system-node-critical pods crash
	CrashClusterCritical   []string `json:"crashClusterCritical"`   // system-cluster-critical pods crash, except static ones
	CrashControllerManager []string `json:"crashControllerManager"` // kube-controller-manager crashes
	MissingScheduler       []string `json:"missingScheduler"`       // there is no kube-scheduler pod
	NotReady               []string `json:"notReady"`               // the Ready condition is False
	NetworkUnavailable     []string `json:"networkUnavailable"`     // the NetworkUnavailable condition is True
	CrashUserPods          []string `json:"crashUserPods"`          // pods without a system priority class crash
	RejectUserPods         []string `json:"rejectUserPods"`         // pods without a system priority class are not scheduled

	// CrashWorkloads are DaemonSets and Deployments, as NAMESPACE/NAME, whose pods crash on every node.
	CrashWorkloads []string `json:"crashWorkloads"`
	// SlowCrashes makes pods that crash do so a minute after each start, and shows them ready in between.
	SlowCrashes bool `json:"slowCrashes"`
	// BreakAddons are names of addons whose pods crash on every node from the addon's next update until the one after it.
	BreakAddons []string `json:"breakAddons"`
	// SkipAddons stops channels from installing and updating addons.
	SkipAddons bool `json:"skipAddons"`
	// DeprecatedRequests are what the API servers report in apiserver_requested_deprecated_apis.
	DeprecatedRequests []DeprecatedRequest `json:"deprecatedRequests"`

	// MissingEtcdPods omits the pods of etcd-manager, so that a client cannot forward ports to etcd.
	MissingEtcdPods bool `json:"-"`
	// HangTerminations keeps pods terminating for as long as their node exists. It needs [Config.PodShutdown].
	HangTerminations bool `json:"-"`
	// ReturnEvictedPods puts the replacement of an evicted pod on the same node, as if it tolerated the cordon.
	ReturnEvictedPods bool `json:"-"`
	// HasNoRoom keeps a pod off a node that has this many pods of the same Deployment. It must not call the cluster.
	HasNoRoom func(node string, replicas int) bool `json:"-"`
	// FailsReadiness selects running pods whose readiness probe fails. It must not call the cluster.
	FailsReadiness func(corev1.Pod) bool `json:"-"`
	// Crashes selects running pods that crash. It must not call the cluster.
	Crashes func(pod corev1.Pod, instanceType string) bool `json:"-"`
}

// SetFaults replaces all faults. They take effect with the next API request.
func (c *Cluster) SetFaults(f Faults) { c.faults.Store(&f) }

func (c *Cluster) currentFaults() *Faults { return c.faults.Load() }

// isIn reports whether a list of [Faults] has the type or the ID of the node's instance.
func (n *Node) isIn(list []string) bool {
	return slices.Contains(list, n.machine.Host.InstanceType) || slices.Contains(list, n.name())
}

// crashes reports whether a pod of this priority class and workload (NAMESPACE/NAME) crashes on a node.
func (c *Cluster) crashes(on *Node, priority, workload string) bool {
	faults := c.currentFaults()
	for _, addon := range c.addons {
		if addon.broken && slices.Contains(addon.workloads, workload) {
			return true
		}
	}
	types := faults.CrashUserPods
	switch priority {
	case nodeCritical:
		types = faults.CrashNodeCritical
	case clusterCritical:
		types = faults.CrashClusterCritical
	}
	return on.isIn(types) || slices.Contains(faults.CrashWorkloads, workload)
}
