package topology

import (
	"iter"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// A Lifecycle says how far a resource is managed. The names and meanings are those of kops's --lifecycle-overrides.
type Lifecycle string

// The lifecycles.
const (
	// Sync creates, updates and deletes. It is the default.
	Sync Lifecycle = "Sync"
	// WarnIfInsufficientAccess is Sync, unless AWS denies reading the resource: then it is assumed to be correct.
	WarnIfInsufficientAccess Lifecycle = "WarnIfInsufficientAccess"
	// ExistsAndValidates changes nothing, and refuses the plan if the resource is missing or differs.
	ExistsAndValidates Lifecycle = "ExistsAndValidates"
	// ExistsAndWarnIfChanges changes nothing, and warns if the resource is missing or differs.
	ExistsAndWarnIfChanges Lifecycle = "ExistsAndWarnIfChanges"
	// Ignore changes nothing and reports nothing.
	Ignore Lifecycle = "Ignore"
)

// Lifecycles lists them all.
func Lifecycles() []Lifecycle {
	return []Lifecycle{Sync, WarnIfInsufficientAccess, ExistsAndValidates, ExistsAndWarnIfChanges, Ignore}
}

// Manages reports whether Quorate may change a resource that has this lifecycle.
func (l Lifecycle) Manages() bool { return l == Sync || l == WarnIfInsufficientAccess }

// A Task is the part of a kind that one of kops's task types manages.
type Task struct {
	// Name is kops's, such as IAMRolePolicy.
	Name string
	Kind Kind
	// Fields are JSON names. Without any, the task creates and deletes the resource, and has the fields of no other task.
	Fields []string
}

// tasks are the types of kops's package awstasks that a cluster on AWS uses.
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
	// kops's groups follow the newest version of their template, so what they launch is the template's.
	{"LaunchTemplate", KindAutoScalingGroup, []string{"launchTemplate", "template", "follows", "kubernetesVersion", "bootFiles", "bootFilesPending", "bootHash"}},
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

// TaskNames yields each name once, sorted.
func TaskNames() iter.Seq[string] {
	names := map[string]bool{}
	for _, t := range tasks {
		names[t.Name] = true
	}
	return slices.Values(slices.Sorted(maps.Keys(names)))
}

// TasksOf lists the tasks of a kind; none for the kinds that kops does not have, and for the state store.
func TasksOf(kind Kind) []Task {
	return slices.DeleteFunc(slices.Clone(tasks), func(t Task) bool { return t.Kind != kind })
}

// A LifecycleOverride is one entry of quorate.dev/lifecycle-overrides: TASK=LIFECYCLE, or TASK/NAME=LIFECYCLE.
type LifecycleOverride struct {
	Task string
	// Name is a pattern of [MatchName] for the name that plans print; empty for all resources of the task.
	Name      string
	Lifecycle Lifecycle
}

func (o LifecycleOverride) String() string {
	if o.Name == "" {
		return o.Task + "=" + string(o.Lifecycle)
	}
	return o.Task + "/" + o.Name + "=" + string(o.Lifecycle)
}

// LifecycleOverrides are in the order in which they were written.
type LifecycleOverrides []LifecycleOverride

// Find returns the entry for one task of the resource with that name: the last one that has a matching name, or else the
// last one without a name, or else Sync.
func (all LifecycleOverrides) Find(task, name string) LifecycleOverride {
	found := LifecycleOverride{Task: task, Lifecycle: Sync}
	for _, o := range all {
		if o.Task == task && (o.Name == "" && found.Name == "" || o.Name != "" && MatchName(o.Name, name)) {
			found = o
		}
	}
	return found
}

// Of returns the entry for a field of a resource, by its JSON name. The empty field stands for creating and deleting it.
func (all LifecycleOverrides) Of(ref Ref, field string) LifecycleOverride {
	var task string
	for _, t := range tasks {
		if t.Kind == ref.Kind && (slices.Contains(t.Fields, field) || t.Fields == nil && task == "") {
			task = t.Name
		}
	}
	return all.Find(task, ref.Name)
}

// Manages reports whether Quorate may create and delete the resource.
func (all LifecycleOverrides) Manages(ref Ref) bool { return all.Of(ref, "").Lifecycle.Manages() }

// MatchName reports whether a name equals a pattern in which * stands for any characters.
func MatchName(pattern, name string) bool {
	if !strings.Contains(pattern, "*") {
		return pattern == name
	}
	matched, _ := regexp.MatchString("^"+strings.ReplaceAll(regexp.QuoteMeta(pattern), `\*`, ".*")+"$", name) // only invalid UTF-8 fails
	return matched
}
