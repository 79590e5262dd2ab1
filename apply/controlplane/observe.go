package controlplane

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/quorate/quorate/apply/controlplane/etcdclient"
	"github.com/quorate/quorate/apply/controlplane/quorum"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// An Observer checks the control plane of one cluster as it is now, and can change nothing. A plan is minutes old when its
// last step runs, so the gate never goes by the plan's facts.
type Observer struct {
	Cluster string
	Reader  Reader
	// Etcd is nil if the members cannot be reached; all of them are unknown then.
	Etcd Etcd
	// Nodes is nil without access to Kubernetes.
	Nodes Nodes
	// Rolling is the pace of each group; the gate lets an only control-plane node go if that allows downtime.
	Rolling map[topology.Ref]topology.RollingUpdate
	Now     func() time.Time
}

// A Reader asks AWS, by calls that change nothing.
type Reader interface {
	// Facts asks for all that is known at once; groups are names.
	Facts(ctx context.Context, groups []string, volumes, balancers []topology.Ref) (Facts, error)
	// Impaired reports that EC2's own checks of an instance fail.
	Impaired(ctx context.Context, instance string) (bool, error)

	// LastLaunch is the newest attempt of a group to make an instance.
	LastLaunch(ctx context.Context, group string) (repair.Launch, error)
	// ZoneDown reports that AWS calls the zone anything but available.
	ZoneDown(ctx context.Context, zone string) (bool, error)
	// StateOf is EC2's state of an instance, or [repair.NotShown], and when it was told to end, if EC2 says.
	StateOf(ctx context.Context, instance string) (state string, ended time.Time, err error)
}

// Etcd asks etcd members how they are; [etcdclient.Prober] does it over the network.
type Etcd interface {
	// Observe asks every member of every etcd cluster, twice a moment apart, and reports in the same order. A member that
	// could not be reached is unknown, which is never healthy.
	Observe(ctx context.Context, clusters []etcdclient.Cluster) []etcdclient.Report
}

// Nodes knows the instances as Kubernetes does; [kube.Cluster] does.
type Nodes interface {
	// Nodes lists the nodes by EC2 instance id.
	Nodes(ctx context.Context) (map[string]kube.Node, error)
	// Readiness asks the API server of a node, a second witness to the etcd members beside it.
	Readiness(ctx context.Context, node string) kube.Readiness
}

// Observe takes four describing calls, and one for each load balancer in front of the control plane; and asks every etcd
// member twice, last, for that is what a majority depends on.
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
		if err := o.ask(ctx, &s, want); err != nil {
			return Status{}, fmt.Errorf("observe the control plane: %w", err)
		}
		o.seat(&s, want)
	}
	s.asked = s.members()
	o.askEtcd(ctx, &s)
	if o.hear(ctx, s); s.old() { // a slow witness must not make old answers of etcd count as new
		o.askEtcd(ctx, &s)
	}
	s.hearMembers()
	s.conclude()
	s.At = o.Now()
	return s, nil
}

func (o Observer) askEtcd(ctx context.Context, s *Status) {
	if o.Etcd == nil {
		s.Etcd = unreached(s.asked)
	} else {
		s.Etcd = o.Etcd.Observe(ctx, s.asked)
	}
	if s.known = time.Now(); s.ReadOnly() {
		s.ignoreKubernetes()
	}
}

// ask asks AWS and Kubernetes side by side. That Kubernetes does not answer is a fact and no error: the instance that is to
// be replaced may be why.
func (o Observer) ask(ctx context.Context, s *Status, want topology.Topology) error {
	var groups []string
	var volumes, balancers []topology.Ref
	for _, n := range s.Nodes {
		groups, balancers = append(groups, n.Group.Name), append(balancers, balancersOf(n.wanted)...)
	}
	for _, v := range topology.EtcdVolumes(want) {
		volumes = append(volumes, v.Ref())
	}
	return awsapi.Together(func() (err error) {
		s.facts, err = o.Reader.Facts(ctx, groups, volumes, topology.SortRefs(balancers))
		return err
	}, func() (err error) {
		if o.Nodes == nil {
			return nil
		}
		if s.joined, err = o.Nodes.Nodes(ctx); err != nil {
			s.joined, s.silent = map[string]kube.Node{}, printable.WithoutDialErrors(err.Error())
		}
		return nil
	})
}

// seat finds out which members are on which node, and how AWS and Kubernetes find its instance.
func (o Observer) seat(s *Status, want topology.Topology) {
	seats := topology.SeatsOf(want, func(v topology.Volume) topology.Ref { return s.facts.holder(v.Ref()) })
	for i := range s.Nodes {
		n := &s.Nodes[i]
		for _, v := range seats[n.Group] {
			port, peer := etcdclient.Place(o.Cluster, v.EtcdCluster, v.Member)
			n.Members = append(n.Members, Member{Etcd: v.EtcdCluster, Name: v.Member, Volume: v.Ref(), port: port, peer: peer})
		}
		slices.SortStableFunc(n.Members, func(a, b Member) int { return cmp.Compare(a.Etcd, b.Etcd) })
		s.examine(n)
	}
	s.weigh()
}

// members gathers those of all nodes by etcd cluster, sorted by name.
func (s Status) members() []etcdclient.Cluster {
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
				member.Instance, member.Address = n.Instance, netip.AddrPortFrom(n.Address, m.port)
			}
			clusters[i].Members = append(clusters[i].Members, member)
		}
	}
	slices.SortFunc(clusters, func(a, b etcdclient.Cluster) int { return cmp.Compare(a.Name, b.Name) })
	return clusters
}

// unreached are the reports on members that cannot be reached.
func unreached(clusters []etcdclient.Cluster) []etcdclient.Report {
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
