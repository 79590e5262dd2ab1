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
	// lostAfter is how long a member must be unhealthy before it may be replaced.
	lostAfter = time.Minute
	// cycleTimeout limits the requests of one cycle, in real time.
	cycleTimeout = 10 * time.Second
)

// leaderState is a manager's state as the leader of the managers, which is unrelated to etcd's raft leader. A manager keeps
// this state while another one leads.
type leaderState struct {
	spec         clusterSpec
	commands     []command
	acknowledged map[string]bool // the managers that have acknowledged this leader; nil until it first leads
	lastHealthy  map[uint64]time.Time
	backups      int
	lastBackup   time.Time
}

// view is what the leader sees in one cycle.
type view struct {
	managers []report
	members  []*etcdserverpb.Member // etcd's member list; empty without a majority
	healthy  map[uint64]bool
	client   *clientv3.Client // of a serving member; nil if there is none
}

// runLeaderLoop runs a cycle at every interval. A manager acts as the leader if its name sorts first among the running
// managers.
func (m *Manager) runLeaderLoop(ctx context.Context) {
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

// steps are tried in order. The first one that acts ends the cycle.
var steps = []func(*Manager, context.Context, view) (done bool, err error){
	(*Manager).bootstrap,
	(*Manager).restore,
	(*Manager).backUpWhenDue,
	(*Manager).liftQuarantine,
	(*Manager).addMember,
	(*Manager).removeSurplus,
	(*Manager).removeLost,
	(*Manager).upgrade,
}

func (m *Manager) cycle(ctx context.Context) error {
	managers := m.group.list()
	if len(managers) == 0 || managers[0] != m {
		return nil
	}
	m.group.leading.Lock()
	defer m.group.leading.Unlock()
	ctx, cancel := context.WithTimeout(ctx, cycleTimeout)
	defer cancel()
	if !m.lead.isAcknowledgedBy(managers) {
		return m.becomeLeader(managers)
	}
	v := m.observe(ctx, managers)
	for _, step := range steps {
		if done, err := step(m, ctx, v); done || err != nil {
			return err
		}
	}
	return nil
}

// isAcknowledgedBy reports whether all managers have acknowledged this leader. A new manager ends the leadership.
func (l *leaderState) isAcknowledgedBy(managers []*Manager) bool {
	for _, m := range managers {
		if !l.acknowledged[m.name] {
			return false
		}
	}
	return true
}

// becomeLeader reads the cluster spec and the commands. Ordinary cycles do not, so a changed spec alone has no effect.
func (m *Manager) becomeLeader(managers []*Manager) error {
	spec, err := m.readSpec()
	if err != nil {
		return err
	}
	if err := m.readCommands(); err != nil {
		return err
	}
	m.lead.spec, m.lead.acknowledged, m.lead.lastHealthy = spec, map[string]bool{}, map[uint64]time.Time{}
	for _, other := range managers {
		m.lead.acknowledged[other.name] = true
	}
	return nil
}

// observe collects the reports of all managers, and sends each the addresses of all.
func (m *Manager) observe(ctx context.Context, managers []*Manager) view {
	v := view{healthy: map[uint64]bool{}}
	hosts := map[string]netip.Addr{}
	for _, other := range managers {
		hosts[other.flags.host(other.name)] = other.hostAddr(0).Addr()
	}
	serving := map[string]bool{}
	for _, other := range managers {
		other.setHosts(hosts)
		r := other.report()
		v.managers = append(v.managers, r)
		serving[r.name] = r.healthy
		if v.client == nil && r.healthy {
			v.listMembers(ctx, r)
		}
	}
	now := time.Now()
	for _, member := range v.members {
		v.healthy[member.ID] = serving[member.Name]
		if _, known := m.lead.lastHealthy[member.ID]; !known || serving[member.Name] {
			m.lead.lastHealthy[member.ID] = now
		}
	}
	return v
}

func (v *view) listMembers(ctx context.Context, r report) {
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

// bootstrap creates a new cluster if the backup store has no marker of an earlier one. It stops any running members and moves
// their data to the trash. It needs a majority of the managers; the others join later.
func (m *Manager) bootstrap(_ context.Context, v view) (bool, error) {
	created, err := m.isCreated()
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

// createCluster starts an empty, quarantined etcd cluster on the running managers.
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
		initial := state{Token: token, New: true, Quarantined: true, Version: spec.EtcdVersion, Peers: peers}
		if err := r.restart(func(s *state) { *s = initial }); err != nil {
			return err
		}
	}
	m.log.Info("founded an etcd cluster", "members", len(first))
	return nil
}

// newToken returns a random token that identifies a new etcd cluster.
func newToken() string {
	random := make([]byte, 16)
	_, _ = rand.Read(random) // never fails
	return base64.RawURLEncoding.EncodeToString(random)
}

func (m *Manager) backUpWhenDue(ctx context.Context, v view) (bool, error) {
	if v.client == nil || time.Since(m.lead.lastBackup) < m.RealDuration(backupInterval) {
		return false, nil
	}
	return false, m.backup(ctx, v)
}

// liftQuarantine opens the client port to API servers once a majority of the desired members is healthy. Until then, it blocks
// all later steps.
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

// addMember adds the member of an idle manager to the cluster, at most one per cycle. The member is a voter from the start.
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
	return true, nil // no idle manager is available yet
}

func (m *Manager) join(ctx context.Context, v view, idle report) error {
	url := m.flags.peerURL(idle.name)
	if _, err := v.client.MemberAdd(ctx, []string{url}); err != nil {
		return fmt.Errorf("add member %s: %w", idle.name, err)
	}
	initial := state{Version: m.lead.spec.EtcdVersion, Peers: map[string]string{idle.name: url}}
	for _, member := range v.members {
		initial.Peers[member.Name] = member.PeerURLs[0]
	}
	for _, r := range v.managers {
		if !r.state.idle() {
			initial.Token = r.state.Token
		}
	}
	m.log.Info("added a member", "name", idle.name)
	if err := idle.restart(func(s *state) { *s = initial }); err != nil {
		return err
	}
	// Wait for the member, because etcd starts only if its peers match the member list. A real member starts long before the
	// next cycle, ten seconds later. Simulated cycles are shorter, but etcd starts no faster.
	for !idle.report().healthy && sleep(ctx, probeInterval) == nil {
	}
	return nil
}

// removeSurplus removes one member from an oversized cluster, preferably an unhealthy one. A removed member still counts as
// configured while its manager runs, so too many members may be removed. The real etcd-manager does the same.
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

// removeLost removes a member whose volume was lost, so that it can be added again. It does so when the member's manager is
// running with an empty volume of the same name. No other member is ever removed, unless the cluster is oversized.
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
			if r.unusedVolume && member.Name == r.name && time.Since(m.lead.lastHealthy[member.ID]) >= m.RealDuration(lostAfter) {
				lost = append(lost, member)
			}
		}
	}
	if len(lost) != 1 {
		return false, nil
	}
	return true, m.remove(ctx, v, lost[0])
}

// upgrade restarts one member per cycle with the desired version, while all members are healthy. Without [Config.Release],
// only the order and timing of the restarts are simulated.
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
