package desired

import (
	"fmt"
	"regexp"
	"strconv"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/topology"
)

// alarmsTopic is the annotation that names the SNS topic to which the cluster's alarms are sent.
const alarmsTopic = "alarms-topic"

// How long something must last until the alarm fires, in minutes.
const (
	// lostAfter is twice what a group takes to replace an instance: planned replacements are no news,
	// and those that do not recover are.
	lostAfter = 10
	// unhealthyAfter leaves an API server time to start.
	unhealthyAfter = 5
	// downAfter leaves out a single bad minute.
	downAfter = 3
)

// alarms watch what a cluster cannot be without: the instances with the etcd members, and the API.
func (m manifest) alarms(made topology.Topology) []topology.Resource {
	if !m.wantsAlarms() {
		return nil
	}
	var alarms []topology.Resource
	for _, g := range topology.ControlPlaneGroups(made) {
		alarms = append(alarms, m.lostInstances(g))
	}
	for _, l := range topology.Of[topology.Listener](made) {
		// With a certificate there are two: one ends TLS, the other reconciles it on.
		if target, _ := topology.Find[topology.TargetGroup](made, l.TargetGroup); l.LoadBalancer.Name == m.qualified("api") && target.Port == portAPI {
			alarms = append(alarms, m.unhealthyAPI(l), m.downAPI(l))
		}
	}
	return alarms
}

// portAPI is where the API servers listen.
const portAPI = 443

func (m manifest) wantsAlarms() bool {
	return m.Metadata.Annotations[annotationPrefix+alarmsTopic] != ""
}

// markWatched lets the alarms be found again.
func (m manifest) markWatched(g kopsspec.InstanceGroup, tags topology.Tags) topology.Tags {
	if g.Role() != kopsspec.ControlPlane || !m.wantsAlarms() {
		return tags
	}
	return tags.With(topology.Tags{topology.TagAlarms: "true"})
}

// lostInstances fires also when the metric stops, as it does when the group is gone.
func (m manifest) lostInstances(g topology.AutoScalingGroup) topology.Alarm {
	name := g.Tags[topology.TagGroup]
	a := m.alarm("instances-lost/"+name, fmt.Sprintf("Control-plane instances of %s are gone and were not replaced: its etcd members are missing.", name), lostAfter)
	a.Watches = g.Ref()
	a.Namespace = topology.NamespaceAutoScaling
	a.Metric = "GroupInServiceInstances"
	a.Statistic = "Minimum"
	a.Comparison = topology.LessThan
	a.Threshold = float64(max(1, g.Min))
	a.MissingData = topology.Breaching
	return a
}

// unhealthyAPI takes the worst of the load balancer's zones, and downAPI the best: without cross-zone
// balancing each zone counts its own targets, and one without any has none that could be healthy.
func (m manifest) unhealthyAPI(l topology.Listener) topology.Alarm {
	a := m.apiAlarm("api-unhealthy/", l, "API servers do not answer the load balancer, which sends clients to the others.", unhealthyAfter)
	a.Metric = "UnHealthyHostCount"
	a.Statistic = "Maximum"
	a.Comparison = topology.AtLeast
	a.Threshold = 1
	a.MissingData = topology.NotBreaching
	return a
}

func (m manifest) downAPI(l topology.Listener) topology.Alarm {
	a := m.apiAlarm("api-down/", l, "No API server answers the load balancer: the API is down.", downAfter)
	a.Metric = "HealthyHostCount"
	a.Statistic = "Maximum"
	a.Comparison = topology.LessThan
	a.Threshold = 1
	a.MissingData = topology.Breaching
	return a
}

func (m manifest) apiAlarm(prefix string, l topology.Listener, description string, minutes int) topology.Alarm {
	a := m.alarm(prefix+l.TargetGroup.Name, description, minutes)
	a.Watches = l.TargetGroup
	a.LoadBalancer = l.LoadBalancer
	a.Namespace = topology.NamespaceNetworkELB
	return a
}

func (m manifest) alarm(name, description string, minutes int) topology.Alarm {
	name = topology.AlarmPrefix(m.Name()) + name
	topic := []string{m.Metadata.Annotations[annotationPrefix+alarmsTopic]}
	return topology.Alarm{
		Name: name, Description: description, Period: 60, Periods: minutes, Datapoints: minutes,
		AlarmActions: topic, OKActions: topic, Enabled: !m.isStopped(), Tags: topology.Tags(m.Spec.CloudLabels).With(topology.BaseTags(m.Name(), name)), Ownership: topology.Owned,
	}
}

// topicARN is a standard or FIFO topic of SNS.
var topicARN = regexp.MustCompile(`^arn:(aws[a-z-]*):sns:([a-z0-9-]+):[0-9]{12}:[A-Za-z0-9_-]{1,256}(\.fifo)?$`)

// isTopic takes topics of any account; CloudWatch sends within its own region only.
func isTopic(m manifest, value string) string {
	parts := topicARN.FindStringSubmatch(value)
	switch {
	case parts == nil:
		return strconv.Quote(value) + " is not the ARN of an SNS topic; write arn:" + m.partition() + ":sns:REGION:ACCOUNT:NAME"
	case m.region != "" && (parts[1] != m.partition() || parts[2] != m.region):
		return fmt.Sprintf("the topic is in %s of %s, and alarms of a cluster in %s can only be sent to a topic there; name one of that region", parts[2], parts[1], m.region)
	}
	return ""
}
