package topology

import (
	"iter"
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
	{"AutoscalingGroup", KindAutoScalingGroup, nil},
	{"AutoscalingLifecycleHook", KindLifecycleHook, nil},
	{"ClassicLoadBalancer", KindClassicELB, nil},
	{"DHCPOptions", KindDHCPOptions, nil},
	{"DNSName", KindDNSRecord, nil},
	{"DNSZone", KindZoneAssociation, nil},
	{"EBSVolume", KindVolume, nil},
	{"EgressOnlyInternetGateway", KindEgressOnlyGateway, nil},
	{"ElasticIP", KindElasticIP, nil},
	{"EventBridgeRule", KindEventRule, nil},
	{"EventBridgeTarget", KindEventRule, []string{"target"}},
	{"IAMInstanceProfile", KindInstanceProfile, nil},
	{"IAMInstanceProfileRole", KindInstanceProfile, []string{"role"}},
	{"IAMOIDCProvider", KindOIDCProvider, nil},
	{"IAMRole", KindIAMRole, nil},
	{"IAMRolePolicy", KindIAMRole, []string{"inlinePolicies", "managedPolicies"}},
	{"InternetGateway", KindInternetGateway, nil},
	{"LaunchTemplate", KindLaunchTemplate, nil},
	// kops groups use the latest template version, so the LaunchTemplate task decides what a group launches.
	{"LaunchTemplate", KindAutoScalingGroup, []string{
		"launchTemplate", "template", "follows", "kubernetesVersion", "bootFiles", "bootFilesPending", "bootHash",
	}},
	{"NatGateway", KindNATGateway, nil},
	{"NetworkLoadBalancer", KindLoadBalancer, nil},
	{"NetworkLoadBalancerListener", KindListener, nil},
	{"Route", KindRouteTable, []string{"routes"}},
	{"RouteTable", KindRouteTable, nil},
	{"RouteTableAssociation", KindRouteTable, []string{"subnets"}},
	{"SQS", KindQueue, nil},
	{"SSHKey", KindKeyPair, nil},
	{"SecurityGroup", KindSecurityGroup, nil},
	{"SecurityGroupRule", KindSecurityGroupRule, nil},
	{"Subnet", KindSubnet, nil},
	{"TargetGroup", KindTargetGroup, nil},
	{"VPC", KindVPC, nil},
	{"VPCAmazonIPv6CIDRBlock", KindVPC, []string{"amazonIPv6"}},
	{"VPCCIDRBlock", KindVPCCIDR, nil},
	{"VPCDHCPOptionsAssociation", KindVPC, []string{"dhcpOptions"}},
	{"WarmPool", KindAutoScalingGroup, []string{"warmPool"}},
}

// TaskNames returns the distinct kops task names in sorted order.
func TaskNames() iter.Seq[string] {
	names := map[string]bool{}
	for _, t := range tasks {
		names[t.Name] = true
	}
	return slices.Values(slices.Sorted(maps.Keys(names)))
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
	for _, o := range all {
		if o.Task != task {
			continue
		}

		isDefault := o.Name == "" && found.Name == "" // never replaces an override that matched by name
		matchesName := o.Name != "" && MatchName(o.Name, name)
		if isDefault || matchesName {
			found = o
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
	matched, _ := regexp.MatchString("^"+strings.ReplaceAll(regexp.QuoteMeta(pattern), `\*`, ".*")+"$", name) // only invalid UTF-8 fails
	return matched
}
