package etcdclient

import (
	"context"
	"errors"
	"fmt"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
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
