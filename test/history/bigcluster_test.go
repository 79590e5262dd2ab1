package history

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/kubeclient"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/kubesim"
	"github.com/quorate/quorate/sync/fleet/schedule"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/test/framework/rig"
	"github.com/quorate/quorate/test/framework/testprocess"
)

// The times of a production cluster. They are assumptions, and the same for Quorate and for kops.
const (
	workerBootTime  = 2 * time.Minute
	podStartupTime  = 30 * time.Second
	podShutdownTime = 10 * time.Second

	awsReadTime  = 100 * time.Millisecond
	awsWriteTime = 300 * time.Millisecond
	apiLatency   = 5 * time.Millisecond
	// usualBandwidth is how fast the API server sends, in kB a second.
	usualBandwidth = 50_000
)

// standardVCPUs is the code of the quota that the workers count against.
const standardVCPUs = "L-1216C47A"

// objectSizes has the usual size of each kind in kB, before compression. Other kinds have one. The simulator's objects are smaller.
var objectSizes = map[string]int{"Pod": 7, "Node": 10, "Deployment": 6, "DaemonSet": 6, "ReplicaSet": 6}

// A shape describes a [bigCluster].
type shape struct {
	// workers are shared equally by the groups, unless sizes is set. The default is nodes alone.
	workers int
	groups  []string
	sizes   map[string]int
	// surge is zero for the default of each tool.
	surge int
	// balancer is "ingress" for an attached target group, "service" for the load balancer of a Service, or empty.
	balancer string
	// replaces is "upgrade" for all nodes, "control-plane" for those alone, or empty for the workers.
	replaces string
}

// companySizes are the groups of a company: general workers, web servers with another limit of pods, and databases behind a taint, each
// in three zones; Spot workers across the zones; and two groups that are empty.
var companySizes = map[string]int{
	"nodes": 8, "nodes-b": 7, "nodes-c": 9, "web-a": 4, "web-b": 4, "web-c": 3, "data-a": 1, "data-b": 1, "data-c": 1, "spot": 6, "batch": 0, "gpu": 0,
}

// withSizes returns the shape with groups of these sizes.
func (s shape) withSizes(sizes map[string]int) shape {
	s.workers, s.groups, s.sizes = 0, slices.Sorted(maps.Keys(sizes)), sizes
	for _, size := range sizes {
		s.workers += size
	}
	return s
}

func (s shape) sizeOf(group string) int {
	if s.sizes != nil {
		return s.sizes[group]
	}
	return s.workers / len(s.groups)
}

func (s shape) newGroupSpec(name string) groupSpec {
	g := newGroupSpec(min(1, s.sizeOf(name)), 2000)
	g.OneZone = name != "spot"
	if strings.HasPrefix(name, "web-") {
		g.Node.MaxPods = 60
	}
	if isDedicated(name) {
		g.Labels.Team = "data"
	}
	return g
}

// A bigCluster has 30 pods on each worker, and a service that runs at its default intervals. The rules of histories are too slow for
// it, so it only counts what its applications lose.
type bigCluster struct {
	*cluster
	shape        shape
	applications []*appsv1.Deployment
	// old has the nodes that it began with, and that its shape replaces.
	old []*instance
	// onTick is called with the world's lock. It may be nil.
	onTick func()

	// bandwidth is in kB a second, and sent in kB.
	bandwidth, sent atomic.Int64
	// nodeLists counts the lists of all nodes.
	nodeLists atomic.Int64
	// estimate is how long the first plan expected the rollout to take.
	estimate time.Duration

	// replacedAt is when the last old node was gone, and all pods and the control plane were ready again.
	replacedAt time.Time

	// mostDrains is the largest number of nodes that were cordoned at once, and mostWorkers that of the workers that ran.
	mostDrains, mostWorkers int
	// drained has the names of the nodes that have been cordoned.
	drained map[string]bool
	// fewestReady has the lowest number of ready pods that each application has had, by its name.
	fewestReady map[string]int
}

// withBigCluster runs a test in simulated time. The service is not started.
func withBigCluster(t *testing.T, size shape, test func(*testing.T, *bigCluster)) {
	t.Helper()
	if !testprocess.Integration {
		t.Skip("make test-all rolls the big clusters")
	}
	if size.groups == nil {
		size.groups = []string{"nodes"}
	}

	s := newSpec()
	delete(s.Groups, "nodes")
	for _, name := range size.groups {
		s.Groups[name] = size.newGroupSpec(name)
	}
	kops, region := builtRegions.getSpec(t, []string{prodName}, s)
	s.Surge, s.SlowStart = max(1, size.surge), size.surge == 0

	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(playTime))
		w := newWorld(t, kops, []string{prodName})
		defer w.service.stop()

		b := &bigCluster{
			cluster:     w.clusters[0],
			shape:       size,
			drained:     map[string]bool{},
			fewestReady: map[string]int{},
		}
		b.pushFirst(s)
		b.must(b.region.Restore(region))
		b.launchWorkers()
		b.deployApplications()
		test(t, b)
	})
}

