package health

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// evidence is the state of a cluster according to AWS, etcd and Kubernetes, together with what Quorate is doing to it.
type evidence struct {
	// Cluster has the time, the instances, the nodes and the pods. Only the system-critical pods are assessed.
	Cluster
	// Groups are the observed Auto Scaling groups.
	Groups []topology.AutoScalingGroup
	// Desired is the desired capacity of each group, and Surges how much of that a rollout has added.
	Desired, Surges map[topology.Ref]int
	// LaunchedVersions has the number of the launch template version that each group launches.
	LaunchedVersions map[topology.Ref]string
	// Workloads are the controllers of the system-critical pods.
	Workloads []kube.Workload
	// ControlPlane is empty if there is none, or if it was not observed for lack of credentials.
	ControlPlane []nodeEvidence
	Etcd         []etcdEvidence
	// KubernetesError is the reason why the API did not respond. If it is set, Nodes, Pods and Workloads are ignored.
	KubernetesError string
	// IsAPIDown is set if that is because the API gives no answer at all, as opposed to a refusal.
	IsAPIDown bool
	// NoKubernetesAccess and NoEtcdAccess are set if Quorate has no credentials.
	NoKubernetesAccess, NoEtcdAccess bool
	// DownZones are the zones of unhealthy control-plane nodes for which AWS reports an outage. ZonesUnread is set if AWS was not
	// asked, as in a probe.
	DownZones   []string
	ZonesUnread bool
	// Routes are the default routes of the instances.
	Routes actual.DefaultRoutes
	Settings
}

// Settings are what an observation is compared with.
type Settings struct {
	// Rolling says how long a new instance of each group may take to become ready. It may be nil.
	Rolling map[topology.Ref]topology.RollingUpdate
	// MinSizes has the minimum size that was last applied to each group, also to one that AWS no longer has. It may be nil.
	MinSizes map[topology.Ref]int
	// Pools are the groups of Karpenter, as the state store had them when it was last read. HasReadPools is false until then.
	Pools        []topology.NodePool
	HasReadPools bool
	// BootRevisions identifies what each group launched in the last plan, apart from tags and labels. It may be nil.
	BootRevisions map[topology.Ref]string
	// EtcdVersion is the version that the state store asked for when it was last read, such as 3.6.12. It is empty if unknown.
	EtcdVersion string
	// CanProbeEtcd is set if Quorate has a client certificate for etcd.
	CanProbeEtcd bool
	Outcome      Outcome
	Intent       Intent
}

// An Outcome has the load balancers, evicted workloads and checks that have less than before a write. Package watch finds them.
type Outcome struct{ Findings, Pending []condition.Condition }

// Intent describes the changes that Quorate is deliberately making to a cluster.
type Intent struct {
	// Downtime is set while the cluster is being stopped, is stopped, or is being restored or deleted.
	Downtime condition.Condition
	// Changing is true from when Quorate starts to apply a change until it has verified the cluster's health afterwards.
	Changing bool
	// Groups are the Auto Scaling groups from which that change has taken a node, or to which it adds one.
	Groups []topology.Ref
	// Irreversible is set if a revert cannot undo that change.
	Irreversible bool
	// Deadline is when the change must have made progress. It excuses no node after that. It is zero if it is unknown.
	Deadline time.Time
}

// nodeEvidence is the instance of one control-plane group.
type nodeEvidence struct {
	Group topology.Ref
	Zone  string
	// Instance is empty if the group has none.
	Instance string
	Launched time.Time
	// Leaving is when Quorate began to take it out of service; zero if it did not.
	Leaving time.Time
	// Faults are the problems that AWS and etcd report for the node. An etcd member with unknown health is not a fault.
	Faults []condition.Condition
	// IsNew is true if the node only exists in the manifests: it has no instance, and etcd lists none of its members.
	IsNew bool
	// HasVolumes is true if all of the node's etcd volumes are attached to its instance.
	HasVolumes bool
	// UnresponsiveInEtcd names an etcd cluster that has quorum, and whose member on this node does not answer.
	UnresponsiveInEtcd string
}

// collectEvidence reduces an observation to the facts that [assess] needs.
func collectEvidence(seen actual.Observation, settings Settings) evidence {
	kubernetes := seen.Kubernetes
	collected := evidence{
		Cluster:            ClusterOf(seen),
		Settings:           settings,
		Groups:             topology.Of[topology.AutoScalingGroup](seen.Topology),
		Desired:            seen.Facts.Desired,
		Surges:             map[topology.Ref]int{},
		LaunchedVersions:   seen.Facts.LaunchedVersions,
		Workloads:          kubernetes.Workloads,
		NoKubernetesAccess: !kubernetes.Nodes.HasAccess,
		NoEtcdAccess:       true,
		ZonesUnread:        seen.Groups == nil,
		Routes:             seen.Facts.DefaultRoutes,
	}
	for ref := range seen.Facts.Desired {
		collected.Surges[ref] = seen.CountSurge(ref)
	}
	collected.Intent = withRolloutMarks(collected.Intent, seen.State, collected.Rolling)
	if seen.ControlPlane == nil {
		return collected
	}

	collected.Intent.Groups = slices.Concat(collected.Intent.Groups, listRejoiningGroups(seen, settings.Rolling))

	plane := AssessControlPlane(*seen.ControlPlane, settings.Rolling)
	collected.NoEtcdAccess = !settings.CanProbeEtcd && !plane.HasHealthyMember()
	collected.IsAPIDown = plane.isAPIDown()
	collected.Etcd = plane.summarizeAllEtcd()
	for i, etcd := range collected.Etcd {
		if lost, losesQuorum := topology.CountLostVolumes(seen.Topology, etcd.Name); losesQuorum {
			collected.Etcd[i].LostVolumes = lost
		}
	}

	for _, node := range plane.Nodes {
		if seen.Groups[node.Group].ZoneDown {
			collected.DownZones = append(collected.DownZones, node.Zone)
		}

		collected.ControlPlane = append(collected.ControlPlane, nodeEvidence{
			Group:              node.Group,
			Zone:               node.Zone,
			Instance:           node.Instance,
			Launched:           node.Launched,
			Leaving:            node.Leaving,
			Faults:             node.Faults,
			IsNew:              plane.isNew(node),
			HasVolumes:         node.HasVolumes(),
			UnresponsiveInEtcd: plane.findSilentMember(node),
		})
	}

	if plane.ReadOnly() {
		collected.KubernetesError = condition.Of(condition.EtcdReadOnly).String() // kubelets cannot update their nodes
	} else if err := errors.Join(kubernetes.Err, kubernetes.WorkloadsErr); err != nil {
		collected.KubernetesError = printable.WithoutDialErrors(err.Error())
	}
	return collected
}

