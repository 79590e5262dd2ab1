package actual

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

// A ControlPlane is what AWS, etcd and Kubernetes reported about the control plane at one moment. actual/health assesses it.
type ControlPlane struct {
	At time.Time
	// ProbedAt is when etcd was probed, by the local clock. The age of the observation counts from it.
	ProbedAt time.Time
	// Hosts has one entry for each expected control-plane group, sorted by zone and name.
	Hosts []Host
	// Endpoints are the addresses of the etcd members, and Reports their answers. Both are sorted by etcd cluster.
	Endpoints []etcdstatus.Cluster
	Reports   []etcdstatus.Report
	AWS       Resources
	KubeNodes Nodes
	// WantedEtcdVersion is the version that etcd is expected to run, such as 3.6.12. It is empty without a plan.
	WantedEtcdVersion string
}

// A Host is a control-plane group with its instance.
type Host struct {
	Group topology.AutoScalingGroup
	// Instance is zero unless the group has exactly one, and that is pending or running.
	Instance Instance
	// Volumes are those of its etcd members, sorted by etcd cluster.
	Volumes []topology.Volume
	// Unjoined are those of the volumes whose members are being added to a running etcd cluster, and cannot have joined it yet.
	Unjoined []topology.Ref
	// APIServer and StatusCheck are read only for an instance that may be broken.
	APIServer   kube.Readiness
	StatusCheck StatusCheck
}

// A StatusCheck is the result of EC2's instance and system status checks, or why it is unknown.
type StatusCheck struct {
	Impaired bool
	Err      error
}

// IsStale reports whether the observation is too old to justify an AWS call that removes capacity. A permit expires
// [awscall.PermitTTL] after the probe, and half of that time is reserved for the call itself.
func (c ControlPlane) IsStale() bool { return time.Since(c.ProbedAt) > awscall.PermitTTL/2 }

// Compact returns a copy without the Kubernetes nodes, which is small enough to keep for each cluster of a fleet.
func (c ControlPlane) Compact() ControlPlane {
	c.KubeNodes.ByInstance = nil
	return c
}

// EndpointsOf returns the addresses at which the members of an etcd cluster were probed. An unknown cluster has no members.
func (c ControlPlane) EndpointsOf(etcd string) etcdstatus.Cluster {
	if i := slices.IndexFunc(c.Endpoints, func(e etcdstatus.Cluster) bool { return e.Name == etcd }); i >= 0 {
		return c.Endpoints[i]
	}
	return etcdstatus.Cluster{Name: etcd}
}

// EtcdByVolumeID maps the ID of each etcd volume to the name of its etcd cluster.
func (c ControlPlane) EtcdByVolumeID() map[string]string {
	names := map[string]string{}
	for _, host := range c.Hosts {
		for _, volume := range host.Volumes {
			names[c.AWS.Volumes[volume.Ref()].ID] = volume.EtcdCluster
		}
	}
	return names
}

// ReadControlPlane reads only the control plane, as the quorum gate does before each removal. It makes three describe calls,
// plus one per load balancer. A failure of etcd or Kubernetes is part of the result, and no error.
func (o Observer) ReadControlPlane(ctx context.Context, want topology.Topology, ids topology.Bindings) (*ControlPlane, error) {
	return o.readControlPlane(ctx, want, ids, o.rereadNodes)
}

// readControlPlane probes etcd last, because quorum decisions need the freshest data.
func (o Observer) readControlPlane(
	ctx context.Context,
	want topology.Topology,
	ids topology.Bindings,
	readNodes func(ctx context.Context, instances []string) Nodes,
) (*ControlPlane, error) {
	plane := &ControlPlane{WantedEtcdVersion: topology.EtcdVersion(want)}
	if len(topology.ControlPlaneGroups(want)) > 0 {
		resources, err := o.AWS.ControlPlane(ctx, want, ids)
		if err != nil {
			return nil, fmt.Errorf("observe the control plane: %w", err)
		}
		plane.AWS = resources
	}

	var instances []string
	for _, group := range plane.AWS.Groups {
		for _, instance := range group.Instances {
			instances = append(instances, instance.ID)
		}
	}
	plane.KubeNodes = readNodes(ctx, instances)

	plane.Hosts = listHosts(want, plane.AWS)
	for i, host := range plane.Hosts {
		plane.Hosts[i].Unjoined = o.listUnjoined(ctx, host, plane.AWS)
	}

	plane.Endpoints = listEndpoints(o.Cluster, plane.Hosts)
	o.probeEtcd(ctx, plane)

	for i, host := range plane.Hosts {
		if plane.mayBeBroken(host) {
			plane.Hosts[i].APIServer = o.askAPIServer(ctx, plane.KubeNodes, host.Instance.ID)
			plane.Hosts[i].StatusCheck = o.AWS.StatusChecks(ctx, host.Instance.ID)[host.Instance.ID]
		}
	}

	if plane.IsStale() { // those checks were slow
		o.probeEtcd(ctx, plane)
	}
	return plane, nil
}

