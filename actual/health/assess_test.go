package health

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

var workers = topology.AutoScalingGroup{Name: "nodes", Role: topology.Worker, Min: 2}

// healthyCluster returns a cluster with the control-plane nodes a, b and c, and the workers w1 and w2. Each worker runs a CoreDNS
// pod.
func healthyCluster() evidence {
	o := evidence{Cluster: Cluster{At: noon, Nodes: map[string]kube.Node{}}, Groups: []topology.AutoScalingGroup{workers}}
	launched := noon.Add(-time.Hour)
	for _, id := range []string{"a", "b", "c"} {
		group := topology.AutoScalingGroup{Name: "control-plane-" + id, Role: topology.ControlPlane, Min: 1}
		o.Groups = append(o.Groups, group)
		o.ControlPlane = append(o.ControlPlane, nodeEvidence{Group: group.Ref(), Zone: id, Instance: id, Launched: launched})
		o.Instances = append(o.Instances, topology.Instance{ID: id, Group: group.Ref(), Role: topology.ControlPlane, State: "running", Launched: launched})
		o.Nodes[id] = kube.Node{Name: id, Ready: true}
		for _, component := range kube.ControlPlaneComponents {
			o.Pods = append(o.Pods, kube.Pod{Node: id, Component: component, Ready: true})
		}
	}
	for _, id := range []string{"w1", "w2"} {
		o.Instances = append(o.Instances, topology.Instance{ID: id, Group: workers.Ref(), Role: topology.Worker, State: "running", Launched: launched})
		o.Nodes[id] = kube.Node{Name: id, Ready: true}
		o.Pods = append(o.Pods, kube.Pod{Name: "kube-system/coredns-" + id, Node: id, Workload: "kube-system/Deployment/coredns", Critical: true, Ready: true, Created: launched})
	}
	o.Workloads = []kube.Workload{{Namespace: "kube-system", Kind: kube.KindDeployment, Name: "coredns", Replicas: 2, IsDNS: true}}
	o.Etcd = []etcdEvidence{{Quorum: Quorum{Name: "main", Voters: 3, Healthy: 3, Majority: 2}, HasLeader: true}}
	return o
}

// A change alters an observation.
type change func(*evidence)

func terminate(nodes ...int) change {
	return func(o *evidence) {
		for _, i := range nodes {
			o.ControlPlane[i] = nodeEvidence{Group: o.ControlPlane[i].Group, Zone: o.ControlPlane[i].Zone, Faults: []condition.Condition{condition.Of(condition.InstancesMiscounted)}}
			o.Instances[i].State = "shutting-down"
		}
		etcd := &o.Etcd[0]
		etcd.Down, etcd.Healthy, etcd.HasLeader = len(nodes), 3-len(nodes), len(nodes) < 2
	}
}

// rolling has taken a node from every group.
func rolling(o *evidence) { rollingOnly(0, 1, 2, 3)(o) }

func rollingOnly(groups ...int) change {
	return func(o *evidence) {
		o.Intent = Intent{Changing: true}
		for _, i := range groups {
			o.Intent.Groups = append(o.Intent.Groups, o.Groups[i].Ref())
		}
	}
}

func unreachable(o *evidence) {
	o.KubernetesError = `list nodes: Get "https://api/api/v1/nodes": socks connect tcp 127.0.0.1:1->api:443: unknown error host unreachable`
	o.Etcd[0].Healthy, o.Etcd[0].HasLeader, o.Etcd[0].Unreachable = 0, false, "no route to host"
}

func notReady(ids ...string) change {
	return func(o *evidence) {
		for _, id := range ids {
			o.Nodes[id] = kube.Node{Name: id, Reason: "its kubelet stopped reporting"}
		}
	}
}

func justLaunched(indexes ...int) change {
	return func(o *evidence) {
		for _, i := range indexes {
			if o.Instances[i].Launched = noon.Add(-time.Minute); i < 3 {
				o.ControlPlane[i].Launched = o.Instances[i].Launched
			}
		}
	}
}

func failPods(state string, created time.Time, count int) change {
	return func(o *evidence) {
		for i := len(o.Pods) - count; i < len(o.Pods); i++ {
			pod := &o.Pods[i]
			pod.Ready, pod.Problem, pod.State, pod.Created = false, "is not ready", state, created
		}
	}
}

