package history

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/etcdclient"
	"github.com/quorate/quorate/internal/keysample"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/topology"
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
}

func (e *etcdCluster) backupStore() string { return configBase + "/backups/etcd/" + e.name }

// volumes returns the volumes that etcd-manager can find.
func (e *etcdCluster) volumes(w *world) []awssim.Volume {
	return w.region.Volumes(topology.TagEtcdPrefix + e.name)
}

// attachVolume attaches a volume of the instance's zone, unless another instance still has it.
func (e *etcdCluster) attachVolume(w *world, i *instance) {
	guest, hasBooted := w.guests.Load(i.ID)
	if !hasBooted || i.volumes[e.name] != "" {
		return
	}

	for _, v := range e.volumes(w) {
		if _, err := guest.(awssim.Guest).Attach(v.ID, e.device); err == nil {
			i.volumes[e.name] = v.ID
			return
		}
	}
}

// runsOn reports whether a member runs on the instance.
func (e *etcdCluster) runsOn(i *instance) bool {
	volume := i.volumes[e.name]
	return !i.isOff && volume != "" && volume == e.data[zoneOf(i.group.name)]
}

// running returns the names of the members that run, sorted.
func (e *etcdCluster) running(w *world) (members []string) {
	for _, i := range w.instances {
		if e.runsOn(i) {
			members = append(members, zoneOf(i.group.name))
		}
	}
	slices.Sort(members)
	return members
}

func (e *etcdCluster) hasQuorum(w *world) bool { return len(e.running(w)) >= majority }

// manage does one cycle of etcd-manager, and elects a leader.
func (e *etcdCluster) manage(w *world) {
	managers := slices.DeleteFunc(slices.Clone(w.instances), func(i *instance) bool { return i.isOff || i.volumes[e.name] == "" })

	switch {
	case e.hasQuorum(w):
		e.replaceEmptyMembers(w, managers)
	case len(managers) < majority:
		return
	case e.id == 0, e.takeRestoreCommand(w):
		e.create(w, managers)
	}

	if running := e.running(w); len(running) >= majority && !slices.Contains(running, e.leader) {
		e.leader = running[0]
	}
}

func (e *etcdCluster) replaceEmptyMembers(w *world, managers []*instance) {
	for _, i := range managers {
		isEmpty := !slices.Contains(e.used, i.volumes[e.name])
		if isEmpty && time.Since(i.launchedAt) >= bootTime+rejoinTime {
			w.logf("etcd %s gets a new member on %s", e.name, i.name)
			e.addMember(i)
		}
	}
}

func (e *etcdCluster) takeRestoreCommand(w *world) (found bool) {
	for _, url := range w.region.ListObjects(e.backupStore() + "/control/") {
		if strings.HasSuffix(url, "/_command.json") {
			w.must(w.region.RemoveObject(url))
			return true
		}
	}
	return false
}

func (e *etcdCluster) create(w *world, managers []*instance) {
	e.id++
	e.createdAt = time.Now()
	e.data = map[string]string{}
	for _, i := range managers {
		e.addMember(i)
	}
	w.logf("etcd %s starts as cluster %d", e.name, e.id)
}

func (e *etcdCluster) addMember(i *instance) {
	e.data[zoneOf(i.group.name)] = i.volumes[e.name]
	e.used = append(e.used, i.volumes[e.name])
}

// answers reports whether Quorate reaches a member on the instance, which may be nil. As with kops's security groups, the only
// route leads through the API, and the kubelet of the member's node.
func (e *etcdCluster) answers(w *world, i *instance) bool {
	return i != nil && w.isAPIUp() && i.isReady() && e.runsOn(i) && i.ID != w.faults.cutOff
}

// probe reports what [etcdclient.Prober] would.
func (e *etcdCluster) probe(w *world, members []etcdclient.Member) etcdclient.Report {
	report := etcdclient.Report{
		EtcdCluster:  topology.EtcdCluster{Name: e.name},
		Reasons:      map[string]string{},
		Unresponsive: map[string]bool{},
	}

	answering := slices.DeleteFunc(slices.Clone(members), func(m etcdclient.Member) bool { return !e.answers(w, w.instance(m.Instance)) })
	hasQuorum := len(answering) >= majority
	if hasQuorum {
		report.ClusterID = e.id
		report.Leader = e.leader
		report.Listed = slices.Sorted(maps.Keys(e.data))
	}

	for _, m := range members {
		i := w.instance(m.Instance)
		health := topology.MemberUnhealthy
		switch {
		case m.Instance == "":
			report.Reasons[m.Name] = "it has no instance"
		case !e.answers(w, i):
			report.Reasons[m.Name] = "it does not answer"
			report.Unresponsive[m.Name] = true
		case !hasQuorum:
			report.Reasons[m.Name] = "no majority answers"
			report.Leaderless = !e.hasQuorum(w)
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

func (c etcdClient) cluster(name string) *etcdCluster {
	return find(c.world.etcd, func(e *etcdCluster) bool { return e.name == name })
}

func (c etcdClient) Observe(_ context.Context, clusters []etcdclient.Cluster) (reports []etcdclient.Report) {
	c.world.mu.Lock()
	defer c.world.mu.Unlock()

	for _, cluster := range clusters {
		reports = append(reports, c.cluster(cluster.Name).probe(c.world, cluster.Members))
	}
	return reports
}

func (c etcdClient) TransferLeadership(_ context.Context, cluster etcdclient.Cluster, member string, _ int) error {
	c.world.mu.Lock()
	defer c.world.mu.Unlock()
	if c.isDead() {
		return errKilled
	}
	if !c.world.isAPIUp() {
		return errUnreachable
	}

	e := c.cluster(cluster.Name)
	if i := c.world.instance(c.world.faults.cutOff); i != nil && e.runsOn(i) && zoneOf(i.group.name) == e.leader && e.leader == member {
		return errUnreachable
	}

	for _, other := range e.running(c.world) {
		if e.leader == member {
			e.leader = other
		}
	}
	return nil
}

// FinishRestore finds no difference from the backup, because the members have no keys.
func (etcdClient) FinishRestore(context.Context, etcdclient.Cluster, keysample.Sample) (etcdclient.Restored, error) {
	return etcdclient.Restored{}, nil
}
