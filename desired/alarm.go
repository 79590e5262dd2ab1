package desired

import (
	"fmt"
	"regexp"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/topology"
)

// alarmsTopic is the annotation that names the SNS topic to which the cluster's alarms are sent.
const alarmsTopic = "alarms-topic"

// How long a condition must last before its alarm fires.
const (
	// instancesLostMinutes is twice the time that a group takes to replace an instance, so that a planned replacement only
	// fires the alarm if it fails.
	instancesLostMinutes = 10
	// apiUnhealthyMinutes gives an API server time to start.
	apiUnhealthyMinutes = 5
	// apiDownMinutes ignores a single bad minute.
	apiDownMinutes = 3
)

// buildAlarms returns the CloudWatch alarms for the control-plane groups and the API load balancer. rendered has the resources
// that kops generated. It returns nil unless quorate.dev/alarms-topic is set.
func (m manifest) buildAlarms(rendered topology.Topology) []topology.Resource {
	if !m.wantsAlarms() {
		return nil
	}

	var alarms []topology.Resource
	for _, group := range topology.ControlPlaneGroups(rendered) {
		alarms = append(alarms, m.lostInstancesAlarm(group))
	}

	for _, listener := range topology.Of[topology.Listener](rendered) {
		// With a certificate there are two API listeners: one terminates TLS, and the other forwards it unchanged.
		target, found := topology.Find[topology.TargetGroup](rendered, listener.TargetGroup)
		servesAPI := found && listener.LoadBalancer.Name == m.qualifiedName("api") && target.Port == apiServerPort
		if servesAPI {
			alarms = append(alarms, m.apiUnhealthyAlarm(listener), m.apiDownAlarm(listener))
		}
	}
	return alarms
}

const apiServerPort = 443

func (m manifest) wantsAlarms() bool {
	return m.annotationValue(alarmsTopic) != ""
}

// withAlarmsTag adds a tag to a control-plane group that has alarms. When Quorate reads a cluster from AWS, it queries CloudWatch
// only if it finds this tag.
func (m manifest) withAlarmsTag(g kopsspec.InstanceGroup, tags topology.Tags) topology.Tags {
	if g.Role() != kopsspec.ControlPlane || !m.wantsAlarms() {
		return tags
	}
	return tags.With(topology.Tags{topology.TagAlarms: "true"})
}

// lostInstancesAlarm returns an alarm that fires when a group has fewer instances in service than its minimum. It also fires
// when the metric has no data, which happens when the group is deleted.
func (m manifest) lostInstancesAlarm(group topology.AutoScalingGroup) topology.Alarm {
	name := group.Tags[topology.TagGroup]
	alarm := m.newAlarm(
		"instances-lost/"+name,
		fmt.Sprintf("Control-plane instances of %s are gone and were not replaced: its etcd members are missing.", name),
		instancesLostMinutes,
	)

	alarm.Watches = group.Ref()
	alarm.Namespace = topology.NamespaceAutoScaling
	alarm.Metric = "GroupInServiceInstances"
	alarm.Statistic = "Minimum"
	alarm.Comparison = topology.LessThan
	alarm.Threshold = float64(max(1, group.Min))
	alarm.MissingData = topology.Breaching
	return alarm
}

// apiUnhealthyAlarm returns an alarm that fires when any API server fails the load balancer's health check. It uses the maximum
// over the zones, because without cross-zone load balancing each zone counts only its own targets.
func (m manifest) apiUnhealthyAlarm(listener topology.Listener) topology.Alarm {
	alarm := m.newAPIAlarm("api-unhealthy/", listener,
		"API servers do not answer the load balancer, which sends clients to the others.",
		apiUnhealthyMinutes)
	alarm.Metric = "UnHealthyHostCount"
	alarm.Statistic = "Maximum"
	alarm.Comparison = topology.AtLeast
	alarm.Threshold = 1
	alarm.MissingData = topology.NotBreaching
	return alarm
}

// apiDownAlarm returns an alarm that fires when no API server is healthy. It uses the maximum over the zones, because a zone
// without targets always reports zero healthy ones.
func (m manifest) apiDownAlarm(listener topology.Listener) topology.Alarm {
	alarm := m.newAPIAlarm("api-down/", listener, "No API server answers the load balancer: the API is down.", apiDownMinutes)
	alarm.Metric = "HealthyHostCount"
	alarm.Statistic = "Maximum"
	alarm.Comparison = topology.LessThan
	alarm.Threshold = 1
	alarm.MissingData = topology.Breaching
	return alarm
}

// newAPIAlarm returns an alarm on the target group of a listener. The caller sets the metric and the threshold.
func (m manifest) newAPIAlarm(prefix string, listener topology.Listener, description string, minutes int) topology.Alarm {
	alarm := m.newAlarm(prefix+listener.TargetGroup.Name, description, minutes)
	alarm.Watches = listener.TargetGroup
	alarm.LoadBalancer = listener.LoadBalancer
	alarm.Namespace = topology.NamespaceNetworkELB
	return alarm
}

// newAlarm returns an alarm that notifies the cluster's SNS topic once its condition has lasted the given number of minutes. The
// alarm is disabled while the control plane is scaled to zero.
func (m manifest) newAlarm(name, description string, minutes int) topology.Alarm {
	name = topology.AlarmPrefix(m.Name()) + name
	topic := []string{m.annotationValue(alarmsTopic)}
	return topology.Alarm{
		Name:         name,
		Description:  description,
		Period:       60, // seconds
		Periods:      minutes,
		Datapoints:   minutes,
		AlarmActions: topic,
		OKActions:    topic,
		Enabled:      !m.isStopped(),
		Tags:         topology.Tags(m.Spec.CloudLabels).With(topology.BaseTags(m.Name(), name)),
		Ownership:    topology.Owned,
	}
}

// topicARN matches the ARN of a standard or FIFO SNS topic, and captures its partition and region.
var topicARN = regexp.MustCompile(`^arn:(aws[a-z-]*):sns:([a-z0-9-]+):[0-9]{12}:[A-Za-z0-9_-]{1,256}(\.fifo)?$`)

// validateTopicARN accepts an SNS topic of any account. It must be in the cluster's region, because CloudWatch does not notify
// across regions.
func validateTopicARN(m manifest, value string) string {
	match := topicARN.FindStringSubmatch(value)
	if match == nil {
		return fmt.Sprintf("%q is not the ARN of an SNS topic; write arn:%s:sns:REGION:ACCOUNT:NAME", value, m.partition())
	}
	if m.region == "" {
		return "" // zoneRule reports the missing region
	}

	partition := match[1]
	region := match[2]
	if partition != m.partition() || region != m.region {
		return fmt.Sprintf("the topic is in %s of %s, and alarms of a cluster in %s can only be sent to a topic there; "+
			"name one of that region", region, partition, m.region)
	}
	return ""
}
