package etcdmanager

import (
	"context"
	"slices"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
)

// OutOfSpace reports whether this manager belongs to the named etcd cluster, and that cluster has the NOSPACE alarm. It queries
// the member only if the manifest sets a quota, because no simulation fills the default of 2 GiB.
func (m *Manager) OutOfSpace(ctx context.Context, etcd string) bool {
	m.mu.Lock()
	member := m.member
	m.mu.Unlock()
	if member == nil || m.flags.Etcd != etcd || m.flags.quota == 0 {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	raised, err := member.client.AlarmList(ctx)
	return err == nil && slices.ContainsFunc(raised.Alarms, func(a *etcdserverpb.AlarmMember) bool { return a.GetAlarm() == etcdserverpb.AlarmType_NOSPACE })
}
