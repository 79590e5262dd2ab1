package schedule

import (
	"fmt"
	"strings"
	"time"

	"github.com/robfig/cron/v3"
)

// driftSchedule is a cron expression for drift checks, as written and parsed.
type driftSchedule struct {
	text  string
	times cron.Schedule
}

// parseDriftSchedule parses the cron expression zoned, which is text with an optional time zone in front. Errors quote text.
func parseDriftSchedule(text, zoned string) (driftSchedule, error) {
	times, err := cron.ParseStandard(zoned)
	if err != nil {
		return driftSchedule{}, fmt.Errorf(
			"drift schedule %q: %w; write a cron expression such as \"*/10 * * * *\", or \"@every 10m\"", text, err)
	}
	if times.Next(time.Now()).IsZero() { // a zero time would always be due
		return driftSchedule{}, fmt.Errorf("drift schedule %q names a day that never comes", text)
	}
	return driftSchedule{text: text, times: times}, nil
}

// SetDriftSchedule gives a cluster its own cron schedule for drift checks, in UTC unless text names a time zone. If text is empty or
// invalid, the cluster is checked together with all others again. Setting the same text again changes nothing.
func (s *Schedule) SetDriftSchedule(cluster, text string) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.drift[cluster].text == text {
		return nil
	}

	delete(s.drift, cluster)
	delete(s.due, driftCheckOf(cluster))
	if text == "" {
		return nil
	}

	zoned := text
	if !strings.Contains(text, "TZ=") {
		zoned = "CRON_TZ=UTC " + text
	}
	own, err := parseDriftSchedule(text, zoned)
	if err != nil {
		return err
	}

	s.drift[cluster] = own
	s.scheduleDriftCheck(cluster)
	return nil
}

// NextDriftCheck returns the time of the cluster's next drift check.
func (s *Schedule) NextDriftCheck(cluster string) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, own := s.drift[cluster]; !own {
		cluster = allClusters
	}
	return s.due[driftCheckOf(cluster)]
}

// scheduleDriftCheck sets the time of the next drift check. Jitter only adds time, so the same cron time cannot fire twice. The
// caller must hold s.mu.
func (s *Schedule) scheduleDriftCheck(cluster string) {
	times := s.drift[cluster].times
	next := times.Next(time.Now())
	interval := times.Next(next).Sub(next)
	jitter := s.randomJitter(min(s.cfg.DriftJitter, interval/jitterDivisor))
	s.setDue(driftCheckOf(cluster), next.Add(jitter))
}
