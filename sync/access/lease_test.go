package access

import (
	"testing"
	"time"

	"github.com/quorate/quorate/sync/state/lease"
	"github.com/quorate/quorate/sync/status"
)

func TestTheLeaseShowsWhetherAServiceRuns(t *testing.T) {
	now := time.Now()
	earlier := now.Add(-2 * time.Minute)
	holder := lease.Holder{Host: "quorate-1"}
	for name, c := range map[string]struct {
		record lease.Record
		want   status.Service
	}{
		"the standby has taken over": {
			record: lease.Record{Holder: holder, Renewed: now},
			want:   status.Service{State: status.ServiceRunning, Host: "quorate-1"},
		},
		"it has shut down": {
			record: lease.Record{Holder: holder, Renewed: now, Released: true},
			want:   status.Service{State: status.ServiceStopped, Host: "quorate-1", LastSeen: now},
		},
		"it has died": {
			record: lease.Record{Holder: holder, Renewed: earlier},
			want:   status.Service{State: status.ServiceStopped, Host: "quorate-1", LastSeen: earlier},
		},
		"the lease was deleted": {
			record: lease.Record{Released: true},
			want:   status.Service{State: status.ServiceStopped, Host: "quorate-0"},
		},
	} {
		c.record.Seconds = lease.DefaultDuration.Seconds()
		if got := withLeader(status.Service{State: status.ServiceRunning, Host: "quorate-0"}, c.record); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
