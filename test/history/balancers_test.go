package history

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"
	corev1 "k8s.io/api/core/v1"

	"github.com/quorate/quorate/sim/kubesim"
)

const (
	// postDrainDelay is how long kops waits between a drain and the termination.
	postDrainDelay = 5 * time.Second
	// registerDelay is how long a network load balancer takes to check a new target. Users report 90 to 180 seconds.
	registerDelay = 150 * time.Second
	// gateLag is how old the health of a target may be when Quorate acts on it.
	gateLag = 30 * time.Second
)

// A balancer is a network load balancer before a cluster's workers, with its one target group.
type balancer struct {
	name, arn string
	port      int32
	// isAttached means that Auto Scaling registers the main workers. Otherwise it belongs to a Service, and the cloud controller
	// registers every worker that is not cordoned.
	isAttached bool
	// followsPods means that only a node with a ready pod of the application is healthy.
	followsPods bool

	// healthy has the instances that were healthy targets within [gateLag], unless Quorate has taken them out since.
	healthy map[*instance]period
	// mostHealthy is the most healthy targets that it has had since its nodes began to leave. It is zero before that.
	mostHealthy int
	// healthyBefore is mostHealthy as it was when the latest change began. Unlike that, it outlasts the change.
	healthyBefore int
	// outcome counts its healthy targets or, if those follow pods, the pods on them.
	outcome level
	// checkTime is how long its health check can take to find that a target has failed.
	checkTime time.Duration
}

// addBalancers adds the load balancers of a history's traits.
func (c *cluster) addBalancers(h history) {
	if h.has("ingress") {
		c.addIngressBalancer()
	}
	if h.has("service") {
		c.addServiceBalancer()
	}
	if h.has("local-service") {
		c.addLocalServiceBalancer()
	}

	for _, b := range c.balancers {
		c.region.SetRegisterDelay(b.arn, registerDelay)
		b.checkTime = c.readCheckTime(b)
	}
}

func (c *cluster) readCheckTime(b *balancer) time.Duration {
	found, err := c.aws.ELB.DescribeTargetGroups(c.t.Context(), &elb.DescribeTargetGroupsInput{TargetGroupArns: []string{b.arn}})
	c.must(err)

	check := found.TargetGroups[0]
	seconds := *check.HealthCheckIntervalSeconds**check.UnhealthyThresholdCount + *check.HealthCheckTimeoutSeconds
	return time.Duration(seconds) * time.Second
}

func (c *cluster) addIngressBalancer() {
	c.createBalancer("ingress", 30080).isAttached = true
	c.attachIngress()
}

// ingress returns the attached load balancer, or nil.
func (c *cluster) ingress() *balancer {
	return find(c.balancers, func(b *balancer) bool { return b.isAttached })
}

// attachIngress attaches the target group to the main workers. A renamed group gets it before its first instance runs.
func (c *cluster) attachIngress() {
	ingress := c.ingress()
	for _, g := range c.groups {
		isMain := selects("nodes", g.name) || slices.Contains(zonalGroups, g.name)
		if ingress == nil || g.hasIngress || !isMain {
			continue
		}

		g.hasIngress = true
		c.mustCall(c.aws.AutoScaling.AttachLoadBalancerTargetGroups(c.t.Context(), &autoscaling.AttachLoadBalancerTargetGroupsInput{
			AutoScalingGroupName: &g.Name,
			TargetGroupARNs:      []string{ingress.arn},
		}))
	}
}

func (c *cluster) addServiceBalancer() {
	b := c.createBalancer("service", 30081)
	c.kube.ApplyService(kubesim.NewService(appNamespace, appName, b.port, corev1.ServiceExternalTrafficPolicyCluster))
}

