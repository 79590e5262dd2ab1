package topology

import (
	"encoding/json"
	"fmt"
	"strings"
)

// Queue is the SQS queue in which AWS announces upcoming instance terminations to the cluster's node termination handler.
type Queue struct {
	// Name is both the AWS name (shortened by kops's rule) and the Name tag.
	Name string `json:"name"`
	// Retention is the message retention period in seconds.
	Retention int `json:"retention"`
	// Policy is the queue's access policy as normalized JSON. The queue's ARN in it has no account ID, because manifests do not
	// know the account; see [Queue.PolicyForAccount].
	Policy    string    `json:"policy"`
	Tags      Tags      `json:"tags"`
	Ownership Ownership `json:"ownership"`
}

func (q Queue) Ref() Ref { return Ref{Kind: KindQueue, Name: q.Name} }

// PolicyForAccount returns the policy with the account ID inserted into the queue's ARN.
func (q Queue) PolicyForAccount(account string) string {
	return strings.ReplaceAll(q.Policy, "::"+q.Name, ":"+account+":"+q.Name)
}

// PolicyWithoutAccount is the inverse of [Queue.PolicyForAccount].
func PolicyWithoutAccount(policy, queue, account string) string {
	return strings.ReplaceAll(policy, ":"+account+":"+queue, "::"+queue)
}

// AccountOf returns the account ID in an ARN, or "" if there is none.
func AccountOf(arn string) string {
	const accountField = 4 // arn:PARTITION:SERVICE:REGION:ACCOUNT:…
	parts := strings.SplitN(arn, ":", accountField+2)
	if len(parts) < accountField+2 {
		return ""
	}
	return parts[accountField]
}

// EventRule is an EventBridge rule that sends one type of event to one target.
type EventRule struct {
	// Name is both the AWS name (its cluster part shortened by kops's rule) and the
	// Name tag.
	Name string `json:"name"`
	// Pattern is the event pattern. A pattern that was read from AWS is in the form of [CanonicalPattern]. One that kops
	// generated may be formatted differently, and is written to AWS verbatim so that kops sees no difference either.
	Pattern string `json:"pattern"`
	Enabled bool   `json:"enabled"`
	// Target is the queue that receives the events, or zero if the rule does not target the cluster's queue.
	Target    Ref       `json:"target,omitzero"`
	Tags      Tags      `json:"tags"`
	Ownership Ownership `json:"ownership"`
}

func (r EventRule) Ref() Ref { return Ref{Kind: KindEventRule, Name: r.Name} }

// CanonicalPattern normalizes the whitespace and key order of an event pattern, so that patterns can be compared as strings. It
// returns an error if the pattern is not a JSON object.
func CanonicalPattern(pattern string) (string, error) {
	var fields map[string]any
	if err := json.Unmarshal([]byte(pattern), &fields); err != nil {
		return "", fmt.Errorf("event pattern is not a JSON object: %w", err)
	}

	canonical, err := json.Marshal(fields)
	if err != nil {
		return "", fmt.Errorf("encode the event pattern: %w", err)
	}
	return string(canonical), nil
}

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
