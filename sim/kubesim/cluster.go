package kubesim

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// Config configures a [Cluster]. The zero value is valid.
type Config struct {
	// Now is the clock. The default is [time.Now].
	Now func() time.Time
	// RealDuration converts simulated time to the time of Now, for a simulation that runs faster than its clock.
	RealDuration func(time.Duration) time.Duration
	// PodStartup returns how long a pod that was just scheduled takes to become ready. The default is ten seconds.
	// It must not call the cluster.
	PodStartup func() time.Duration
	// PodShutdown is how long an evicted or deleted pod is terminating. With zero it disappears at once.
	PodShutdown time.Duration
	// NoCoreDNS omits the Deployment kube-system/coredns, so that a drain finds only the pods that the test creates.
	NoCoreDNS bool
	// OnEviction is called after a client of the API has evicted or deleted a pod, with the pod as it was before. It may call
	// the cluster.
	OnEviction func(corev1.Pod)
	// OnResponse is called with each object or page before it is sent. It may sleep.
	OnResponse func(runtime.Object)

	// SyncPeriod is the shortest time between two passes of the controllers over all pods, which are slow in a large cluster. The
	// successor of an evicted pod is created at once in any case.
	SyncPeriod time.Duration
	// MaxPods, if set, is how many pods fit on a node besides its static and DaemonSet pods. The scheduler then prefers empty nodes.
	MaxPods int
	// DaemonSets are added to those of the addons, as NAMESPACE/NAME. Only those in kube-system are critical.
	DaemonSets []string
}

// A Cluster holds the objects that a real API server keeps in etcd. Statuses are not stored: they are computed for each
// request from the nodes, the clock and the faults. Its exported methods are safe for concurrent use, and work even while no
// API server is up. Callers must not modify the maps and slices of the objects that they pass or receive.
type Cluster struct {
	config Config
	faults atomic.Pointer[Faults]

	mu           sync.Mutex
	nodes        map[string]*Node        // by name, which is the instance's id
	objects      map[string]*corev1.Node // by name; missing for a Node that was deleted
	controlPlane []string                // the names of the control-plane nodes that there have been, sorted
	serial       int                     // the last number used in a pod's name or UID
	evicted      []corev1.Pod            // not yet passed to Config.OnEviction

	pods podStore
	// syncedAt is when the controllers last passed over all pods.
	syncedAt time.Time

	// unsent has the rest of each list that is being sent in pages, by its continue token.
	unsent    map[string]runtime.Object
	listCount int

	// By NAMESPACE/NAME.
	deployments map[string]*appsv1.Deployment
	budgets     map[string]policyv1.PodDisruptionBudget
	services    map[string]corev1.Service
	// appliedSets are the DaemonSets of [Cluster.ApplyDaemonSet].
	appliedSets map[string]daemonSet

	addons          map[string]*installedAddon // by name
	addonsUpdatedAt time.Time
	channel         []byte // the bootstrap channel that was last applied in full
}

// New returns a cluster without nodes.
func New(config Config) *Cluster {
	if config.Now == nil {
		config.Now = time.Now
	}
	if config.RealDuration == nil {
		config.RealDuration = func(d time.Duration) time.Duration { return d }
	}
	if config.PodStartup == nil {
		config.PodStartup = func() time.Duration { return podStartup }
	}

	c := &Cluster{
		config:      config,
		nodes:       map[string]*Node{},
		objects:     map[string]*corev1.Node{},
		pods:        newPodStore(),
		unsent:      map[string]runtime.Object{},
		deployments: map[string]*appsv1.Deployment{},
		budgets:     map[string]policyv1.PodDisruptionBudget{},
		services:    map[string]corev1.Service{},
		appliedSets: map[string]daemonSet{},
		addons:      map[string]*installedAddon{},
	}
	c.SetFaults(Faults{})
	if !config.NoCoreDNS {
		c.storeDeployment(newCoreDNS())
	}
	return c
}

func (c *Cluster) now() metav1.Time { return metav1.NewTime(c.config.Now()) }

// lock locks the cluster and runs its controllers.
func (c *Cluster) lock() {
	c.mu.Lock()
	if period := c.config.SyncPeriod; period > 0 && c.now().Sub(c.syncedAt) < period {
		return
	}

	c.syncedAt = c.config.Now()
	c.removeTerminatedNodes()
	c.labelReportingNodes()
	c.reconcilePods()
}

// unlock unlocks the cluster, and then reports evictions, so that the hook can call the cluster.
func (c *Cluster) unlock() {
	evicted := c.evicted
	c.evicted = nil
	c.mu.Unlock()

	for _, pod := range evicted {
		c.config.OnEviction(pod)
	}
}

// RunControllers does the work that is due, such as scheduling pods, without waiting for the next request.
func (c *Cluster) RunControllers() {
	c.lock()
	c.unlock()
}

// removeTerminatedNodes does the work of the cloud controller manager, which asks EC2 about the nodes that stopped reporting.
func (c *Cluster) removeTerminatedNodes() {
	for name, n := range c.nodes {
		if !n.isAlive() && n.isTerminated() {
			delete(c.nodes, name)
			delete(c.objects, name)
		}
	}
}

// registeredNodes returns the nodes that have a Node object, sorted by name.
func (c *Cluster) registeredNodes() []*Node {
	list := make([]*Node, 0, len(c.objects))
	for _, name := range slices.Sorted(maps.Keys(c.objects)) {
		list = append(list, c.nodes[name])
	}
	return list
}

// findAPIServer returns the first node by name whose API server is up, or nil.
func (c *Cluster) findAPIServer() *Node {
	c.mu.Lock()
	defer c.mu.Unlock()

	for _, name := range c.controlPlane {
		if n := c.nodes[name]; n != nil && n.isServing() {
			return n
		}
	}
	return nil
}