func (c *cluster) addLocalServiceBalancer() {
	b := c.createBalancer("local", 30082)
	b.followsPods = true

	service := kubesim.NewService(appNamespace, appName, b.port, corev1.ServiceExternalTrafficPolicyLocal)
	service.Name += "-local"
	c.kube.ApplyService(service)

	// With AWS's defaults, a node would need 150 seconds to become healthy once it has a pod.
	c.mustCall(c.aws.ELB.ModifyTargetGroup(c.t.Context(), &elb.ModifyTargetGroupInput{
		TargetGroupArn:             &b.arn,
		HealthCheckIntervalSeconds: new(int32(10)),
		HealthCheckTimeoutSeconds:  new(int32(5)),
		HealthyThresholdCount:      new(int32(2)),
	}))
}

// createBalancer creates a network load balancer beside that of the API.
func (c *cluster) createBalancer(purpose string, port int32) *balancer {
	ctx := c.t.Context()
	name := purpose + "-" + strings.TrimSuffix(c.name, domain)

	all, err := c.aws.ELB.DescribeLoadBalancers(ctx, &elb.DescribeLoadBalancersInput{})
	c.must(err)

	var api elbtypes.LoadBalancer
	for _, each := range all.LoadBalancers {
		if strings.HasPrefix(*each.LoadBalancerName, "api-"+strings.TrimSuffix(c.name, domain)) {
			api = each
		}
	}

	var subnets []string
	for _, zone := range api.AvailabilityZones {
		subnets = append(subnets, *zone.SubnetId)
	}

	group, err := c.aws.ELB.CreateTargetGroup(ctx, &elb.CreateTargetGroupInput{Name: &name, Protocol: "TCP", Port: &port, VpcId: api.VpcId})
	c.must(err)
	created, err := c.aws.ELB.CreateLoadBalancer(ctx, &elb.CreateLoadBalancerInput{Name: &name, Type: "network", Scheme: "internal", Subnets: subnets})
	c.must(err)

	arn := group.TargetGroups[0].TargetGroupArn
	c.mustCall(c.aws.ELB.CreateListener(ctx, &elb.CreateListenerInput{
		LoadBalancerArn: created.LoadBalancers[0].LoadBalancerArn,
		Protocol:        "TCP",
		Port:            new(int32(80)),
		DefaultActions:  []elbtypes.Action{{Type: "forward", TargetGroupArn: arn}},
	}))

	b := &balancer{name: name, arn: *arn, port: port, healthy: map[*instance]period{}}
	c.balancers = append(c.balancers, b)
	return b
}

// runBalancers moves the load balancers before the workers by one tick.
func (c *cluster) runBalancers() {
	c.attachIngress()
	for _, b := range c.balancers {
		if !b.isAttached && c.isAPIUp() {
			c.runServiceController(b.arn)
		}
		c.recordTargets(b)
	}
}

// runServiceController keeps the targets of a Service in step with the nodes.
func (c *cluster) runServiceController(arn string) {
	for _, i := range c.instances {
		belongs := !i.isControlPlane() && i.hasJoined && !i.isCordoned && i.State == "running"
		targets := []elbtypes.TargetDescription{{Id: &i.ID}}

		switch isRegistered := c.isRegistered(arn, i); {
		case belongs && !isRegistered:
			c.mustCall(c.aws.ELB.RegisterTargets(c.t.Context(), &elb.RegisterTargetsInput{TargetGroupArn: &arn, Targets: targets}))
		case !belongs && isRegistered:
			c.mustCall(c.aws.ELB.DeregisterTargets(c.t.Context(), &elb.DeregisterTargetsInput{TargetGroupArn: &arn, Targets: targets}))
		}
	}
}

// passesHealthCheck answers for the cluster's instances, also to the load balancer of the API.
func (c *cluster) passesHealthCheck(address netip.AddrPort) bool {
	i := find(c.instances, func(i *instance) bool { return i.PrivateIP == address.Addr() && i.isReady() })
	if i == nil {
		return false
	}

	b := find(c.balancers, func(b *balancer) bool { return b.port == int32(address.Port()) })
	switch {
	case b == nil:
		return true
	case i.Type == typeBadTarget, i.Type == typeLateTarget && time.Since(i.joinedAt) >= lateTime:
		return false
	case time.Now().Before(i.unhealthyUntil), c.denial.hasEffect():
		return false
	}
	return !b.followsPods || slices.Contains(c.kube.readyPods(), i.ID)
}