func (b *bigCluster) launchWorkers() {
	b.bootTime = workerBootTime
	b.bandwidth.Store(usualBandwidth)
	b.kube.Cluster = kubesim.New(kubesim.Config{
		PodStartup:  func() time.Duration { return podStartupTime },
		PodShutdown: podShutdownTime,
		OnResponse:  b.send,
		SyncPeriod:  2 * time.Second,
		MaxPods:     40,
		DaemonSets:  []string{"kube-system/cni", "kube-system/dns-cache", "monitoring/logs", "monitoring/exporter"},
	})

	b.region.SetQuotas(map[string]float64{standardVCPUs: 1e6})
	b.observe(byWorld)
	if *alwaysBalancers || b.shape.balancer == "ingress" {
		b.addIngressBalancer()
	}
	if *alwaysBalancers || b.shape.balancer == "service" {
		b.addServiceBalancer()
	}

	// The plan's estimate learns from the nodes that run, and those of the saved region have booted faster.
	for _, i := range slices.Clone(b.instances) {
		if !i.isControlPlane() {
			b.terminate(i)
			continue
		}

		readyAfter, err := time.ParseDuration(i.Tags[topology.TagReadyAfter])
		b.must(err)
		b.mustCall(b.aws.EC2.CreateTags(b.t.Context(), &ec2.CreateTagsInput{
			Resources: []string{i.ID},
			Tags:      []ec2types.Tag{{Key: new(topology.TagReadyAfter), Value: new((readyAfter + workerBootTime - shortBoot).String())}},
		}))
	}

	for _, name := range b.shape.groups {
		b.mustCall(b.aws.AutoScaling.SetDesiredCapacity(b.t.Context(), &autoscaling.SetDesiredCapacityInput{
			AutoScalingGroupName: &b.group(name).Name,
			DesiredCapacity:      new(int32(b.shape.sizeOf(name))),
		}))
	}
	b.stepFor(6 * time.Minute)

	for _, i := range b.instances {
		if !i.isControlPlane() && i.isReady() {
			b.old = append(b.old, i)
		}
	}
	if len(b.old) != b.shape.workers {
		b.t.Fatalf("%d of %d workers have joined", len(b.old), b.shape.workers)
	}

	switch b.shape.replaces {
	case "upgrade":
		b.old = slices.DeleteFunc(slices.Clone(b.instances), func(i *instance) bool { return !i.stays() })
	case "control-plane":
		b.old = slices.DeleteFunc(slices.Clone(b.instances), func(i *instance) bool { return !i.isControlPlane() })
	}
}

// deployApplications adds 25 pods for each worker. Every fourth application has a budget of a quarter of its pods.
func (b *bigCluster) deployApplications() {
	workers := b.shape.workers
	classes := []struct{ podsPerWorker, replicas int }{
		{podsPerWorker: 2, replicas: workers},
		{podsPerWorker: 15, replicas: 30},
		{podsPerWorker: 8, replicas: 4},
	}

	for _, class := range classes {
		for range class.podsPerWorker * workers / class.replicas {
			n := len(b.applications)
			application := kubesim.NewDeployment(fmt.Sprint("team-", n%40), fmt.Sprint("app-", n), class.replicas)
			b.applications = append(b.applications, application)
			b.fewestReady[application.Name] = class.replicas

			b.kube.ApplyDeployment(application)
			if hasBudget(n) {
				b.kube.ApplyBudget(kubesim.NewBudget(application.Namespace, application.Name, max(1, class.replicas/4)))
			}
		}
	}

	if slices.ContainsFunc(b.shape.groups, isDedicated) {
		database := kubesim.NewDeployment("data", "database", len(zones))
		database.Spec.Template.Spec.NodeSelector = map[string]string{teamKey: "data"}
		database.Spec.Template.Spec.Tolerations = []corev1.Toleration{{Key: "dedicated", Operator: corev1.TolerationOpExists}}
		b.applications = append(b.applications, database)
		b.fewestReady[database.Name] = len(zones)
		b.kube.ApplyDeployment(database)
	}
	b.stepFor(time.Minute)
}

func hasBudget(application int) bool { return application%4 == 0 }

// send counts a response of the API server, and takes as long as that would.
func (b *bigCluster) send(response runtime.Object) {
	kind, isList := strings.CutSuffix(response.GetObjectKind().GroupVersionKind().Kind, "List")
	size := cmp.Or(objectSizes[kind], 1)
	if isList {
		size *= meta.LenList(response)
	}
	if nodes, ok := response.(*corev1.NodeList); ok && nodes.Continue == "" {
		b.nodeLists.Add(1)
	}

	b.sent.Add(int64(size))
	time.Sleep(apiLatency + time.Duration(size)*time.Second/time.Duration(b.bandwidth.Load()))
}

