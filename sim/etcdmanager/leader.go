package etcdmanager

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	cycleInterval  = 10 * time.Second
	backupInterval = 15 * time.Minute
	// lostAfter is how long a member is ill before another may take its place.
	lostAfter = time.Minute
	// patience bounds the questions of one cycle, in wall time.
	patience = 10 * time.Second
)

// leadership is what a manager knows as leader of the managers, which has nothing to do with etcd's own. It
// keeps it when another leads for a while.
type leadership struct {
	spec     clusterSpec
	commands []command
	followed map[string]bool // names of managers that have acknowledged it; nil before it leads
	healthy  map[uint64]time.Time
	backups  int
	backedUp time.Time
}

// view is what the leader sees in one cycle.
type view struct {
	managers []report
	members  []*etcdserverpb.Member // as etcd lists them; none without a majority
	healthy  map[uint64]bool
	client   *clientv3.Client // of a member that serves; nil if none does
}

// control leads whenever this manager's name is the first of those that run.
func (m *Manager) control(ctx context.Context) {
	for last := ""; ; {
		if err := m.cycle(ctx); err != nil && ctx.Err() == nil && err.Error() != last {
			last = err.Error()
			m.log.Warn("the leader of the managers is stuck", "error", last)
		}
		if m.Wait(ctx, cycleInterval) != nil {
			return
		}
	}
}

// steps are tried in this order, and the first that does something ends the cycle.
var steps = []func(*Manager, context.Context, view) (done bool, err error){
	(*Manager).found,
	(*Manager).restore,
	(*Manager).backUpWhenDue,
	(*Manager).liftQuarantine,
	(*Manager).addMember,
	(*Manager).removeSurplus,
	(*Manager).removeLost,
	(*Manager).upgrade,
}

func (m *Manager) cycle(ctx context.Context) error {
	managers := m.group.all()
	if len(managers) == 0 || managers[0] != m {
		return nil
	}
	m.group.leading.Lock()
	defer m.group.leading.Unlock()
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if !m.lead.follow(managers) {
		return m.takeLead(managers)
	}
	v := m.observe(ctx, managers)
	for _, step := range steps {
		if done, err := step(m, ctx, v); done || err != nil {
			return err
		}
	}
	return nil
}

// follow says whether all managers are known. A name never seen before ends the leadership.
func (l *leadership) follow(managers []*Manager) bool {
	for _, m := range managers {
		if !l.followed[m.name] {
			return false
		}
	}
	return true
}

// takeLead reads what is wanted. That is done here and not in every cycle, so a new wish alone changes nothing.
func (m *Manager) takeLead(managers []*Manager) error {
	spec, err := m.readSpec()
	if err != nil {
		return err
	}
	if err := m.readCommands(); err != nil {
		return err
	}
	m.lead.spec, m.lead.followed, m.lead.healthy = spec, map[string]bool{}, map[uint64]time.Time{}
	for _, other := range managers {
		m.lead.followed[other.name] = true
	}
	return nil
}

// observe asks all managers, and tells them the names of the others.
func (m *Manager) observe(ctx context.Context, managers []*Manager) view {
	v := view{healthy: map[uint64]bool{}}
	hosts := map[string]netip.Addr{}
	for _, other := range managers {
		hosts[other.flags.host(other.name)] = other.at(0).Addr()
	}
	serving := map[string]bool{}
	for _, other := range managers {
		other.know(hosts)
		r := other.report()
		v.managers = append(v.managers, r)
		serving[r.name] = r.healthy
		if v.client == nil && r.healthy {
			v.list(ctx, r)
		}
	}
	now := time.Now()
	for _, member := range v.members {
		v.healthy[member.ID] = serving[member.Name]
		if _, known := m.lead.healthy[member.ID]; !known || serving[member.Name] {
			m.lead.healthy[member.ID] = now
		}
	}
	return v
}

func (v *view) list(ctx context.Context, r report) {
	client := r.client()
	if client == nil {
		return
	}
	if list, err := client.MemberList(ctx); err == nil {
		v.client, v.members = client, list.Members
	}
}

func (v view) healthyMembers() (n int) {
	for _, healthy := range v.healthy {
		if healthy {
			n++
		}
	}
	return n
}

func majority(n int) int { return n/2 + 1 }

// found begins a new cluster where the store does not say that there was one. Whatever runs is stopped, and
// its data taken aside. It takes a majority of the managers; the others join later.
func (m *Manager) found(_ context.Context, v view) (bool, error) {
	created, err := m.created()
	if created || err != nil {
		return false, err
	}
	if m.lead.spec, err = m.readSpec(); err != nil {
		return false, err
	}
	if majority(len(v.managers)) < majority(m.lead.spec.MemberCount) {
		return true, nil
	}
	if err := m.createCluster(v, m.lead.spec); err != nil {
		return false, err
	}
	return true, m.markCreated()
}

// createCluster starts an empty, quarantined etcd cluster on the managers that run.
func (m *Manager) createCluster(v view, spec clusterSpec) error {
	token := newToken()
	first := v.managers[:min(spec.MemberCount, len(v.managers))]
	peers := map[string]string{}
	for _, r := range first {
		peers[r.name] = m.flags.peerURL(r.name)
	}
	for _, r := range v.managers {
		if err := r.retire(); err != nil {
			return err
		}
	}
	for _, r := range first {
		begin := state{Token: token, New: true, Quarantined: true, Version: spec.EtcdVersion, Peers: peers}
		if err := r.restart(func(s *state) { *s = begin }); err != nil {
			return err
		}
	}
	m.log.Info("founded an etcd cluster", "members", len(first))
	return nil
}

