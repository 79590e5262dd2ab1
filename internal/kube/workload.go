package kube

// A Workload is a Deployment or a DaemonSet, with the number of pods that it wants.
type Workload struct {
	Namespace, Kind, Name string
	// Replicas is spec.replicas of a Deployment, and status.desiredNumberScheduled of a DaemonSet.
	Replicas int
	// IsDNS is set if its pods have the label k8s-app=kube-dns, which the cluster's DNS Service selects.
	IsDNS bool
}

// The values of [Workload.Kind].
const (
	KindDeployment = "Deployment"
	KindDaemonSet  = "DaemonSet"
)

// ID returns the value that its pods have in [Pod.Workload].
func (w Workload) ID() string { return WorkloadID(w.Namespace, w.Kind, w.Name) }

// WorkloadID returns NAMESPACE/KIND/NAME, as in [Pod.Workload].
func WorkloadID(namespace, kind, name string) string { return namespace + "/" + kind + "/" + name }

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