// listHosts pairs each desired control-plane group with its instance and its etcd volumes.
func listHosts(want topology.Topology, live Resources) (hosts []Host) {
	volumes := topology.EtcdVolumesByGroup(want, func(v topology.Volume) topology.Ref { return live.attachedGroup(v.Ref()) })
	for _, group := range topology.ControlPlaneGroups(want) {
		if len(group.Zones) == 0 {
			continue
		}

		group.BootFiles = nil // they are large, and a host is kept between probes
		host := Host{Group: group, Volumes: volumes[group.Ref()]}
		slices.SortStableFunc(host.Volumes, func(a, b topology.Volume) int { return cmp.Compare(a.EtcdCluster, b.EtcdCluster) })
		if active := live.Groups[group.Name].ActiveInstances(); len(active) == 1 {
			host.Instance = live.Instances[active[0].ID]
		}
		hosts = append(hosts, host)
	}

	slices.SortFunc(hosts, func(a, b Host) int {
		return cmp.Or(cmp.Compare(a.Group.Zones[0], b.Group.Zones[0]), cmp.Compare(a.Group.Name, b.Group.Name))
	})
	return hosts
}

// listEndpoints returns the addresses of the members of each etcd cluster. A member whose host has no instance has none.
func listEndpoints(cluster string, hosts []Host) (clusters []etcdstatus.Cluster) {
	members := map[string][]etcdstatus.Member{}
	for _, host := range hosts {
		for _, volume := range host.Volumes {
			port, peer := etcdstatus.MemberEndpoints(cluster, volume.EtcdCluster, volume.Member)
			member := etcdstatus.Member{Name: volume.Member, Zone: host.Group.Zones[0], Peer: peer}
			if host.Instance.Address.IsValid() {
				member.Instance = host.Instance.ID
				member.Address = netip.AddrPortFrom(host.Instance.Address, port)
			}
			members[volume.EtcdCluster] = append(members[volume.EtcdCluster], member)
		}
	}

	for _, name := range slices.Sorted(maps.Keys(members)) {
		clusters = append(clusters, etcdstatus.Cluster{Name: name, Members: members[name]})
	}
	return clusters
}

// probeEtcd asks the etcd members for their health, and records when it did.
func (o Observer) probeEtcd(ctx context.Context, plane *ControlPlane) {
	if o.Etcd == nil {
		plane.Reports = unreachableReports(plane.Endpoints)
	} else {
		plane.Reports = o.Etcd.Observe(ctx, plane.Endpoints)
	}
	plane.ProbedAt = time.Now()
	plane.At = o.Now()
}

// unreachableReports returns reports in which the health of every member is unknown.
func unreachableReports(clusters []etcdstatus.Cluster) []etcdstatus.Report {
	reports := make([]etcdstatus.Report, 0, len(clusters))
	for _, cluster := range clusters {
		report := etcdstatus.Report{EtcdCluster: topology.EtcdCluster{Name: cluster.Name}, Reasons: map[string]string{}}
		for _, member := range cluster.Members {
			report.Members = append(report.Members, topology.EtcdMember{Name: member.Name, Zone: member.Zone})
			report.Reasons[member.Name] = "it cannot be reached from here"
		}
		reports = append(reports, report)
	}
	return reports
}

// mayBeBroken reports whether further checks of an instance are worth their requests: its kubelet or a load balancer fails, or
// an etcd member does while neither of those works.
func (c ControlPlane) mayBeBroken(host Host) bool {
	isReady := c.KubeNodes.ByInstance[host.Instance.ID].Ready
	switch {
	case host.Instance.ID == "":
		return false
	case c.KubeNodes.AreKnown() && !isReady, c.hasTargetState(host, TargetUnhealthy):
		return true
	case isReady, c.hasTargetState(host, TargetHealthy):
		return false
	}
	return !c.runsAllMembers(host)
}

func (c ControlPlane) hasTargetState(host Host, state TargetState) bool {
	return slices.ContainsFunc(BalancersOf(host.Group), func(ref topology.Ref) bool {
		return c.AWS.Targets[ref][host.Instance.ID] == state
	})
}

// runsAllMembers reports whether the host has all its volumes attached, and etcd reports all its members as healthy.
func (c ControlPlane) runsAllMembers(host Host) bool {
	for _, volume := range host.Volumes {
		isHealthy := func(m topology.EtcdMember) bool { return m.Name == volume.Member && m.Health == topology.MemberHealthy }
		runs := func(r etcdstatus.Report) bool {
			return r.Name == volume.EtcdCluster && slices.ContainsFunc(r.Members, isHealthy)
		}
		if !c.AWS.Volumes[volume.Ref()].IsAttachedTo(host.Instance.ID) || !slices.ContainsFunc(c.Reports, runs) {
			return false
		}
	}
	return true
}

// apiServerTimeout bounds the readiness check of one API server.
const apiServerTimeout = 5 * time.Second

// askAPIServer checks the readiness of the API server on an instance, through another API server.
func (o Observer) askAPIServer(ctx context.Context, nodes Nodes, instance string) kube.Readiness {
	if !nodes.AreKnown() {
		return kube.Readiness{}
	}

	ctx, cancel := context.WithTimeout(ctx, apiServerTimeout)
	defer cancel()
	return o.Kubernetes.Readiness(ctx, cmp.Or(nodes.ByInstance[instance].Name, instance))
}
