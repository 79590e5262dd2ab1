package history

import (
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
)

const (
	// scaleUpBackoff is how long the cluster autoscaler leaves a group alone after an instance has failed to join.
	scaleUpBackoff = 5 * time.Minute
	// cancelDelay is how long the cluster autoscaler takes to notice a failed launch.
	cancelDelay = 30 * time.Second
	// markDelay is how long a node runs before [faults.keepsMarking] marks it. The rollout that launched it is over by then.
	markDelay = 15 * time.Minute
)

// runOthers lets the others act who keep changing a cluster: the autoscaler, other tools, and the Spot market.
func (c *cluster) runOthers() {
	for _, g := range c.groups {
		c.recordBalance(g)
		c.recordFilledCapacity(g)
		c.cancelFailedLaunches(g)
		c.meetDemand(g)
		c.runRival(g)
		c.markAgain(g)
	}

	if every := c.faults.reclaimEvery; every > 0 && time.Since(c.faults.reclaimedAt) >= every {
		c.faults.reclaimedAt = time.Now()
		reclaimWorker(c, "")
	}
}

func (c *cluster) recordFailedLaunch(name string) {
	if g := c.group(name); g != nil && g.launchFailedAt.IsZero() {
		g.launchFailedAt = time.Now()
	}
}

func (c *cluster) recordFilledCapacity(g *group) {
	if !g.isSurgeCanceled && c.count(g, (*instance).countsAsCapacity) >= g.Desired {
		g.filledCapacity = g.size()
	}
}

// cancelFailedLaunches lowers the desired capacity to the instances that the group has. The cluster autoscaler does that after a
// failed scaling activity, no matter who asked for the instance.
func (c *cluster) cancelFailedLaunches(g *group) {
	isNoticed := !g.launchFailedAt.IsZero() && time.Since(g.launchFailedAt) >= cancelDelay
	if !isNoticed || !c.hasAutoscaler || isControlPlane(g.name) || !c.isAPIUp() {
		return
	}

	g.launchFailedAt = time.Time{}
	capacity := max(g.Min, c.count(g, (*instance).countsAsCapacity))
	if capacity >= g.Desired {
		return
	}

	c.logf("the autoscaler gives up a launch of %s", g.name)
	c.checker.reached["canceled launch"]++
	g.isSurgeCanceled = c.count(g, (*instance).isDetached) > 0 || g.raised > 0
	c.mustCall(c.aws.AutoScaling.SetDesiredCapacity(c.t.Context(), &autoscaling.SetDesiredCapacityInput{
		AutoScalingGroupName: &g.Name,
		DesiredCapacity:      new(int32(capacity)),
	}))
	c.observe(byWorld)
}

// addDemand makes pods wait for one more node of the target.
func addDemand(c *cluster, target string) {
	c.hasAutoscaler = true
	c.scaleOut(target)
	for _, g := range c.groups {
		if selects(target, g.name) {
			g.demandAt = time.Now()
		}
	}
}

// meetDemand tries again after [cluster.removeIfUnregistered], until a node has joined.
func (c *cluster) meetDemand(g *group) {
	if g.demandAt.IsZero() {
		return
	}

	switch {
	case g.joinedAt.After(g.demandAt):
		g.demandAt = time.Time{}
	case c.count(g, (*instance).isReady) < g.Desired:
		g.demandAt = time.Now()
	case time.Since(g.demandAt) >= scaleUpBackoff:
		g.demandAt = time.Now()
		c.scaleOut(g.name)
	}
}

// What another tool may write: the instance type that the cluster began with, or a setting of its own.
var (
	firstType  = &ec2types.RequestLaunchTemplateData{InstanceType: ec2types.InstanceType(goodTypes[0])}
	monitoring = &ec2types.RequestLaunchTemplateData{Monitoring: &ec2types.LaunchTemplatesMonitoringRequest{Enabled: new(true)}}
)

func startRival(writes *ec2types.RequestLaunchTemplateData) func(*cluster, string) {
	return func(c *cluster, delay string) {
		c.faults.rival = writes
		c.faults.rivalDelay = asDuration(delay)
	}
}

func (c *cluster) runRival(g *group) {
	if c.faults.rival == nil || g.writtenAt.IsZero() || time.Since(g.writtenAt) < c.faults.rivalDelay {
		return
	}

	c.logf("another tool writes the template of %s", g.name)
	g.writtenAt = time.Time{}
	g.hasForeignSetting = g.hasForeignSetting || c.faults.rival == monitoring
	c.recordEdit(g)
	c.mustCall(c.aws.EC2.CreateLaunchTemplateVersion(c.t.Context(), &ec2.CreateLaunchTemplateVersionInput{
		LaunchTemplateName: &g.Name,
		SourceVersion:      new("$Latest"),
		LaunchTemplateData: c.faults.rival,
	}))
	c.observe(byWorld)
}

func (c *cluster) markAgain(g *group) {
	isDue := func(i *instance) bool { return i.isServing() && !i.needsUpdate && time.Since(i.joinedAt) > markDelay }
	if selects(c.faults.keepsMarking, g.name) && g.Desired > 0 && c.count(g, isDue) == g.Desired {
		c.logf("something marks the nodes of %s", g.name)
		markForUpdate(c, g.name)
	}
}

// reclaimWorker terminates the oldest Spot worker, or else the oldest main worker.
func reclaimWorker(c *cluster, _ string) {
	target := "nodes"
	if c.group("spot") != nil {
		target = "spot"
	}

	if oldest := find(c.instances, func(i *instance) bool { return selects(target, i.group.name) && i.stays() }); oldest != nil {
		c.logf("EC2 takes %s back", oldest.name)
		c.recordDamage(oldest.group.name)
		c.terminate(oldest)
	}
}

// maxAge is the value of quorate.dev/max-instance-age.
const maxAge = 30 * 24 * time.Hour

// expire sets a maximum age, and makes the nodes of the target older than that.
func expire(c *cluster, target string) {
	for _, g := range c.groups {
		if selects(target, g.name) {
			c.recordMarks(g)
		}
	}

	c.operator.commit(func(s *spec) { s.Annotations["max-instance-age"] = maxAge.String() })
	for _, i := range c.instances {
		if selects(target, i.group.name) && !isPool(i.group.name) && i.isReady() && !i.needsUpdate {
			c.region.Backdate(i.ID, maxAge+time.Hour)
			i.needsUpdate = true
			i.group.change.allowRound()
		}
	}
}
