package topology

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// A Lifecycle defines to what extent Quorate manages a resource. The names and meanings match kops's --lifecycle-overrides.
type Lifecycle string

// The lifecycles.
const (
	// Sync creates, updates and deletes. It is the default.
	Sync Lifecycle = "Sync"
	// WarnIfInsufficientAccess is Sync, unless AWS denies reading the resource: then it is assumed to be correct.
	WarnIfInsufficientAccess Lifecycle = "WarnIfInsufficientAccess"
	// ExistsAndValidates changes nothing, and makes Quorate refuse all changes to the cluster if the resource is missing or
	// differs.
	ExistsAndValidates Lifecycle = "ExistsAndValidates"
	// ExistsAndWarnIfChanges changes nothing, and warns if the resource is missing or differs.
	ExistsAndWarnIfChanges Lifecycle = "ExistsAndWarnIfChanges"
	// Ignore changes nothing and reports nothing.
	Ignore Lifecycle = "Ignore"
)

// Lifecycles returns all valid lifecycles.
func Lifecycles() []Lifecycle {
	return []Lifecycle{Sync, WarnIfInsufficientAccess, ExistsAndValidates, ExistsAndWarnIfChanges, Ignore}
}

// Manages reports whether Quorate may change a resource that has this lifecycle.
func (l Lifecycle) Manages() bool { return l == Sync || l == WarnIfInsufficientAccess }

// A Task is the part of a resource kind that one kops task type manages.
type Task struct {
	// Name is the kops task name, such as IAMRolePolicy.
	Name string
	Kind Kind
	// Fields are the JSON names of the fields that the task manages. A task without Fields creates and deletes the resource,
	// and manages every field that no other task lists.
	Fields []string
}

// tasks lists the task types from kops's awstasks package that a cluster uses.
var tasks = []Task{
	{Name: "AutoscalingGroup", Kind: KindAutoScalingGroup},
	{Name: "AutoscalingLifecycleHook", Kind: KindLifecycleHook},
	{Name: "ClassicLoadBalancer", Kind: KindClassicELB},
	{Name: "DHCPOptions", Kind: KindDHCPOptions},
	{Name: "DNSName", Kind: KindDNSRecord},
	{Name: "DNSZone", Kind: KindZoneAssociation},
	{Name: "EBSVolume", Kind: KindVolume},
	{Name: "EgressOnlyInternetGateway", Kind: KindEgressOnlyGateway},
	{Name: "ElasticIP", Kind: KindElasticIP},
	{Name: "EventBridgeRule", Kind: KindEventRule},
	{Name: "EventBridgeTarget", Kind: KindEventRule, Fields: []string{"target"}},
	{Name: "IAMInstanceProfile", Kind: KindInstanceProfile},
	{Name: "IAMInstanceProfileRole", Kind: KindInstanceProfile, Fields: []string{"role"}},
	{Name: "IAMOIDCProvider", Kind: KindOIDCProvider},
	{Name: "IAMRole", Kind: KindIAMRole},
	{Name: "IAMRolePolicy", Kind: KindIAMRole, Fields: []string{"inlinePolicies", "managedPolicies"}},
	{Name: "InternetGateway", Kind: KindInternetGateway},
	{Name: "LaunchTemplate", Kind: KindLaunchTemplate},
	// kops groups use the latest template version, so the LaunchTemplate task decides what a group launches.
	{
		Name:   "LaunchTemplate",
		Kind:   KindAutoScalingGroup,
		Fields: []string{"launchTemplate", "template", "follows", "kubernetesVersion", "bootFiles", "bootFilesPending", "bootHash"},
	},
	{Name: "NatGateway", Kind: KindNATGateway},
	{Name: "NetworkLoadBalancer", Kind: KindLoadBalancer},
	{Name: "NetworkLoadBalancerListener", Kind: KindListener},
	{Name: "Route", Kind: KindRouteTable, Fields: []string{"routes"}},
	{Name: "RouteTable", Kind: KindRouteTable},
	{Name: "RouteTableAssociation", Kind: KindRouteTable, Fields: []string{"subnets"}},
	{Name: "SQS", Kind: KindQueue},
	{Name: "SSHKey", Kind: KindKeyPair},
	{Name: "SecurityGroup", Kind: KindSecurityGroup},
	{Name: "SecurityGroupRule", Kind: KindSecurityGroupRule},
	{Name: "Subnet", Kind: KindSubnet},
	{Name: "TargetGroup", Kind: KindTargetGroup},
	{Name: "VPC", Kind: KindVPC},
	{Name: "VPCAmazonIPv6CIDRBlock", Kind: KindVPC, Fields: []string{"amazonIPv6"}},
	{Name: "VPCCIDRBlock", Kind: KindVPCCIDR},
	{Name: "VPCDHCPOptionsAssociation", Kind: KindVPC, Fields: []string{"dhcpOptions"}},
	{Name: "WarmPool", Kind: KindAutoScalingGroup, Fields: []string{"warmPool"}},
}

