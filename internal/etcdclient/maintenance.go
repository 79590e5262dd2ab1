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