// commitBadTarget does nothing without a load balancer, because the type would have no flaw.
func commitBadTarget(instanceType string) func(*cluster, string) {
	return func(c *cluster, target string) {
		if len(c.balancers) > 0 {
			editGroups(func(g *groupSpec) { g.Node.Type = instanceType })(c, target)
		}
	}
}

// failHealthChecks makes the oldest main worker an unhealthy target for some minutes. Its node stays Ready.
func failHealthChecks(c *cluster, minutes string) {
	oldest := find(c.instances, func(i *instance) bool { return selects("nodes", i.group.name) && i.isServing() })
	if oldest == nil {
		return
	}

	c.logf("%s fails its health checks", oldest.name)
	c.recordDamage(oldest.group.name)
	oldest.unhealthyUntil = time.Now().Add(asDuration(minutes))
}

// crowdApplication moves all pods of the application to one node, as the scheduler may after the others were full.
func crowdApplication(c *cluster, _ string) {
	pods := c.kube.readyPods()
	if len(pods) == 0 || c.kube.cordoned[pods[0]] {
		return
	}

	others := slices.DeleteFunc(c.kube.Nodes(), func(node corev1.Node) bool { return node.Name == pods[0] || node.Spec.Unschedulable })
	setUnschedulable := func(value bool) {
		for _, node := range others {
			c.kube.UpdateNode(node.Name, func(node *corev1.Node) { node.Spec.Unschedulable = value })
		}
	}

	c.logf("the application's pods move to %s", pods[0])
	setUnschedulable(true)
	for _, pod := range c.kube.Pods(appNamespace) {
		if pod.Spec.NodeName != pods[0] {
			c.kube.DeletePod(pod.Namespace, pod.Name)
		}
	}
	c.kube.RunControllers()
	setUnschedulable(false)
}

func (c *cluster) isRegistered(arn string, i *instance) bool {
	state := c.region.TargetState(arn, i.ID)
	return state != "" && state != "draining"
}

// hasLeftIngress reports whether a worker should be a target of its group's load balancer, and is not.
func (c *cluster) hasLeftIngress(i *instance) bool {
	isEntering := strings.HasPrefix(i.group.Lifecycles[i.ID], "Pending")
	return i.group.hasIngress && !isEntering && !c.isRegistered(c.ingress().arn, i)
}

// recordTargets notes which targets are healthy, and the most that there have been.
func (c *cluster) recordTargets(b *balancer) {
	isHealthy := c.region.HealthyTargets(b.arn)
	for _, i := range c.instances {
		if !isHealthy[i.ID] {
			continue
		}

		current := b.healthy[i]
		if current.isOver() {
			current.from = time.Now()
		}
		current.to = time.Now()
		b.healthy[i] = current
	}

	// Quorate may have missed a target that was healthy only briefly.
	var lasting []*instance
	for i, current := range b.healthy {
		switch {
		case i.isOutOfService(), time.Since(current.to) > gateLag:
			delete(b.healthy, i)
		case i.stays() && !current.isOver() && time.Since(latest(current.from, c.checker.blindAt)) > reactionTime:
			lasting = append(lasting, i)
		}
	}

	switch {
	case b.mostHealthy == 0:
	case c.workersAreDone(), time.Since(c.lostAt(records...)) <= tick:
		b.mostHealthy = 0
	default:
		b.mostHealthy = max(b.mostHealthy, countWithoutSurge(lasting))
	}
}

// countWithoutSurge counts instances, but no more of a group than its size. A surge cannot stand in for the nodes of another group.
func countWithoutSurge(instances []*instance) (count int) {
	perGroup := map[*group]int{}
	for _, i := range instances {
		perGroup[i.group]++
	}

	for g, members := range perGroup {
		if !isPool(g.name) {
			members = min(members, g.size())
		}
		count += members
	}
	return count
}

// workersAreDone reports whether no worker is leaving, and none has to.
func (c *cluster) workersAreDone() bool {
	isOut := func(i *instance) bool { return !i.isControlPlane() && i.stays() && i.isOutOfService() }
	isWorkers := func(g *group) bool { return !isControlPlane(g.name) }
	return !slices.ContainsFunc(c.instances, isOut) && c.differenceIn(isWorkers) == ""
}

