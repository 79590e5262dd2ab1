package kubesim

import (
	"slices"
	"strings"
	"sync/atomic"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/quorate/quorate/sim/awssim"
)

// A Machine describes an instance on which nodeup has succeeded.
type Machine struct {
	// Host is the instance. If Host.FindInstance is nil, its Node stays until [Cluster.DeleteNode].
	Host awssim.Guest
	// Config is the group's configuration. A node that has etcd clusters runs the control plane.
	Config NodeConfig
	// Store is the cluster's folder in the state store, as s3://BUCKET/CLUSTER. Workers do not need it.
	Store string
	// KubeletUp and APIServerUp are optional probes, for callers that cannot tell when a component stops. The component is
	// down while its probe returns false. Probes do not move a condition's lastTransitionTime, and must not call the cluster.
	KubeletUp, APIServerUp func() bool
}

func (m *Machine) isControlPlane() bool { return len(m.Config.EtcdClusters) > 0 }

// A Node is the kubelet of one instance and, on the control plane, its API server. Both are up at first.
type Node struct {
	cluster *Cluster
	machine Machine

	// These are atomic, so that an instance can stop whichever locks its caller holds.
	kubeletDown, apiServerDown atomic.Bool
	kubeletChanged             atomic.Pointer[metav1.Time]

	// identifiedAt is when kops-controller last read the instance's tags. The cluster's lock guards it and labeledAt.
	identifiedAt time.Time
	// labeledAt has the time at which each label got its value, if that was after the Node had registered.
	labeledAt map[string]time.Time
	// controller is nil on a worker, and until the addon is installed.
	controller *controllerPod
}

// AddNode starts the software of an instance, without checking its boot files as [Cluster.Join] does. The API does not list the
// node until [Node.Register].
func (c *Cluster) AddNode(machine Machine) *Node {
	c.mu.Lock()
	defer c.mu.Unlock()

	n := &Node{cluster: c, machine: machine, labeledAt: map[string]time.Time{}}
	c.nodes[n.name()] = n
	if machine.isControlPlane() {
		c.controlPlane = append(c.controlPlane, n.name())
		slices.Sort(c.controlPlane)
	}
	return n
}

// Register creates the Node object, as a kubelet does when it starts. After a reboot the object is kept.
func (n *Node) Register() {
	c := n.cluster
	c.mu.Lock()
	defer c.mu.Unlock()

	c.nodes[n.name()] = n
	if c.objects[n.name()] == nil {
		clear(n.labeledAt)
		c.objects[n.name()] = n.newNodeObject()
	}
	c.startControllers()
}

// SetKubelet starts or stops the kubelet. While it is down, the node's Ready condition is Unknown and its pods are not ready.
func (n *Node) SetKubelet(up bool) {
	if wasUp := !n.kubeletDown.Swap(!up); wasUp != up {
		n.kubeletChanged.Store(new(n.cluster.now()))
	}
}

// SetAPIServer starts or stops the API server. It has no effect on a worker.
func (n *Node) SetAPIServer(up bool) { n.apiServerDown.Store(!up) }

// Stop stops the kubelet and the API server. The Node object stays until EC2 reports the instance as terminated.
func (n *Node) Stop() {
	n.SetKubelet(false)
	n.SetAPIServer(false)
}

func (n *Node) name() string { return n.machine.Host.InstanceID }

func (n *Node) version() string {
	return "v" + strings.TrimPrefix(n.machine.Config.KubernetesVersion, "v")
}

func (n *Node) isAlive() bool { return !n.kubeletDown.Load() && passes(n.machine.KubeletUp) }

func (n *Node) isServing() bool {
	return n.machine.isControlPlane() && !n.apiServerDown.Load() && passes(n.machine.APIServerUp)
}

func passes(probe func() bool) bool { return probe == nil || probe() }

func (n *Node) isTerminated() bool {
	if n.machine.Host.FindInstance == nil {
		return false
	}
	instance, found := n.machine.Host.FindInstance(n.name())
	return !found || instance.State == "terminated"
}
