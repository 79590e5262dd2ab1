package controlplane

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/quorate/quorate/apply/controlplane/etcdclient"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// An Observer reads the current state of one cluster's control plane. It changes nothing. A plan is minutes old when its last
// step runs, so the quorum check before a node's removal uses a new observation instead of the plan's.
type Observer struct {
	Cluster string
	Reader  Reader
	// Etcd is nil if the members cannot be reached. Their health is then unknown.
	Etcd Etcd
	// Nodes is nil without access to Kubernetes.
	Nodes Nodes
	// Rolling holds the rolling-update settings of each group. They say whether a single control-plane node may have downtime.
	Rolling map[topology.Ref]topology.RollingUpdate
	Now     func() time.Time
}

// A Reader makes read-only AWS calls.
type Reader interface {
	// Facts describes the Auto Scaling groups with the given names, their instances, and the given volumes and load balancers.
	Facts(ctx context.Context, groups []string, volumes, balancers []topology.Ref) (Facts, error)
	// Impaired reports whether the EC2 status checks of an instance fail.
	Impaired(ctx context.Context, instance string) (bool, error)

	// LastLaunch returns the group's most recent attempt to launch an instance.
	LastLaunch(ctx context.Context, group string) (repair.Launch, error)
	// ZoneDown reports whether the state of the availability zone is anything but "available".
	ZoneDown(ctx context.Context, zone string) (bool, error)
	// DescribeState returns the EC2 state of an instance, or [repair.StateNotListed]. ended is when its shutdown began, if EC2 reports that.
	DescribeState(ctx context.Context, instance string) (state string, ended time.Time, err error)
}

// Etcd probes the health of etcd members. [etcdclient.Prober] implements it.
type Etcd interface {
	// Observe probes every member twice, with a short pause, and returns one report per cluster in the given order. A member
	// that could not be reached is never reported as healthy.
	Observe(ctx context.Context, clusters []etcdclient.Cluster) []etcdclient.Report
}

// Nodes reads the state of nodes from Kubernetes. [kube.Cluster] implements it.
type Nodes interface {
	// Nodes lists the nodes by EC2 instance id.
	Nodes(ctx context.Context) (map[string]kube.Node, error)
	// Readiness checks the API server on a node. The result is independent evidence about the etcd members on that node.
	Readiness(ctx context.Context, node string) kube.Readiness
}

// Observe returns the current status of the control plane. It makes four AWS describe calls, plus one per load balancer of the
// control plane. etcd is probed last, because quorum decisions need the freshest data.
func (o Observer) Observe(ctx context.Context, want topology.Topology) (Status, error) {
	s := Status{rolling: o.Rolling}
	for _, group := range topology.ControlPlaneGroups(want) {
		if len(group.Zones) > 0 {
			s.Nodes = append(s.Nodes, Node{Group: group.Ref(), Zone: group.Zones[0], wanted: group})
		}
	}
	slices.SortFunc(s.Nodes, func(a, b Node) int {
		return cmp.Or(cmp.Compare(a.Zone, b.Zone), topology.CompareRefs(a.Group, b.Group))
	})
	if len(s.Nodes) > 0 {
		if err := o.readAWSAndKubernetes(ctx, &s, want); err != nil {
			return Status{}, fmt.Errorf("observe the control plane: %w", err)
		}
		o.assignMembers(&s, want)
	}
	s.probeTargets = s.buildProbeTargets()
	o.probeEtcd(ctx, &s)
	o.collectHealthChecks(ctx, s)
	if s.isStale() { // the other health checks were slow, so the etcd reports are too old to use
		o.probeEtcd(ctx, &s)
	}
	s.addEtcdChecks()
	s.deriveReadiness()
	s.At = o.Now()
	return s, nil
}

