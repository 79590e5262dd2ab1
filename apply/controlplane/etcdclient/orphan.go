package etcdclient

import (
	"context"
	"errors"
	"slices"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
)

// orphans are the ids of the members that have raised the alarm CORRUPT and are members no longer. The id 0 is no member's:
// etcd uses it when it cannot tell whose data is wrong.
func (v view) orphans(raised alarms) (ids []uint64) {
	for id, alarm := range raised.byMember {
		if id != 0 && alarm == etcdserverpb.AlarmType_CORRUPT.String() && !slices.ContainsFunc(v.members, func(l listed) bool { return l.id == id }) {
			ids = append(ids, id)
		}
	}
	return ids
}

// DisarmOrphanedAlarms disarms the CORRUPT alarms of members that a majority no longer lists. All other alarms stay.
func (p Prober) DisarmOrphanedAlarms(ctx context.Context, c Cluster) error {
	s := p.connect(ctx, c)
	defer s.close()
	raised := s.alarms(ctx, s.round(ctx))
	now := agreed(s.round(ctx)) // after the alarms, so that it has every member that could have raised one
	leader, reachable := s.clients[now.name(now.leader)]
	if now.none() || !reachable {
		return errors.New("no majority agrees on a leader that can be reached")
	}
	ctx, cancel := context.WithTimeout(ctx, p.patience())
	defer cancel()
	for _, id := range now.orphans(raised) {
		request := &etcdserverpb.AlarmRequest{Action: etcdserverpb.AlarmRequest_DEACTIVATE, MemberID: id, Alarm: etcdserverpb.AlarmType_CORRUPT}
		if _, err := etcdserverpb.NewMaintenanceClient(leader.ActiveConnection()).Alarm(ctx, request); err != nil {
			return err
		}
	}
	return raised.err
}
