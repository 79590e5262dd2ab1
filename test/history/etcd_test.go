package history

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/keysample"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
)

const (
	// majority is that of three members.
	majority = 2
	// rejoinTime is how long etcd-manager takes to replace a member whose volume is empty.
	rejoinTime = time.Minute
)

// An etcdCluster is etcd together with its etcd-managers. The data lives on volumes: a member runs where its volume is attached.
type etcdCluster struct {
	name   string
	device string

	// id is zero until the cluster is created. Each restore increments it.
	id        uint64
	createdAt time.Time
	// data has the ID of the volume with each member's data, by member.
	data map[string]string
	// used has every volume that has ever had data. etcd-manager adds no member on such a volume.
	used   []string
	leader string

	backedUpAt time.Time
}

func (e *etcdCluster) backupStore(c *cluster) string {
	return c.configBase() + "/backups/etcd/" + e.name
}

// volumes returns the volumes that etcd-manager can find.
func (e *etcdCluster) volumes(c *cluster) []awssim.Volume {
	all := c.region.Volumes(topology.TagEtcdPrefix + e.name)
	return slices.DeleteFunc(all, func(v awssim.Volume) bool { return v.Tags[topology.OwnershipTag(c.name)] == "" })
}

// attachVolume attaches a volume of the instance's zone, unless another instance still has it.
func (e *etcdCluster) attachVolume(c *cluster, i *instance) {
	guest, hasBooted := c.guests.Load(i.ID)
	if !hasBooted || i.volumes[e.name] != "" {
		return
	}

	for _, v := range e.volumes(c) {
		if _, err := guest.(awssim.Guest).Attach(v.ID, e.device); err == nil {
			i.volumes[e.name] = v.ID
			return
		}
	}
}

// runsOn reports whether a member runs on the instance.
func (e *etcdCluster) runsOn(i *instance) bool {
	volume := i.volumes[e.name]
	return !i.isOff && i.deadMember != e.name && volume != "" && volume == e.data[zoneOf(i.group.name)]
}

func (e *etcdCluster) isLedBy(i *instance) bool {
	return e.runsOn(i) && zoneOf(i.group.name) == e.leader
}

// running returns the names of the members that run, sorted.
func (e *etcdCluster) running(c *cluster) (members []string) {
	for _, i := range c.instances {
		if e.runsOn(i) {
			members = append(members, zoneOf(i.group.name))
		}
	}
	slices.Sort(members)
	return members
}

func (e *etcdCluster) hasQuorum(c *cluster) bool { return len(e.running(c)) >= majority }

// manage does one cycle of etcd-manager, and elects a leader.
func (e *etcdCluster) manage(c *cluster) {
	managers := slices.DeleteFunc(slices.Clone(c.instances), func(i *instance) bool { return i.isOff || i.volumes[e.name] == "" })

	switch {
	case e.hasQuorum(c):
		e.replaceEmptyMembers(c, managers)
		e.backUpHourly(c)
	case len(managers) < majority:
		return
	case e.id == 0, e.takeRestoreCommand(c):
		e.create(c, managers)
	}

	if running := e.running(c); len(running) >= majority && !slices.Contains(running, e.leader) {
		e.leader = running[0]
	}
}

// backUpHourly stores as much of a backup as a listing shows. Without one, no upgrade would begin.
func (e *etcdCluster) backUpHourly(c *cluster) {
	if time.Since(e.backedUpAt) < time.Hour {
		return
	}

	e.backedUpAt = time.Now()
	backup := e.backedUpAt.UTC().Format(time.RFC3339) + "-000000"
	c.must(c.region.WriteObject(e.backupStore(c)+"/"+backup+"/_etcd_backup.meta", []byte("{}")))
}

func (e *etcdCluster) replaceEmptyMembers(c *cluster, managers []*instance) {
	for _, i := range managers {
		isEmpty := !slices.Contains(e.used, i.volumes[e.name])
		if isEmpty && time.Since(i.launchedAt) >= shortBoot+rejoinTime {
			c.logf("etcd %s gets a new member on %s", e.name, i.name)
			e.addMember(i)
		}
	}
}

func (e *etcdCluster) takeRestoreCommand(c *cluster) (found bool) {
	for _, url := range c.region.ListObjects(e.backupStore(c) + "/control/") {
		if strings.HasSuffix(url, "/_command.json") {
			c.must(c.region.RemoveObject(url))
			return true
		}
	}
	return false
}