// ClusterOf returns the instances, nodes and pods of an observation.
func ClusterOf(seen actual.Observation) Cluster {
	return Cluster{
		At:        seen.At,
		Instances: seen.Instances,
		Nodes:     seen.Kubernetes.Nodes.ByInstance,
		Pods:      seen.Kubernetes.Pods,
	}
}

// isNew reports whether the node has no instance, and none of its members is in a member list yet. It is false unless every etcd
// cluster has returned its list.
func (cp ControlPlane) isNew(node Node) bool {
	for _, report := range cp.Etcd {
		isListed := func(m Member) bool { return m.Etcd == report.Name && slices.Contains(report.Listed, m.Name) }
		if report.Listed == nil || slices.ContainsFunc(node.Members, isListed) {
			return false
		}
	}
	return node.Instance == "" && len(cp.Etcd) > 0
}

// withRolloutMarks adds to intent, which describes the disruption that Quorate causes on purpose, the active rollouts that are
// recorded in Auto Scaling group tags, whichever process started them. A held group replaces no node, so its mark excuses none.
func withRolloutMarks(intent Intent, state actual.State, rolling map[topology.Ref]topology.RollingUpdate) Intent {
	for _, group := range topology.Of[topology.AutoScalingGroup](state.Topology) {
		if !state.Facts.Marks[group.Ref()].IsRolling || rolling[group.Ref()].Held {
			continue
		}

		intent.Changing = true
		intent.Groups = append(slices.Clip(intent.Groups), group.Ref())
	}
	return intent
}

// listRejoiningGroups returns the control-plane groups whose first instance after the replacement of an etcd member is starting. That
// leaves no tag on the group, so a process that has just taken over knows it only from the retired volume.
func listRejoiningGroups(seen actual.Observation, rolling map[topology.Ref]topology.RollingUpdate) (groups []topology.Ref) {
	for _, retired := range seen.Facts.RetiredVolumes {
		for _, host := range seen.ControlPlane.Hosts {
			hadIt := slices.ContainsFunc(host.Volumes, func(volume topology.Volume) bool { return volume.Name == retired.Name })
			isRecent := seen.At.Sub(retired.At) < rolling[host.Group.Ref()].RecoveryLimit()
			isStarting := host.Instance.ID != "" && !host.Instance.HasReadyAfterTag
			if hadIt && isRecent && isStarting {
				groups = append(groups, host.Group.Ref())
			}
		}
	}
	return groups
}

// An index sorts the instances and pods once, so that no check searches all of them for each group, workload or failure.
type index struct {
	// members is [Cluster.Members] by instance ID. workers are those outside the control plane.
	members map[string]topology.Instance
	workers []topology.Instance
	// owned has the members of each group or pool. active leaves out those that were detached to be replaced.
	owned, active map[topology.Ref][]topology.Instance
	// pods is keyed by NAMESPACE/KIND/NAME.
	pods map[string]podCounts
}

// podCounts counts the pods of one workload.
type podCounts struct {
	// wanted is 0 if the controller is unknown.
	wanted int
	// ready leaves out the pods of failed nodes, which stay ready for a while.
	ready int
	// live have neither ended nor are terminating. created are those of them that are newer than the previous report.
	live, created int
}

func buildIndex(observed evidence, previousAt time.Time) index {
	built := index{
		members: map[string]topology.Instance{},
		owned:   map[topology.Ref][]topology.Instance{},
		active:  map[topology.Ref][]topology.Instance{},
		pods:    countPods(observed, previousAt),
	}

	for _, instance := range observed.Members() {
		built.members[instance.ID] = instance
		if instance.Role != topology.ControlPlane {
			built.workers = append(built.workers, instance)
		}

		attachedTo := cmp.Or(instance.Group, instance.Pool)
		built.active[attachedTo] = append(built.active[attachedTo], instance)
		built.owned[instance.Owner()] = append(built.owned[instance.Owner()], instance)
	}
	return built
}

func countPods(observed evidence, previousAt time.Time) map[string]podCounts {
	isNodeReady := map[string]bool{}
	for _, node := range observed.Nodes {
		isNodeReady[node.Name] = node.Ready
	}

	all := map[string]podCounts{}
	for _, workload := range observed.Workloads {
		all[workload.ID()] = podCounts{wanted: workload.Replicas}
	}

	for _, pod := range observed.Pods {
		if !pod.Ready && pod.Problem == "" {
			continue
		}

		counts := all[pod.Workload]
		counts.live++
		if pod.Ready && isNodeReady[pod.Node] {
			counts.ready++
		}
		if pod.Created.After(previousAt) {
			counts.created++
		}
		all[pod.Workload] = counts
	}
	return all
}
