package topology

// Alarm is a CloudWatch alarm on a metric of the cluster.
type Alarm struct {
	// Name is unique in the account and region, and starts with [AlarmPrefix].
	Name        string `json:"name"`
	Description string `json:"description"`

	// Watches is the Auto Scaling group or target group that the metric measures. For a target group, LoadBalancer is the load
	// balancer in front of it.
	Watches      Ref `json:"watches"`
	LoadBalancer Ref `json:"loadBalancer,omitzero"`
	// Namespace, Metric and Statistic have the same values as in CloudWatch.
	Namespace string `json:"namespace"`
	Metric    string `json:"metric"`
	Statistic string `json:"statistic"`

	// Comparison is the CloudWatch comparison operator that is true while the metric breaches the threshold.
	Comparison string  `json:"comparison"`
	Threshold  float64 `json:"threshold"`
	// Period is the length of one data point in seconds. The alarm fires when Datapoints of the last Periods data points breach
	// the threshold.
	Period     int `json:"period"`
	Periods    int `json:"periods"`
	Datapoints int `json:"datapoints"`
	// MissingData is CloudWatch's TreatMissingData setting, such as "breaching".
	MissingData string `json:"missingData"`

	// AlarmActions, OKActions and NoDataActions are the sorted ARNs to notify when the alarm enters each state.
	AlarmActions  []string `json:"alarmActions"`
	OKActions     []string `json:"okActions"`
	NoDataActions []string `json:"noDataActions,omitempty"`
	// Enabled is CloudWatch's ActionsEnabled setting.
	Enabled   bool      `json:"enabled"`
	Tags      Tags      `json:"tags"`
	Ownership Ownership `json:"ownership"`
}

// CloudWatch namespaces, comparison operators and missing-data settings.
const (
	NamespaceAutoScaling = "AWS/AutoScaling"
	NamespaceNetworkELB  = "AWS/NetworkELB"
	LessThan             = "LessThanThreshold"
	AtLeast              = "GreaterThanOrEqualToThreshold"
	Breaching            = "breaching"
	NotBreaching         = "notBreaching"
)

// AlarmPrefix returns the prefix of all alarm names of a cluster. No other cluster's alarms have this prefix.
func AlarmPrefix(cluster string) string { return "quorate/" + cluster + "/" }

// TagAlarms is set on the control-plane groups of clusters that have alarms. Quorate skips the CloudWatch calls for clusters
// without it.
const TagAlarms = "quorate.dev/alarms"

func (a Alarm) Ref() Ref { return Ref{Kind: KindAlarm, Name: a.Name} }