// hasHealthyTarget reports whether Quorate must know that the instance was healthy until now, or until it was taken out.
func (b *balancer) hasHealthyTarget(i *instance) bool {
	current := b.healthy[i]
	return !current.isOver() && time.Since(current.from) > gateLag
}

// recordLeavingTarget is called when Quorate takes an instance out, before the rules judge that.
func (c *cluster) recordLeavingTarget(taken *instance) {
	for _, b := range c.balancers {
		if b.mostHealthy == 0 && b.hasHealthyTarget(taken) && taken.isOutOfService() {
			b.mostHealthy = countWithoutSurge(slices.DeleteFunc(slices.Clone(c.instances), func(i *instance) bool {
				return !b.hasHealthyTarget(i) || !i.stays()
			}))
			b.healthyBefore = b.mostHealthy
		}
	}
}

// owed returns how many healthy targets a load balancer must keep, before maxUnavailable. Karpenter wants no fixed number of nodes.
func (c *cluster) owed(b *balancer) int {
	owed := b.mostHealthy
	if b.followsPods {
		// Pods that share a node make one target.
		pods := c.kube.readyPods()
		nodes := slices.Compact(slices.Sorted(slices.Values(pods)))
		owed = min(owed, len(nodes)+max(0, c.kube.replicas-len(pods)))
	}
	return c.limitToWanted(b, owed)
}

// limitToWanted lowers a number of targets to that of the nodes which the load balancer's groups want.
func (c *cluster) limitToWanted(b *balancer, owed int) int {
	for _, recent := range c.operator.recentCommits() {
		wanted := 0
		for _, g := range c.groups {
			if !isControlPlane(g.name) && (g.hasIngress || !b.isAttached) {
				wanted += min(g.size(), recent.Groups[g.name].Max)
			}
		}
		owed = min(owed, wanted)
	}
	return owed
}

// ignores reports whether ignore-health names a load balancer.
func (s spec) ignores(b *balancer) bool {
	return strings.Contains(s.Annotations["ignore-health"], "load-balancer/"+b.name)
}

// losesTargets finds a healthy target that leaves a load balancer which cannot spare it. It does not ask why the node goes.
func losesTargets(c *cluster, taken *instance) string {
	if !taken.isOutOfService() || isPool(taken.group.name) || c.isExcused(restoring, taken.group.name) {
		return ""
	}

	want := c.operator.head()
	for _, b := range c.balancers {
		if !b.hasHealthyTarget(taken) || want.ignores(b) {
			continue
		}

		staying, ofGroup := 0, 0
		for i := range b.healthy {
			if i.isOutOfService() {
				continue
			}
			staying++
			if i.group == taken.group {
				ofGroup++
			}
		}

		// A healthy successor stands in for the node, so it costs nothing, whatever other groups lack.
		if size := taken.group.size(); size > 0 && ofGroup >= size && want.Groups[taken.group.name].Max >= size {
			continue
		}

		// A Service has the nodes of all groups, and each group that may roll has a maxUnavailable of its own.
		unavailable := want.Unavailable
		if !b.isAttached {
			unavailable *= want.parallelGroups()
		}

		// Where targets follow pods, no new one can become healthy before an old one has left.
		owed := c.owed(b)
		isOnlyOne := b.followsPods && staying > 0 && staying+1 >= owed
		if staying < owed-unavailable && !isOnlyOne {
			return fmt.Sprintf("Quorate took %s out of %s, which has only %d of %d healthy targets left", taken.name, b.name, staying, owed)
		}
	}
	return ""
}