// newToken is the name of a new etcd cluster.
func newToken() string {
	random := make([]byte, 16)
	_, _ = rand.Read(random) // never fails
	return base64.RawURLEncoding.EncodeToString(random)
}

func (m *Manager) backUpWhenDue(ctx context.Context, v view) (bool, error) {
	if v.client == nil || time.Since(m.lead.backedUp) < m.Wall(backupInterval) {
		return false, nil
	}
	return false, m.backup(ctx, v)
}

// liftQuarantine lets API servers write once a majority of the wanted members is healthy. Until then nothing
// else happens.
func (m *Manager) liftQuarantine(_ context.Context, v view) (done bool, err error) {
	for _, r := range v.managers {
		if !r.state.Quarantined {
			continue
		}
		if v.healthyMembers() < majority(m.lead.spec.MemberCount) {
			return true, nil
		}
		done = true
		if err := r.restart(func(s *state) { s.Quarantined, s.New = false, false }); err != nil {
			return done, err
		}
	}
	return done, nil
}

// addMember makes an idle manager's member one of the cluster, one in a cycle. It has a vote from the start.
func (m *Manager) addMember(ctx context.Context, v view) (bool, error) {
	if len(v.members) >= m.lead.spec.MemberCount {
		return false, nil
	}
	if len(v.members) == 0 {
		return true, errors.Join(m.readCommands(), errors.New("no member answers, and an etcd cluster was here before: its volumes have to come back, or a backup has to be restored"))
	}
	for _, idle := range v.managers {
		if !idle.state.idle() {
			continue
		}
		if v.healthyMembers() < majority(len(v.members)) {
			return true, errors.New("a member cannot be added without a majority")
		}
		if err := m.backup(ctx, v); err != nil {
			return true, err
		}
		return true, m.join(ctx, v, idle)
	}
	return true, nil // there is no manager yet whose member it could be
}

func (m *Manager) join(ctx context.Context, v view, idle report) error {
	url := m.flags.peerURL(idle.name)
	if _, err := v.client.MemberAdd(ctx, []string{url}); err != nil {
		return fmt.Errorf("add member %s: %w", idle.name, err)
	}
	begin := state{Version: m.lead.spec.EtcdVersion, Peers: map[string]string{idle.name: url}}
	for _, member := range v.members {
		begin.Peers[member.Name] = member.PeerURLs[0]
	}
	for _, r := range v.managers {
		if !r.state.idle() {
			begin.Token = r.state.Token
		}
	}
	m.log.Info("added a member", "name", idle.name)
	if err := idle.restart(func(s *state) { *s = begin }); err != nil {
		return err
	}
	// etcd starts only with the members that are listed. It has done so long before the next cycle, ten seconds
	// later; here cycles are short, and etcd takes as long as ever.
	for !idle.report().healthy && pause(ctx, probeInterval) == nil {
	}
	return nil
}

// removeSurplus shrinks the cluster by an ill member or else by any. Removed members still count as
// configured while their managers live, so more may go than should: that is how it is.
func (m *Manager) removeSurplus(ctx context.Context, v view) (bool, error) {
	configured := 0
	for _, r := range v.managers {
		if !r.state.idle() {
			configured++
		}
	}
	if configured <= m.lead.spec.MemberCount {
		return false, nil
	}
	victim := v.members[0]
	for _, member := range v.members {
		if !v.healthy[member.ID] {
			victim = member
		}
	}
	return true, m.remove(ctx, v, victim)
}

func (m *Manager) remove(ctx context.Context, v view, victim *etcdserverpb.Member) error {
	if err := m.backup(ctx, v); err != nil {
		return err
	}
	m.log.Info("removes a member", "name", victim.Name)
	_, err := v.client.MemberRemove(ctx, victim.ID)
	return err
}

// removeLost makes room for a member whose volume was lost: its manager is there again, with an empty volume of
// the same name. Nothing else is ever removed from a cluster that is not too large.
func (m *Manager) removeLost(ctx context.Context, v view) (bool, error) {
	if m.lead.spec.MemberCount < 3 || v.healthyMembers() < majority(len(v.members)) {
		return false, nil
	}
	var lost []*etcdserverpb.Member
	for _, r := range v.managers {
		for _, member := range v.members {
			if r.state.Quarantined {
				return false, nil
			}
			if r.fresh && member.Name == r.name && time.Since(m.lead.healthy[member.ID]) >= m.Wall(lostAfter) {
				lost = append(lost, member)
			}
		}
	}
	if len(lost) != 1 {
		return false, nil
	}
	return true, m.remove(ctx, v, lost[0])
}

// upgrade restarts one member in a cycle with another version, in place, while all are healthy. The etcd that
// runs here stays the same; what can be seen is which member restarts when.
func (m *Manager) upgrade(ctx context.Context, v view) (bool, error) {
	for _, r := range v.managers {
		if r.state.idle() || r.state.Version == m.lead.spec.EtcdVersion {
			continue
		}
		if v.healthyMembers() < m.lead.spec.MemberCount {
			return true, errors.New("an upgrade waits until all members are healthy")
		}
		if err := m.backup(ctx, v); err != nil {
			return true, err
		}
		return true, r.restart(func(s *state) { s.Version = m.lead.spec.EtcdVersion })
	}
	return false, nil
}