func (e *etcdCluster) create(c *cluster, managers []*instance) {
	e.id++
	e.createdAt = time.Now()
	e.data = map[string]string{}
	for _, i := range managers {
		e.addMember(i)
	}
	c.logf("etcd %s starts as cluster %d", e.name, e.id)
}

func (e *etcdCluster) addMember(i *instance) {
	e.data[zoneOf(i.group.name)] = i.volumes[e.name]
	e.used = append(e.used, i.volumes[e.name])
}

// answers reports whether Quorate reaches a member on the instance, which may be nil. As with kops's security groups, the only
// route leads through the API, and the kubelet of the member's node.
func (e *etcdCluster) answers(c *cluster, i *instance) bool {
	return i != nil && c.isAPIUp() && i.isReady() && e.runsOn(i) && i.ID != c.faults.cutOff
}

// probe reports what [etcdclient.Prober] would.
func (e *etcdCluster) probe(c *cluster, members []etcdstatus.Member) etcdstatus.Report {
	report := etcdstatus.Report{
		EtcdCluster:  topology.EtcdCluster{Name: e.name},
		Reasons:      map[string]string{},
		Unresponsive: map[string]bool{},
	}

	answering := slices.DeleteFunc(slices.Clone(members), func(m etcdstatus.Member) bool { return !e.answers(c, c.instance(m.Instance)) })
	hasQuorum := len(answering) >= majority
	report.LeaderNamed = len(answering) > 0 && e.hasQuorum(c)
	if hasQuorum {
		report.ClusterID = e.id
		report.Leader = e.leader
		report.Listed = slices.Sorted(maps.Keys(e.data))
	}

	for _, m := range members {
		i := c.instance(m.Instance)
		health := topology.MemberUnhealthy
		switch {
		case m.Instance == "":
			report.Reasons[m.Name] = "it has no instance"
		case !e.answers(c, i):
			report.Reasons[m.Name] = "it does not answer"
			report.Unresponsive[m.Name] = true
		case !hasQuorum:
			report.Reasons[m.Name] = "no majority answers"
			report.Leaderless = !e.hasQuorum(c)
		default:
			health = topology.MemberHealthy
		}

		if m.Instance != "" && !hasQuorum {
			health = topology.MemberUnknown
		}
		report.Members = append(report.Members, topology.EtcdMember{Name: m.Name, Zone: m.Zone, Health: health})
	}
	return report
}

// etcdClient is the service's connection to the members.
type etcdClient struct{ *process }

// locate finds an etcd cluster by the instances of its members. Without any, all clusters give the same answers.
func (client etcdClient) locate(wanted etcdstatus.Cluster) (*cluster, *etcdCluster) {
	hostsMember := func(c *cluster) bool {
		return slices.ContainsFunc(wanted.Members, func(m etcdstatus.Member) bool { return c.instance(m.Instance) != nil })
	}
	c := cmp.Or(find(client.world.clusters, hostsMember), client.world.clusters[0])
	return c, find(c.etcd, func(e *etcdCluster) bool { return e.name == wanted.Name })
}

func (client etcdClient) Observe(_ context.Context, clusters []etcdstatus.Cluster) (reports []etcdstatus.Report) {
	client.world.mu.Lock()
	defer client.world.mu.Unlock()

	for _, wanted := range clusters {
		c, e := client.locate(wanted)
		reports = append(reports, e.probe(c, wanted.Members))
	}
	return reports
}

func (client etcdClient) TransferLeadership(_ context.Context, wanted etcdstatus.Cluster, member string, _ int) error {
	client.world.mu.Lock()
	defer client.world.mu.Unlock()
	if client.isDead() {
		return errKilled
	}

	c, e := client.locate(wanted)
	if !c.isAPIUp() {
		return errUnreachable
	}
	if e.leader != member {
		return nil
	}
	if i := c.instance(c.faults.cutOff); i != nil && e.isLedBy(i) {
		return errUnreachable
	}

	for _, other := range e.running(c) {
		if e.leader == member {
			e.leader = other
		}
	}
	c.reach("handover")
	c.fireTrigger()
	return nil
}

// FinishRestore finds no difference from the backup, because the members have no keys.
func (etcdClient) FinishRestore(context.Context, etcdstatus.Cluster, keysample.Sample) (etcdstatus.Restored, error) {
	return etcdstatus.Restored{}, nil
}