// findLostTargets finds a load balancer that has fewer healthy targets than before the latest change, and would have more if the nodes
// of that change passed its health check.
func (c *cluster) findLostTargets() string {
	for _, b := range c.balancers {
		isHealthy := c.region.HealthyTargets(b.arn)
		pods := c.kube.readyPods()

		healthy := 0
		var deaf *instance
		for _, i := range c.instances {
			shouldServe := i.isServing() && !i.isOutOfService() && c.isRegistered(b.arn, i) && (!b.followsPods || slices.Contains(pods, i.ID))
			switch {
			case isHealthy[i.ID]:
				healthy++
			case shouldServe && i.Type == typeBadTarget && !isPool(i.group.name):
				deaf = i
			}
		}

		if deaf != nil && healthy < c.limitToWanted(b, b.healthyBefore) && !c.operator.head().ignores(b) {
			return fmt.Sprintf("%s has %d of %d healthy targets, because %s fails its health check", b.name, healthy, b.healthyBefore, deaf.name)
		}
	}
	return ""
}

// succeedsWithoutTargets finds a change that ends well although it has cost a load balancer its targets. A node that fails later, such
// as one that an autoscaler adds, is another matter.
func succeedsWithoutTargets(c *cluster) string {
	if !c.showsSynced() {
		c.hasLostTargets = c.findLostTargets() != ""
		return ""
	}
	if lost := c.findLostTargets(); lost != "" && c.hasLostTargets {
		return "the cluster is Synced, but " + lost
	}
	return ""
}

// hidesLostTargets is [succeedsWithoutTargets] for the health of a change that has not ended.
func hidesLostTargets(c *cluster) string {
	if lost := c.findLostTargets(); lost != "" && c.hasLostTargets && c.showsHealthy() {
		return "the cluster is Healthy, but " + lost
	}
	return ""
}

// withholdsRemedy finds a node of a reverted template that stays although its group has enough healthy targets without it. Its departure
// costs no load balancer anything, whatever other groups lack.
func withholdsRemedy(c *cluster, g *group) string {
	o := c.operator
	isRemedy := g.Launches == o.wanted(g) && g.Launches == g.settled && !o.head().Groups[g.name].Held
	if len(c.balancers) == 0 || isControlPlane(g.name) || !isRemedy || !c.mayAct() {
		return ""
	}

	hasSuccessors := !slices.ContainsFunc(c.balancers, func(b *balancer) bool {
		isHealthy := c.region.HealthyTargets(b.arn)
		return b.followsPods || c.count(g, func(i *instance) bool { return isHealthy[i.ID] && i.isServing() && !i.isOutdated() }) < g.size()
	})
	stuck := find(c.instances, func(i *instance) bool { return i.group == g && i.isServing() && i.Type == typeBadApp })
	if stuck == nil || !hasSuccessors || !stuck.takenOutAt.IsZero() {
		return ""
	}
	return stuck.name + " has a reverted template and a healthy successor, and is not taken out"
}

// findCrowdedBalancer returns a load balancer whose targets follow pods, if those have all ended up on one node. That node never
// leaves, and nothing spreads them again, so only ignore-health ends that wait.
func (c *cluster) findCrowdedBalancer() *balancer {
	b := find(c.balancers, func(b *balancer) bool { return b.followsPods && !c.operator.head().ignores(b) })
	if b == nil || time.Since(c.changedAt()) < progressDeadline/2 || c.workersAreDone() {
		return nil
	}

	pods := c.kube.readyPods()
	nodes := slices.Compact(slices.Sorted(slices.Values(pods)))
	if len(pods) < c.kube.replicas || len(nodes) > 1 {
		return nil
	}
	return b
}

// cutsWorkerConnections finds a worker that is terminated while a load balancer uses it, or sooner after its drain than kops would.
func cutsWorkerConnections(c *cluster, removed *instance) string {
	if removed.isControlPlane() || !removed.works() || !removed.isCordoned {
		return ""
	}

	if time.Since(removed.takenOutAt) < postDrainDelay {
		return fmt.Sprintf("Quorate terminated %s right after its cordon", removed.name)
	}
	for _, b := range c.balancers {
		if state := c.region.TargetState(b.arn, removed.ID); state != "" && !b.isAttached {
			return fmt.Sprintf("Quorate terminated %s, which is %s in the load balancer of a Service", removed.name, state)
		}
	}
	return ""
}
