package schedule

import "time"

// WaitInterval returns [Config.WaitInterval], or its default.
func (s *Schedule) WaitInterval() time.Duration { return s.cfg.WaitInterval }

// RequeueSoon is [Schedule.RequeueAfter] with a delay of [Config.WaitInterval].
func (s *Schedule) RequeueSoon(cluster string) time.Duration {
	return s.RequeueAfter(cluster, s.cfg.WaitInterval)
}

// maxUnreachableDoublings stretches the default of [Config.WaitInterval] to a little over five minutes.
const maxUnreachableDoublings = 6

// RequeueUnreachable is like [Schedule.RequeueSoon] for a cluster that did not answer. before is the number of earlier consecutive
// attempts that got no answer either; the delay doubles with each.
func (s *Schedule) RequeueUnreachable(cluster string, before int) time.Duration {
	delay := s.cfg.WaitInterval << min(before, maxUnreachableDoublings)
	delay = min(delay, s.cfg.MaxRetry)
	delay = max(delay, s.cfg.WaitInterval) // MaxRetry may be the shorter of the two
	return s.RequeueAfter(cluster, delay)
}

// RequeueAfter schedules a retry for a cluster that is waiting for something, and returns the delay including jitter. Waiting
// counts as progress, so it resets the count of failures.
func (s *Schedule) RequeueAfter(cluster string, delay time.Duration) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.failures, cluster)
	return s.retryIn(cluster, delay)
}

// RequeueAfterFailure schedules a retry for a cluster whose reconcile failed, and returns the delay. The delay doubles with each
// consecutive failure.
func (s *Schedule) RequeueAfterFailure(cluster string) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()

	delay := s.cfg.FirstRetry
	for range s.failures[cluster] {
		delay = min(2*delay, s.cfg.MaxRetry)
	}

	s.failures[cluster]++
	return s.retryIn(cluster, min(delay, s.cfg.MaxRetry))
}

// RequeueAt schedules a retry of the cluster at the given time, or immediately if that has already come. It replaces a retry that
// is not yet due, and resets the count of failures. Use it when an earlier reconcile could achieve nothing.
func (s *Schedule) RequeueAt(cluster string, moment time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.failures, cluster)
	s.setDue(retryOf(cluster), moment)
}

// RequeueNoLaterThan moves the cluster's next retry forward to the given time, but no closer than [Config.WaitInterval] from now.
func (s *Schedule) RequeueNoLaterThan(cluster string, moment time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if soonest := time.Now().Add(s.cfg.WaitInterval); moment.Before(soonest) {
		moment = soonest
	}
	if due, set := s.due[retryOf(cluster)]; !set || moment.Before(due) {
		s.setDue(retryOf(cluster), moment)
	}
}

// CancelRetry cancels the cluster's retry and resets its count of failures. Call it when a reconcile left nothing to do, or when the
// cluster is gone. A retry that is already due still fires.
func (s *Schedule) CancelRetry(cluster string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.failures, cluster)
	if retry := retryOf(cluster); !s.isDue(retry) {
		delete(s.due, retry)
	}
}

// retryIn schedules a retry and returns its delay. It adds up to 10% of jitter, so that clusters that failed together are not
// retried together. The caller must hold s.mu.
func (s *Schedule) retryIn(cluster string, delay time.Duration) time.Duration {
	delay += s.randomJitter(delay / jitterDivisor)
	s.setDue(retryOf(cluster), time.Now().Add(delay))
	return delay
}