// callAWS serves a request with AWS's latency.
func (b *bigCluster) callAWS(request *http.Request) (*http.Response, error) {
	c, err := parseCall(request)
	if err != nil {
		return nil, err
	}

	if c.isWrite() {
		time.Sleep(awsWriteTime)
	} else if c.action != "" {
		time.Sleep(awsReadTime)
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	return rig.Serve(b.region, request).Result(), nil
}

// api returns the cluster's API. It is always up, so that a request does not need the world's lock.
func (b *bigCluster) api() http.Handler {
	b.kube.isAlwaysUp = true
	for _, i := range b.instances {
		if i.isControlPlane() {
			b.kube.addNode(i)
		}
	}
	return b.kube.Handler()
}

// startQuorate starts the service, and lets it find the cluster at rest.
func (b *bigCluster) startQuorate() {
	client := kubeclient.New(kubesim.NewClientset(b.api()), nil)

	p := &process{world: b.world}
	cfg := b.service.configure(p)
	cfg.Schedule = schedule.Config{Rand: cfg.Schedule.Rand}
	cfg.HealthInterval = 0
	cfg.Access.RateLimit = 0.5
	cfg.Access.Environment.HTTP = &http.Client{Transport: rig.Transport(b.callAWS)}
	cfg.Access.Environment.Kubernetes = func(string) *kubeclient.Cluster { return &client }
	cfg.Listeners.OnResult = func(reason schedule.Reason, c desired.Cluster, result reconcile.Result) {
		p.recordResult(reason, c, result)
		b.act(func() { b.estimate = cmp.Or(b.estimate, time.Duration(result.Planned.Rollout.Seconds)*time.Second) })
	}

	// The service's timers must not fire together with the world's.
	p.run(cfg)
	b.service.replicas = []*process{p}
	time.Sleep(137 * time.Microsecond)

	b.runUntil(5*time.Minute, func() bool { return b.status.Sync == status.Synced })
	b.act(b.resetCounts)
}

func (b *bigCluster) resetCounts() {
	b.began = time.Now()
	b.trace = nil
	b.sent.Store(0)
	b.nodeLists.Store(0)
	clear(b.checker.reached)
}

// commitType gives all workers another instance type.
func (b *bigCluster) commitType(instanceType string) {
	b.commitEdit(func(s *spec) { s.edit("workers", func(g *groupSpec) { g.Node.Type = instanceType }) })
}

func (b *bigCluster) commitEdit(edit func(*spec)) {
	b.act(func() {
		b.operator.commit(edit)
		b.repository.push()
	})
}

// countReplaced counts the old workers that are gone.
func (b *bigCluster) countReplaced() (count int) {
	for _, i := range b.old {
		if !i.stays() {
			count++
		}
	}
	return count
}

func (b *bigCluster) isRolled() bool {
	return b.countReplaced() == len(b.old) && b.status.Sync == status.Synced
}

// runUntil moves the world until isDone, which is called with its lock. It fails the test after the limit.
func (b *bigCluster) runUntil(limit time.Duration, isDone func() bool) {
	b.t.Helper()
	deadline := time.Now().Add(limit)

	for done := false; !done; {
		if time.Now().After(deadline) {
			b.must(fmt.Errorf("not done after %s, with %d workers replaced: %s", limit, b.countReplaced(), b.status.SyncReason()))
		}

		b.step()
		b.act(func() {
			if b.onTick != nil {
				b.onTick()
			}
			if len(b.balancers) > 0 {
				b.kube.observeCordons() // the controller of Services goes by them
			}
			if b.service.leader != nil {
				b.service.readStatus()
			}
			b.sample()
			done = isDone()
		})
	}
}

// sample updates the extremes. A successor starts for longer than a tick, so no loss is missed.
func (b *bigCluster) sample() {
	drains := 0
	for _, node := range b.kube.Nodes() {
		if node.Spec.Unschedulable && b.instance(node.Name).stays() {
			drains++
			if !b.drained[node.Name] {
				b.logf("%s is cordoned", b.instance(node.Name).name)
			}
			b.drained[node.Name] = true
		}
	}
	b.mostDrains = max(b.mostDrains, drains)

	workers, servers := 0, 0
	for _, i := range b.instances {
		switch {
		case i.stays() && !i.isControlPlane():
			workers++
		case i.stays() && i.isReady():
			servers++
		}
	}
	b.mostWorkers = max(b.mostWorkers, workers)

	isWhole := servers == len(zones)
	for _, application := range b.applications {
		ready := b.kube.CountReady(application.Namespace, application.Name)
		b.fewestReady[application.Name] = min(b.fewestReady[application.Name], ready)
		isWhole = isWhole && ready >= int(*application.Spec.Replicas)
	}
	if isWhole && b.replacedAt.IsZero() && b.countReplaced() == len(b.old) {
		b.replacedAt = time.Now()
	}
}

// countOutages counts the applications that have been without a ready pod.
func (b *bigCluster) countOutages() (count int) {
	for _, ready := range b.fewestReady {
		if ready == 0 {
			count++
		}
	}
	return count
}
