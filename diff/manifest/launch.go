package manifest

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/yamldoc"
)

// LaunchSettings has all that the manifests say about a new node of one group: a hash of each value, by the path of its field, such
// as kubelet.maxPods. A path has no name of a cluster or a group, so the same edit is recognized wherever it is made. Each item of a
// list has its own path, such as hooks[audit].manifest. The settings are stored, and hold no value but names and instance types.
type LaunchSettings map[string]string

// instanceTypePrefix begins the path of each instance type, whether machineType or a mixed instances policy names it.
const instanceTypePrefix = "instance type "

// InstanceTypeOf returns the instance type that a path of [LaunchSettings] stands for, if any.
func InstanceTypeOf(path string) (instanceType string, isType bool) {
	return strings.CutPrefix(path, instanceTypePrefix)
}

// Fields that are in none of these lists count for every node, so a field of a newer kops is covered.
var (
	// groupFieldsBesideLaunch say how many nodes a group has and where, or reach its running nodes too.
	groupFieldsBesideLaunch = []string{
		"autoscale", "autoscalePriority", "capacityRebalance", "cloudLabels", "externalLoadBalancers", "instanceProtection",
		"maxInstanceLifetime", "maxSize", "minSize", "nodeLabels", "role", "rollingUpdate", "subnets", "suspendProcesses", "warmPool", "zones",
	}
	// clusterFieldsBesideLaunch describe other resources of AWS, or addons.
	clusterFieldsBesideLaunch = []string{
		"additionalNetworkCIDRs", "additionalPolicies", "api", "awsLoadBalancerController", "certManager", "channel", "cloudLabels",
		"clusterAutoscaler", "configBase", "externalDns", "externalPolicies", "iam", "karpenter", "kubernetesApiAccess", "metricsServer",
		"networkCIDR", "networkID", "nodePortAccess", "nodeProblemDetector", "nodeTerminationHandler", "podIdentityWebhook",
		"rollingUpdate", "snapshotController", "sshAccess", "subnets", "warmPool",
	}
	// controlPlaneFields reach no worker, so a worker cannot prove them.
	controlPlaneFields = []string{
		"addons", "authentication", "authorization", "encryptionConfig", "etcdClusters", "kubeAPIServer", "kubeControllerManager",
		"kubeScheduler", "masterKubelet", "serviceAccountIssuerDiscovery",
	}
)

// LaunchSettings returns those of a group, or none if there is no such group.
func (m Parsed) LaunchSettings(group string) LaunchSettings {
	settings := LaunchSettings{}
	ofGroup, exists := Fields(m.Groups[group]["spec"])
	if !exists {
		return settings
	}
	role := normalizeRole(yamldoc.String(ofGroup, "role"))

	// The group's fields come last, because they override the cluster's. A bastion is no node of Kubernetes, and gets none of those.
	ofCluster, _ := Fields(m.Cluster["spec"])
	for field, value := range ofCluster {
		isForOthers := role == "Bastion" || (role == "Node" && slices.Contains(controlPlaneFields, field))
		if !isForOthers && !slices.Contains(clusterFieldsBesideLaunch, field) {
			settings.add(field, value, role)
		}
	}
	for field, value := range ofGroup {
		if field != "machineType" && !slices.Contains(groupFieldsBesideLaunch, field) {
			settings.add(field, value, role)
		}
	}

	// The types of a mixed instances policy take the place of machineType.
	mixed, _ := yamldoc.Value(ofGroup, "mixedInstancesPolicy", "instances").([]any)
	for _, instanceType := range mixed {
		settings.Set(fmt.Sprint(instanceTypePrefix, instanceType), true)
	}
	if types := yamldoc.String(ofGroup, "machineType"); len(mixed) == 0 && types != "" {
		for instanceType := range strings.SplitSeq(types, ",") {
			settings.Set(instanceTypePrefix+strings.TrimSpace(instanceType), true)
		}
	}
	return settings
}

// Set records a value under a path.
func (s LaunchSettings) Set(path string, value any) { s[path] = hashValue(value) }

func hashValue(value any) string {
	return fmt.Sprintf("%.5x", sha256.Sum256(fmt.Append(nil, value))) // fmt prints maps in key order
}

// add records the leaves of a value, without the items of lists that are for other roles.
func (s LaunchSettings) add(path string, value any, role string) {
	fields, _ := Fields(value)
	items, isList := value.([]any)

	switch {
	case path == "mixedInstancesPolicy.instances", strings.HasSuffix(path, "].roles"): // they decide which settings there are
		return
	case len(fields) > 0:
		for key, field := range fields {
			s.add(path+"."+key, field, role)
		}
	case isList:
		for _, item := range items {
			if !isForRole(item, role) {
				continue
			}

			if name := yamldoc.String(item, "name"); name != "" {
				s.add(path+"["+name+"]", item, role)
			} else {
				s.Set(path+"["+hashValue(item)+"]", true)
			}
		}
	default:
		s.Set(path, value)
	}
}

// isForRole reports whether an item of a list, such as a hook or a file asset, reaches the nodes of a role.
func isForRole(item any, role string) bool {
	roles, _ := yamldoc.Value(item, "roles").([]any)
	return len(roles) == 0 || slices.ContainsFunc(roles, func(listed any) bool { return normalizeRole(fmt.Sprint(listed)) == role })
}

func normalizeRole(role string) string {
	if role == "Master" || role == "control-plane" {
		return "ControlPlane"
	}
	return role
}