func deletePods(count int) change {
	return func(o *evidence) { o.Pods = o.Pods[:len(o.Pods)-count] }
}

// allowHalfAnHour sets quorate.dev/ready-within for every group.
func allowHalfAnHour(o *evidence) {
	o.Rolling = map[topology.Ref]topology.RollingUpdate{}
	for _, m := range o.Instances {
		o.Rolling[m.Group] = topology.RollingUpdate{ReadyWithin: 30 * time.Minute}
	}
}

// crashPlugin adds a crashing pod of a DaemonSet to each node.
func crashPlugin(nodes ...string) change {
	return func(o *evidence) {
		for _, node := range nodes {
			o.Pods = append(o.Pods, kube.Pod{
				Name:     "kube-system/cilium-" + node,
				Node:     node,
				Workload: "kube-system/DaemonSet/cilium",
				PerNode:  true,
				Critical: true,
				Problem:  "is not ready",
				State:    "CrashLoopBackOff",
			})
		}
	}
}

// sized sets the minimum and the desired capacity of the workers' group.
func sized(minimum, desired int) change {
	return func(o *evidence) {
		o.Groups[0].Min = minimum
		o.Desired = map[topology.Ref]int{workers.Ref(): desired}
	}
}

// surging sets how much of that capacity a rollout has added.
func surging(count int) change {
	return func(o *evidence) { o.Surges = map[topology.Ref]int{workers.Ref(): count} }
}

// applied sets the minimum size that was last applied to a group.
func applied(group string, minimum int) change {
	return func(o *evidence) {
		o.MinSizes = map[topology.Ref]int{topology.AutoScalingGroup{Name: group}.Ref(): minimum}
	}
}

func onlyLeaderlessMemberAnswers(o *evidence) {
	o.Etcd[0] = etcdEvidence{Quorum: Quorum{Name: "main", Voters: 3, Majority: 2}, Leaderless: true, Silent: 2, Unreachable: "timeout"}
}

func keepWorkers(count int) change {
	return func(o *evidence) { o.Instances = o.Instances[:3+count] }
}

func deleting(o *evidence) { o.Nodes["w1"] = kube.Node{Deleting: true} }

func noDNS(o *evidence) { o.Workloads = nil }

func singleReplica(o *evidence) {
	o.Workloads[0].Replicas = 1
	o.Workloads[0].IsDNS = false
}

func after(d time.Duration) change { return func(o *evidence) { o.At = o.At.Add(d) } }

func describe(r Report) string {
	parts := []string{string(r.State)}
	if r.Expected {
		parts = append(parts, "expected")
	}
	for _, c := range r.Findings {
		parts = append(parts, string(c.MessageID))
	}
	parts = slices.Compact(parts)

	pending := 0
	for _, c := range r.Pending {
		pending += len(slices.Compact(slices.Clone(c.ListCases()))) // the vacancies of one group are equal
	}
	if pending > 0 {
		parts = append(parts, fmt.Sprint(pending, " pending"))
	}
	return strings.Join(parts, " ")
}