// probeEtcd stores new etcd reports in s, and the time of the probe.
func (o Observer) probeEtcd(ctx context.Context, s *Status) {
	if o.Etcd == nil {
		s.Etcd = unreachableReports(s.probeTargets)
	} else {
		s.Etcd = o.Etcd.Observe(ctx, s.probeTargets)
	}
	s.probedAt = time.Now()
	if s.ReadOnly() {
		s.ignoreKubernetes()
	}
}

// readAWSAndKubernetes queries both concurrently. A Kubernetes error is recorded in the status and not returned, because the
// instance that is about to be replaced may be its cause.
func (o Observer) readAWSAndKubernetes(ctx context.Context, s *Status, want topology.Topology) error {
	var groups []string
	var volumes, balancers []topology.Ref
	for _, n := range s.Nodes {
		groups = append(groups, n.Group.Name)
		balancers = append(balancers, balancersOf(n.wanted)...)
	}
	for _, v := range topology.EtcdVolumes(want) {
		volumes = append(volumes, v.Ref())
	}
	return awsapi.RunConcurrently(func() (err error) {
		s.facts, err = o.Reader.Facts(ctx, groups, volumes, topology.SortRefs(balancers))
		return err
	}, func() (err error) {
		if o.Nodes == nil {
			return nil
		}
		if s.kubeNodes, err = o.Nodes.Nodes(ctx); err != nil {
			s.kubeNodes = map[string]kube.Node{}
			s.kubeError = printable.WithoutDialErrors(err.Error())
		}
		return nil
	})
}

// assignMembers assigns the etcd members to nodes, and then checks each node's instance in AWS and Kubernetes.
func (o Observer) assignMembers(s *Status, want topology.Topology) {
	volumesByGroup := topology.EtcdVolumesByGroup(want, func(v topology.Volume) topology.Ref { return s.facts.attachedGroup(v.Ref()) })
	for i := range s.Nodes {
		n := &s.Nodes[i]
		for _, v := range volumesByGroup[n.Group] {
			port, peer := etcdclient.MemberEndpoints(o.Cluster, v.EtcdCluster, v.Member)
			n.Members = append(n.Members, Member{Etcd: v.EtcdCluster, Name: v.Member, Volume: v.Ref(), port: port, peer: peer})
		}
		slices.SortStableFunc(n.Members, func(a, b Member) int { return cmp.Compare(a.Etcd, b.Etcd) })
		s.checkInstance(n)
	}
	s.setBalancerStates()
}

// buildProbeTargets groups the members of all nodes by etcd cluster. The clusters are sorted by name.
func (s Status) buildProbeTargets() []etcdclient.Cluster {
	var clusters []etcdclient.Cluster
	for _, n := range s.Nodes {
		for _, m := range n.Members {
			i := slices.IndexFunc(clusters, func(c etcdclient.Cluster) bool { return c.Name == m.Etcd })
			if i < 0 {
				i = len(clusters)
				clusters = append(clusters, etcdclient.Cluster{Name: m.Etcd})
			}
			member := etcdclient.Member{Name: m.Name, Zone: n.Zone, Peer: m.peer}
			if n.Address.IsValid() {
				member.Instance = n.Instance
				member.Address = netip.AddrPortFrom(n.Address, m.port)
			}
			clusters[i].Members = append(clusters[i].Members, member)
		}
	}
	slices.SortFunc(clusters, func(a, b etcdclient.Cluster) int { return cmp.Compare(a.Name, b.Name) })
	return clusters
}

// unreachableReports returns reports in which the health of every member is unknown.
func unreachableReports(clusters []etcdclient.Cluster) []etcdclient.Report {
	reports := make([]etcdclient.Report, len(clusters))
	for i, c := range clusters {
		reports[i] = etcdclient.Report{Cluster: quorum.Cluster{Name: c.Name}, Reasons: map[string]string{}}
		for _, m := range c.Members {
			reports[i].Members = append(reports[i].Members, quorum.Member{Name: m.Name, Zone: m.Zone})
			reports[i].Reasons[m.Name] = "it cannot be reached from here"
		}
	}
	return reports
}