// TaskNames returns the distinct kops task names in sorted order.
func TaskNames() []string {
	names := map[string]bool{}
	for _, t := range tasks {
		names[t.Name] = true
	}
	return slices.Sorted(maps.Keys(names))
}

// TasksOf returns the kops tasks of a kind. State store kinds, and kinds that kops does not create, have none.
func TasksOf(kind Kind) []Task {
	return slices.DeleteFunc(slices.Clone(tasks), func(t Task) bool { return t.Kind != kind })
}

// A LifecycleOverride is one entry of quorate.dev/lifecycle-overrides: TASK=LIFECYCLE, or TASK/NAME=LIFECYCLE.
type LifecycleOverride struct {
	Task string
	// Name is a [MatchName] pattern for the resource name that plans print. An empty name matches all resources of the task.
	Name      string
	Lifecycle Lifecycle
}

// String returns the entry as the annotation has it.
func (o LifecycleOverride) String() string {
	if o.Name == "" {
		return o.Task + "=" + string(o.Lifecycle)
	}
	return o.Task + "/" + o.Name + "=" + string(o.Lifecycle)
}

// LifecycleOverrides lists overrides in the order of the annotation.
type LifecycleOverrides []LifecycleOverride

// Find returns the override for a task and resource name. The last override with a matching name wins, then the last one
// without a name. The default is Sync.
func (all LifecycleOverrides) Find(task, name string) LifecycleOverride {
	found := LifecycleOverride{Task: task, Lifecycle: Sync}
	for _, override := range all {
		if override.Task != task {
			continue
		}

		isDefault := override.Name == "" && found.Name == "" // never replaces an override that matched by name
		matchesName := override.Name != "" && MatchName(override.Name, name)
		if isDefault || matchesName {
			found = override
		}
	}
	return found
}

// Of returns the override for one field of a resource, given the field's JSON name. An empty field selects the override for
// creating and deleting the resource.
func (all LifecycleOverrides) Of(ref Ref, field string) LifecycleOverride {
	var task string
	for _, t := range tasks {
		if t.Kind != ref.Kind {
			continue
		}

		isFallback := t.Fields == nil && task == ""
		if slices.Contains(t.Fields, field) || isFallback {
			task = t.Name
		}
	}
	return all.Find(task, ref.Name)
}

// Manages reports whether Quorate may create and delete the resource.
func (all LifecycleOverrides) Manages(ref Ref) bool { return all.Of(ref, "").Lifecycle.Manages() }

// MatchName reports whether name matches pattern, in which * matches any sequence of characters.
func MatchName(pattern, name string) bool {
	if !strings.Contains(pattern, "*") {
		return pattern == name
	}

	expression := "^" + strings.ReplaceAll(regexp.QuoteMeta(pattern), `\*`, ".*") + "$"
	matched, _ := regexp.MatchString(expression, name) // only invalid UTF-8 fails
	return matched
}