func TestAssess(t *testing.T) {
	type step []change
	noAccess := func(o *evidence) { o.NoKubernetesAccess = true }
	replaceWorkers := func(o *evidence) {
		justLaunched(3, 4)(o)
		o.Instances[3].ID = "w3"
		o.Instances[4].ID = "w4"
		delete(o.Nodes, "w1")
		delete(o.Nodes, "w2")
	}
	survivorFails := func(o *evidence) {
		o.ControlPlane[2].HasVolumes = true
		o.ControlPlane[2].Faults = o.ControlPlane[0].Faults
		o.ControlPlane[0].IsNew, o.ControlPlane[1].IsNew = true, true // so that only the surviving node could be reported
	}
	noMajority := func(o *evidence) {
		o.Etcd[0] = etcdEvidence{Quorum: Quorum{Name: "main", Voters: 3, Majority: 2}, Down: 1, Unreachable: "timeout"}
	}
	noInstances := func(o *evidence) { o.Instances = nil }
	noControlPlane := func(o *evidence) { o.ControlPlane, o.Groups = nil, nil }
	leaving := func(o *evidence) { o.ControlPlane[0].Leaving = noon }
	deadlineIn := func(d time.Duration) change { return func(o *evidence) { o.Intent.Deadline = o.At.Add(d) } }
	booting := func(o *evidence) {
		notReady("w1")(o)
		o.Instances[3].Launched = o.At
	}
	joined := func(o *evidence) { o.Instances[4].Launched = o.At }
	allYoung := justLaunched(0, 1, 2, 3, 4)
	for name, c := range map[string]struct {
		steps []step // each step is one observation
		want  string
	}{
		"the successors of all workers boot":          {[]step{{notReady("w1", "w2")}, {replaceWorkers}}, "Down NoWorkerReady SystemPodFailing 2 pending"},
		"a node that only the manifests have":         {[]step{{terminate(0), func(o *evidence) { o.ControlPlane[0].IsNew = true }}}, "Healthy"},
		"the control plane was deleted":               {[]step{{noControlPlane}}, "Down ControlPlaneMissing"},
		"a fault passes without credentials":          {[]step{{noAccess}, {noAccess, terminate(0)}, {noAccess}}, "Unknown expected HealthNoAccess"},
		"the last node is not blamed for lost quorum": {[]step{{terminate(0, 1), survivorFails}}, "Down QuorumLost"},
		"the API answers from its cache":              {[]step{{terminate(0), noMajority}}, "Unknown ClusterUnreachable ControlPlaneNodeDown"},
		"nothing is wrong":                            {[]step{{}}, "Healthy"},
		"one member is down":                          {[]step{{terminate(0)}}, "Degraded ControlPlaneNodeDown"},
		"two members are down":                        {[]step{{terminate(0, 1)}}, "Down QuorumLost ControlPlaneNodeDown"},
		"no member has a leader":                      {[]step{{func(o *evidence) { o.Etcd[0].Leaderless = true }}}, "Down QuorumLost"},
		"members are being added":                     {[]step{{func(o *evidence) { o.Etcd[0].Down, o.Etcd[0].Healthy = 2, 1 }}}, "Healthy"},
		"etcd is full":                                {[]step{{func(o *evidence) { o.Etcd[0].NoSpace = true }}}, "Down EtcdRejectsWrites"},

		"a planned replacement":                  {[]step{{rolling, terminate(0)}}, "Healthy 1 pending"},
		"it stays planned when the plan is done": {[]step{{rolling, terminate(0)}, {terminate(0), after(time.Minute)}}, "Healthy 1 pending"},
		"it takes too long":                      {[]step{{rolling, terminate(0)}, {rolling, terminate(0), after(31 * time.Minute)}}, "Degraded ControlPlaneNodeDown"},
		"its instance never becomes ready":       {[]step{{rolling, justLaunched(0), notReady("a"), after(15 * time.Minute)}}, "Degraded ControlPlaneNodeDown"},
		"another zone fails in a rollout":        {[]step{{rollingOnly(2), terminate(0)}}, "Degraded ControlPlaneNodeDown"},
		"another group is short in a rollout":    {[]step{{}, {rollingOnly(2), keepWorkers(1)}}, "Degraded WorkersMissing"},
		"a young instance after the deadline":    {[]step{{rolling, justLaunched(0), notReady("a"), deadlineIn(-time.Minute)}}, "Degraded ControlPlaneNodeDown"},
		"a slow drain makes progress":            {[]step{{rolling, leaving, after(time.Hour), deadlineIn(time.Minute)}}, "Healthy 1 pending"},
		"a node stays out of service":            {[]step{{rolling, leaving, after(time.Hour), deadlineIn(-time.Minute)}}, "Degraded ControlPlaneNodeDown"},
		"a worker is recycled again and again":   {[]step{{booting}, {after(20 * time.Minute), booting}}, "Degraded WorkerDown 1 pending"},
		"a group keeps growing":                  {[]step{{booting}, {after(20 * time.Minute), booting, joined}}, "Healthy 1 pending"},
		"a rollout begins after a failure":       {[]step{{terminate(0)}, {rolling, terminate(0)}}, "Degraded ControlPlaneNodeDown"},
		"a second member fails in a rollout":     {[]step{{allYoung}, {allYoung, rolling, terminate(0, 1)}}, "Down QuorumLost 2 pending"},

		"a group that was applied has been deleted": {
			steps: []step{{applied("batch", 0)}},
			want:  "Degraded GroupDeleted",
		},
		"the only group of workers has been deleted": {
			steps: []step{{applied("nodes", 2), keepWorkers(0), noDNS, deletePods(2), func(o *evidence) { o.Groups = o.Groups[1:] }}},
			want:  "Down NoWorkerReady GroupDeleted",
		},
		"a group has been scaled below its manifest": {
			steps: []step{{applied("nodes", 3)}},
			want:  "Degraded GroupScaledDown",
		},
		"a group with a lowered minimum still has its instances": {
			steps: []step{{applied("nodes", 2), sized(0, 2)}},
			want:  "Healthy",
		},
		"Quorate reaches only a member that is cut off": {
			steps: []step{{onlyLeaderlessMemberAnswers}},
			want:  "Unknown ClusterUnreachable",
		},
		"the other members do not answer, and neither does the API": {
			steps: []step{{onlyLeaderlessMemberAnswers, func(o *evidence) { o.IsAPIDown, o.KubernetesError = true, "timeout" }}},
			want:  "Down QuorumInDoubt",
		},

		"a static pool that Quorate has closed is not short": {
			steps: []step{{emptyPool(2), func(o *evidence) { o.Pools[0].Closed = true }}},
			want:  "Healthy",
		},

		"a replacement that never worked is replaced": {
			steps: []step{
				{rolling, terminate(0)},
				{rolling, leaving, after(15 * time.Minute)},
				{rolling, terminate(0), after(21 * time.Minute)},
			},
			want: "Degraded ControlPlaneNodeDown",
		},

		"a member does not answer":            {[]step{{unresponsive(0)}}, "Degraded ControlPlaneNodeDown"},
		"the cluster is unreachable":          {[]step{{unreachable}}, "Unknown ClusterUnreachable"},
		"it is, and one member is known down": {[]step{{terminate(0), unreachable}}, "Unknown ClusterUnreachable ControlPlaneNodeDown"},
		"there never were credentials":        {[]step{{noAccess}, {noAccess}}, "Unknown expected HealthNoAccess"},
		"the credentials were withdrawn":      {[]step{{}, {noAccess}}, "Unknown HealthNoAccess"},

		"one worker is not ready":         {[]step{{notReady("w1")}}, "Degraded WorkerDown"},
		"no worker is ready":              {[]step{{notReady("w1", "w2")}}, "Down NoWorkerReady WorkerDown SystemPodFailing"},
		"a worker boots":                  {[]step{{allYoung, notReady("w1")}}, "Healthy 1 pending"},
		"young workers were ready before": {[]step{{allYoung}, {allYoung, notReady("w1", "w2")}}, "Down NoWorkerReady WorkerDown SystemPodFailing"},
		"an autoscaler removes a worker":  {[]step{{deleting}}, "Healthy 1 pending"},
		"a group is below its minimum":    {[]step{{func(o *evidence) { o.Instances = o.Instances[:4] }}}, "Degraded WorkersMissing"},

		"all workers vanish in a rollout":        {[]step{{}, {rolling, replaceWorkers}}, "Down NoWorkerReady SystemPodFailing 2 pending"},
		"so do those of a group without minimum": {[]step{{sized(0, 2)}, {sized(0, 2), noDNS, replaceWorkers}}, "Down NoWorkerReady 2 pending"},
		"an autoscaler scales up from zero":      {[]step{{}, {sized(0, 0), noDNS, keepWorkers(0)}, {sized(0, 2), noDNS, replaceWorkers}}, "Healthy 2 pending"},
		"an autoscaler asks for a worker":        {[]step{{sized(2, 3)}}, "Healthy 1 pending"},
		"a static pool is short":                 {[]step{{emptyPool(2)}}, "Degraded WorkerDown"},
		"a static pool has just lost a node":     {[]step{{}, {emptyPool(2)}}, "Healthy 1 pending"},
		"a static pool stays short":              {[]step{{}, {emptyPool(2)}, {emptyPool(2), after(16 * time.Minute)}}, "Degraded WorkerDown"},
		"another pool is empty":                  {[]step{{emptyPool(0)}}, "Healthy"},
		"that worker is never launched":          {[]step{{sized(2, 3)}, {sized(2, 3), after(15 * time.Minute)}}, "Degraded WorkersMissing"},
		"some successors are never launched":     {[]step{{sized(2, 4), surging(2)}, {sized(2, 4), surging(2), after(time.Hour)}}, "Healthy"},
		"nor is a worker that the group needs":   {[]step{{sized(2, 5), surging(2)}, {sized(2, 5), surging(2), after(time.Hour)}}, "Degraded WorkersMissing"},
		"a rollout begins in a short group":      {[]step{{keepWorkers(1)}, {keepWorkers(1), rolling}}, "Degraded WorkersMissing"},
		"the removal of a worker never ends":     {[]step{{deleting}, {deleting, after(15 * time.Minute)}}, "Degraded WorkerDown"},

		"a pod crashes while its node starts":    {[]step{{justLaunched(3), crashPlugin("w1")}}, "Healthy 1 pending"},
		"that node was ready before it had pods": {[]step{{justLaunched(3)}, {justLaunched(3), crashPlugin("w1")}}, "Healthy 1 pending"},
		"that node had started":                  {[]step{{justLaunched(3)}, {justLaunched(3)}, {justLaunched(3), crashPlugin("w1")}}, "Degraded SystemPodFailing"},
		"that pod never stops crashing":          {[]step{{justLaunched(3), crashPlugin("w1"), after(15 * time.Minute)}}, "Degraded SystemPodFailing"},
		"it crashes on all workers":              {[]step{{allYoung, crashPlugin("w1", "w2")}}, "Degraded SystemPodFailing"},

		"a pod is about to be created":            {[]step{{deletePods(1)}}, "Healthy 1 pending"},
		"a pod is never created":                  {[]step{{deletePods(1)}, {deletePods(1), after(15 * time.Minute)}}, "Degraded SystemPodFailing"},
		"a crashing pod is deleted":               {[]step{{failPods("CrashLoopBackOff", noon, 1)}, {deletePods(1)}}, "Degraded SystemPodFailing"},
		"the last DNS pod is gone in a rollout":   {[]step{{rolling, deletePods(2)}}, "Degraded SystemPodFailing"},
		"no DNS pod is ready in a rollout":        {[]step{{rolling, failPods("Pending", noon, 2)}}, "Degraded SystemPodFailing"},
		"the only pod of a controller is evicted": {[]step{{rolling, singleReplica, deletePods(1), failPods("Pending", noon, 1)}}, "Healthy 1 pending"},

		"CoreDNS crashes":              {[]step{{failPods("CrashLoopBackOff", noon, 2)}}, "Degraded SystemPodFailing"},
		"it crashes during a rollout":  {[]step{{rolling, failPods("CrashLoopBackOff", noon, 1)}}, "Degraded SystemPodFailing"},
		"it starts for too long":       {[]step{{failPods("ContainerCreating", noon.Add(-20*time.Minute), 1)}}, "Degraded SystemPodFailing"},
		"ready-within allows that":     {[]step{{allowHalfAnHour, failPods("ContainerCreating", noon.Add(-20*time.Minute), 1)}}, "Healthy 1 pending"},
		"one of its pods starts":       {[]step{{failPods("ContainerCreating", noon, 1)}}, "Healthy 1 pending"},
		"an old pod stops being ready": {[]step{{failPods("not ready", noon.Add(-time.Hour), 1)}}, "Degraded SystemPodFailing"},
		"none of its pods is ready":    {[]step{{failPods("ContainerCreating", noon, 2)}}, "Degraded SystemPodFailing"},

		"a cluster is created":   {[]step{{noControlPlane, noInstances}, {allYoung, rolling, unreachable}}, "Unknown expected ClusterUnreachable"},
		"it never comes up":      {[]step{{noControlPlane, noInstances}, {allYoung, rolling, unreachable, after(20 * time.Minute)}}, "Unknown ClusterUnreachable"},
		"its groups are deleted": {[]step{{}, {noControlPlane}}, "Down ControlPlaneMissing"},
		"a cluster is stopped":   {[]step{{}, {terminate(0, 1, 2), func(o *evidence) { o.Intent.Downtime = condition.Of(condition.ClusterStopped) }}}, "Down expected ClusterStopped"},
	} {
		t.Run(name, func(t *testing.T) {
			var report Report
			for _, changes := range c.steps {
				o := healthyCluster()
				for _, change := range changes {
					change(&o)
				}
				report = assess(o, report)
			}
			if got := describe(report); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestTheHeadlineOfAnOutageNamesItsCause(t *testing.T) {
	absent := func(zones ...string) change { return func(o *evidence) { o.Etcd[0].AbsentZones = zones } }
	outage := func(zones ...string) change { return func(o *evidence) { o.DownZones = zones } }
	probe := func(o *evidence) { o.ZonesUnread = true }
	const lost, down = "etcd main has lost quorum: ", "the control-plane node in a is down: "

	for name, c := range map[string]struct {
		steps [][]change
		want  string
	}{
		"two nodes are gone":          {[][]change{{terminate(0, 1), absent("a", "b")}}, lost + "members are down in a and b"},
		"two zones are down":          {[][]change{{terminate(0, 1), absent("a", "b"), outage("a", "b")}}, lost + "AWS reports an outage in a and b"},
		"a zone and a node are down":  {[][]change{{terminate(0, 1), absent("a", "b"), outage("b")}}, lost + "members are down in a and b, and AWS reports an outage in b"},
		"all members answer":          {[][]change{{terminate(0, 1)}}, lost + "2 of 3 members are down"},
		"one zone is down":            {[][]change{{terminate(0), outage("a")}}, down + "AWS reports an outage in that zone"},
		"a probe follows a reconcile": {[][]change{{terminate(0), outage("a")}, {terminate(0), probe}}, down + "AWS reports an outage in that zone"},
		"the zone has recovered":      {[][]change{{terminate(0), outage("a")}, {terminate(0)}}, down + "it has no running instance"},
	} {
		var report Report
		for _, changes := range c.steps {
			o := healthyCluster()
			for _, change := range changes {
				change(&o)
			}
			report = assess(o, report)
		}
		if got := report.WorstFinding().Cause(); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestFindingKeepsStartTimeAndOmitsDialDetails(t *testing.T) {
	o := healthyCluster()
	unreachable(&o)
	first := assess(o, Report{})
	o.At = noon.Add(time.Minute)
	finding := assess(o, first).WorstFinding()
	if want := "the Kubernetes API cannot be reached: list nodes: host unreachable"; finding.Cause() != want || !finding.Since.Equal(noon) {
		t.Errorf("got %q since %s, want %q since noon", finding.Cause(), finding.Since, want)
	}
}

func TestAPodFindingKeepsTheStartTimeOfAStoredReport(t *testing.T) {
	o := healthyCluster()
	crashPlugin("w1")(&o)

	began := noon.Add(-time.Hour)
	finding := systemPodFinding("kube-system/DaemonSet/cilium", "", "").WithSince(began)
	stored := Report{State: Degraded, Findings: []condition.Condition{finding}, ObservedAt: began}

	if got := assess(o, stored).WorstFinding().Since; !got.Equal(began) {
		t.Errorf("the finding began at %s, want %s", got, began)
	}
}

func TestAStaleReportIsUnknown(t *testing.T) {
	report := assess(healthyCluster(), Report{})
	for age, want := range map[time.Duration]string{time.Minute: "Healthy", 3 * time.Minute: "Unknown HealthStale"} {
		if got := describe(report.Expire(noon.Add(age), 2*time.Minute)); got != want {
			t.Errorf("after %s: got %q, want %q", age, got, want)
		}
	}
}

// unresponsive returns a change that makes the etcd member of a control-plane node stop responding. The other members keep
// quorum.
func unresponsive(node int) func(*evidence) {
	return func(o *evidence) {
		o.ControlPlane[node].UnresponsiveInEtcd = o.Etcd[0].Name
		o.Etcd[0].Healthy--
		o.Etcd[0].Unreachable = "connection refused"
	}
}

// emptyPool adds one of Karpenter's groups, without instances.
func emptyPool(replicas int) func(*evidence) {
	return func(o *evidence) {
		pool := topology.NodePool{Name: "batch", Replicas: replicas}
		o.Pools = []topology.NodePool{pool}
		o.Rolling = map[topology.Ref]topology.RollingUpdate{pool.Ref(): {}}
	}
}
