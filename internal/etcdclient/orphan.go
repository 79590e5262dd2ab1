package etcdclient

import (
	"context"
	"errors"
	"slices"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
)

// orphanedAlarmIDs returns the IDs of removed members whose CORRUPT alarm is still raised. It skips ID 0, which etcd uses when
// it cannot tell whose data is wrong.
func (v consensus) orphanedAlarmIDs(raised alarms) (ids []uint64) {
	for id, alarm := range raised.byMember {
		if id != 0 && alarm == etcdserverpb.AlarmType_CORRUPT.String() &&
			!slices.ContainsFunc(v.members, func(l memberEntry) bool { return l.id == id }) {
			ids = append(ids, id)
		}
	}
	return ids
}

// DisarmOrphanedAlarms disarms the CORRUPT alarms of members that a majority no longer lists. All other alarms stay.
func (p Prober) DisarmOrphanedAlarms(ctx context.Context, c Cluster) error {
	s := p.connect(ctx, c)
	defer s.close()

	raised := s.readAlarms(ctx, s.probeAll(ctx))
	current := findConsensus(s.probeAll(ctx)) // after the alarms, so that it has every member that could have raised one
	leader, reachable := s.clients[current.memberName(current.leader)]
	if current.isZero() || !reachable {
		return errors.New("no majority agrees on a leader that can be reached")
	}

	ctx, cancel := context.WithTimeout(ctx, p.requestTimeout())
	defer cancel()
	for _, id := range current.orphanedAlarmIDs(raised) {
		request := &etcdserverpb.AlarmRequest{
			Action:   etcdserverpb.AlarmRequest_DEACTIVATE,
			MemberID: id,
			Alarm:    etcdserverpb.AlarmType_CORRUPT,
		}
		if _, err := etcdserverpb.NewMaintenanceClient(leader.ActiveConnection()).Alarm(ctx, request); err != nil {
			return err
		}
	}
	return raised.err
}
