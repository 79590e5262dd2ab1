package etcdclient

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorate/quorate/internal/etcdstatus"
)

// alarms holds the raised alarms of a cluster by member ID, or the error from listing them.
type alarms struct {
	err      error
	byMember map[uint64]string // all but NOSPACE
	noSpace  []uint64
}

// readAlarms lists the alarms from the first voter that answers. The request goes through raft, so an answer also proves that a
// majority can commit. Asking the other members would add nothing.
func (s *session) readAlarms(ctx context.Context, answers round) alarms {
	lastErr := errors.New("no voting member has answered")
	for _, name := range s.reachedMembers() {
		isAnsweringVoter := answers[name].err == nil && !answers[name].learner
		if !isAnsweringVoter {
			continue
		}

		raised, err := s.listAlarms(ctx, s.clients[name])
		if err == nil {
			return raised
		}
		lastErr = fmt.Errorf("member %s did not list the alarms: %w", name, err)
	}
	return alarms{err: lastErr}
}

func (s *session) listAlarms(ctx context.Context, client *clientv3.Client) (alarms, error) {
	ctx, cancel := context.WithTimeout(ctx, s.prober.requestTimeout())
	defer cancel()

	response, err := client.AlarmList(ctx)
	if err != nil {
		return alarms{}, err
	}

	raised := alarms{byMember: map[uint64]string{}}
	for _, alarm := range response.Alarms {
		switch alarm.GetAlarm() {
		case etcdserverpb.AlarmType_NONE:
			continue
		case etcdserverpb.AlarmType_NOSPACE:
			raised.noSpace = append(raised.noSpace, alarm.GetMemberID())
		default:
			raised.byMember[alarm.GetMemberID()] = alarm.GetAlarm().String()
		}
	}
	return raised, nil
}

// orphanedAlarmIDs returns the IDs of removed members whose CORRUPT alarm is still raised. It skips ID 0, which etcd uses when
// it cannot tell whose data is wrong.
func (c consensus) orphanedAlarmIDs(raised alarms) []uint64 {
	var ids []uint64
	for id, alarm := range raised.byMember {
		isListed := slices.ContainsFunc(c.members, func(entry memberEntry) bool { return entry.id == id })
		if id != 0 && alarm == etcdserverpb.AlarmType_CORRUPT.String() && !isListed {
			ids = append(ids, id)
		}
	}
	return ids
}

// DisarmOrphanedAlarms disarms the CORRUPT alarms of members that a majority no longer lists. All other alarms stay.
func (p Prober) DisarmOrphanedAlarms(ctx context.Context, cluster etcdstatus.Cluster) error {
	s := p.connect(ctx, cluster)
	defer s.close()

	// The member list is read after the alarms, so that it has every member that could have raised one.
	raised := s.readAlarms(ctx, s.probeAll(ctx))
	current := findConsensus(s.probeAll(ctx))

	leaderName := current.memberName(current.leader)
	leader, reachable := s.clients[leaderName]
	if current.isZero() || !reachable {
		return errors.New("no majority agrees on a leader that can be reached")
	}
	if raised.err != nil {
		return raised.err
	}

	ctx, cancel := context.WithTimeout(ctx, p.requestTimeout())
	defer cancel()

	maintenance := etcdserverpb.NewMaintenanceClient(leader.ActiveConnection())
	for _, id := range current.orphanedAlarmIDs(raised) {
		request := &etcdserverpb.AlarmRequest{
			Action:   etcdserverpb.AlarmRequest_DEACTIVATE,
			MemberID: id,
			Alarm:    etcdserverpb.AlarmType_CORRUPT,
		}
		if _, err := maintenance.Alarm(ctx, request); err != nil {
			return fmt.Errorf("member %s did not disarm the alarm of removed member %x: %w", leaderName, id, err)
		}
	}
	return nil
}
