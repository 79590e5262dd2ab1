package etcdclient

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorate/quorate/internal/etcdstatus"
)

// maintenanceTimeout bounds a compaction or a defragmentation. Both read the whole database, which can have 8 GiB.
const maintenanceTimeout = 5 * time.Minute

// commitsUntilFree is an upper bound for the commits after which a member's status counts compacted pages as free. bbolt keeps
// them for older read transactions, and updates its statistics one commit later. Under NOSPACE nothing else commits.
const commitsUntilFree = 6

// The errors of Compact, Defragment and Disarm do not repeat their arguments: the caller's message starts with the operation, the
// etcd cluster and, for Defragment, the member.

// Compact drops the history before a revision, and returns when every member has finished. compacted is false if
// that history was gone already.
func (p Prober) Compact(ctx context.Context, cluster etcdstatus.Cluster, revision int64) (compacted bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, maintenanceTimeout)
	defer cancel()

	s := p.connect(ctx, cluster)
	defer s.close()

	if len(s.connectErrors) > 0 {
		name := slices.Min(slices.Collect(maps.Keys(s.connectErrors)))
		return false, fmt.Errorf("connect to member %s: %w", name, s.connectErrors[name])
	}

	// A physical compaction waits only on the member that gets the request, and commits there even if there is nothing to
	// compact.
	for range commitsUntilFree {
		for _, name := range s.reachedMembers() {
			_, err := s.clients[name].Compact(ctx, revision, clientv3.WithCompactPhysical())
			if errors.Is(err, rpctypes.ErrCompacted) {
				continue
			}
			if err != nil {
				return false, fmt.Errorf("member %s: %s", name, trimGRPCError(err))
			}
			compacted = true
		}
	}
	return compacted, nil
}

// Defragment rewrites the database of one member, which serves no requests meanwhile. The member continues even if ctx ends.
func (p Prober) Defragment(ctx context.Context, cluster etcdstatus.Cluster, member string) error {
	ctx, cancel := context.WithTimeout(ctx, maintenanceTimeout)
	defer cancel()

	cluster.Members = []etcdstatus.Member{findMember(cluster, member)}
	s := p.connect(ctx, cluster)
	defer s.close()

	if err := s.connectErrors[member]; err != nil {
		return err
	}
	client, reached := s.clients[member]
	if !reached {
		return errors.New("it has no running instance")
	}

	// The client's own Defragment would open another connection.
	maintenance := etcdserverpb.NewMaintenanceClient(client.ActiveConnection())
	if _, err := maintenance.Defragment(ctx, &etcdserverpb.DefragmentRequest{}); err != nil {
		return errors.New(trimGRPCError(err))
	}
	return nil
}

// Disarm clears the NOSPACE alarms of those member ids, and no other alarm.
func (p Prober) Disarm(ctx context.Context, cluster etcdstatus.Cluster, ids []uint64) error {
	s := p.connect(ctx, cluster)
	defer s.close()

	ctx, cancel := context.WithTimeout(ctx, time.Duration(len(ids)+1)*p.requestTimeout())
	defer cancel()

	// An alarm belongs to the whole cluster, so one member that answers is enough.
	lastErr := errNoMemberReachable
	for _, name := range s.reachedMembers() {
		err := disarmNoSpace(ctx, s.clients[name], ids)
		if err == nil {
			return nil
		}
		lastErr = fmt.Errorf("member %s: %w", name, err)
	}
	return lastErr
}

func disarmNoSpace(ctx context.Context, client *clientv3.Client, ids []uint64) error {
	for _, id := range ids {
		alarm := &clientv3.AlarmMember{MemberID: id, Alarm: etcdserverpb.AlarmType_NOSPACE}
		if _, err := client.AlarmDisarm(ctx, alarm); err != nil {
			return errors.New(trimGRPCError(err))
		}
	}
	return nil
}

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
