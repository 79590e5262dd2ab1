package kube

import (
	"net/netip"
	"strings"
	"time"
)

// A Pod is the part of a Kubernetes pod that health checks need.
type Pod struct {
	// Name is NAMESPACE/NAME. Node is empty until the pod is scheduled.
	Name, Node string
	Created    time.Time
	// Address is zero until the pod has one, and once it has ended.
	Address netip.Addr

	// Workload is NAMESPACE/KIND/NAME of what users manage, such as kube-system/Deployment/coredns. For a static pod it is
	// the same on every node: kube-system/Pod/kube-scheduler.
	Workload string
	// Revision identifies the pod template of a Deployment, a StatefulSet or a DaemonSet. It is empty for other kinds.
	Revision string
	// RestartedAt is the time of the workload's last kubectl rollout restart, which gives it a new Revision.
	RestartedAt time.Time
	// Movable is set if a controller replaces the pod on another node after an eviction. It is not set for pods of DaemonSets,
	// for static and unmanaged pods, and for pods that run to completion.
	Movable bool
	// Terminating is set from the pod's deletion until its grace period is over.
	Terminating bool
	// PerNode is set for static pods and pods of DaemonSets.
	PerNode bool
	// Component is the label k8s-app of a pod in kube-system.
	Component string
	// RunsQuorate is set for the pods of Quorate's chart, which have the label app.kubernetes.io/name=quorate.
	RunsQuorate bool
	// Critical is set for the priority classes system-cluster-critical and system-node-critical.
	Critical bool

	// Ready is false for a pod that is terminating, or may be between two crashes.
	Ready bool
	// Problem says why the pod does not work, as in "is not ready: dns (CrashLoopBackOff)", and State is the same in one
	// word. Both are empty if it works, has completed or is terminating.
	Problem, State string
	// Starting is set for a pod that has a node and no error, and has not been ready for less than [StartupTime].
	Starting bool
	// Restarting is set if a container has restarted several times and did so recently, even if it runs now.
	Restarting bool

	// Labels and HostPorts are set only for a pod that is movable. Callers must not modify them.
	Labels    map[string]string
	HostPorts []int

	// Placement is set only for a pod that is movable, or runs on each node.
	Placement Placement
}

// Namespace returns the pod's namespace.
func (p Pod) Namespace() string { return NamespaceOf(p.Name) }

// NamespaceOf returns the namespace in the name of a pod or the ID of a workload.
func NamespaceOf(name string) string {
	namespace, _, _ := strings.Cut(name, "/")
	return namespace
}

// IsCrashing reports whether the pod keeps crashing, as opposed to not having started yet.
func (p Pod) IsCrashing() bool { return p.Restarting || p.State == "CrashLoopBackOff" }

// ControlPlaneComponents are the Kubernetes components that run as static pods on every control-plane node.
var ControlPlaneComponents = []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler"}

// StartupTime is how long a pod without an error is taken to be starting. It is about as long as an instance boots, so the pods of one
// batch of nodes run, or count as failing, by the time the next batch is due.
const StartupTime = 2 * time.Minute

// A Workload is a Deployment or a DaemonSet, with the number of pods that it wants.
type Workload struct {
	Namespace, Kind, Name string
	// Replicas is spec.replicas of a Deployment, and status.desiredNumberScheduled of a DaemonSet.
	Replicas int
	// IsDNS is set if its pods have the label k8s-app=kube-dns, which the cluster's DNS Service selects.
	IsDNS bool
}

// The kinds of controller. A [Workload] is of the first two.
const (
	KindDeployment  = "Deployment"
	KindDaemonSet   = "DaemonSet"
	KindStatefulSet = "StatefulSet"
	KindReplicaSet  = "ReplicaSet"
)

// ID returns the value that its pods have in [Pod.Workload].
func (w Workload) ID() string { return WorkloadID(w.Namespace, w.Kind, w.Name) }

// WorkloadID returns NAMESPACE/KIND/NAME, as in [Pod.Workload].
func WorkloadID(namespace, kind, name string) string { return namespace + "/" + kind + "/" + name }

// IsKind reports whether the workload with this ID is of a kind.
func IsKind(id, kind string) bool { return strings.Contains(id, "/"+kind+"/") }

// HasReplicas reports whether a workload is of a kind that Quorate lists, with the number of replicas.
func HasReplicas(id string) bool { return IsKind(id, KindDeployment) || IsKind(id, KindStatefulSet) }

// A Service has the parts of a Kubernetes Service that tie a load balancer to pods.
type Service struct {
	Namespace string
	Selector  map[string]string
	NodePorts []int
}

// Selects reports whether a movable pod belongs to the Service. One without a selector has no pods.
func (s Service) Selects(pod Pod) bool {
	for key, value := range s.Selector {
		if label, has := pod.Labels[key]; !has || label != value {
			return false
		}
	}
	return len(s.Selector) > 0 && pod.Namespace() == s.Namespace
}
