package drift

import (
	"slices"
	"testing"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/topology"
)

func TestListNews(t *testing.T) {
	reported := Finding{Ref: topology.Queue{Name: "q"}.Ref(), Path: "policy", Have: "open", Mode: desired.ReportDrift}
	corrected := reported
	corrected.Mode = desired.FixDrift

	cause := &Event{By: "user/carl"}
	seen := map[string]Occurrence{reported.key(): {}}
	searching := History{Seen: seen, Traces: map[string]Trace{reported.key(): {}}}
	explained := History{Seen: seen, Traces: map[string]Trace{reported.key(): {Event: cause}}}

	for _, tt := range []struct {
		name          string
		before, after History
		findings      []Finding
		want          []News
	}{
		{
			name:     "drift that stays is news when it appears",
			after:    searching,
			findings: []Finding{reported},
			want:     []News{{Resource: "queue/q", Path: "policy", Have: "open"}},
		},
		{
			name:     "it is no news in the next check",
			before:   explained,
			after:    explained,
			findings: []Finding{reported},
		},
		{
			name:     "drift that is corrected is in the record of its correction",
			after:    explained,
			findings: []Finding{corrected},
		},
		{
			name:   "a cause is news after the correction",
			before: searching,
			after:  explained,
			want:   []News{{Resource: "queue/q", Path: "policy", Event: cause}},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := listNews(tt.before, tt.after, tt.findings); !slices.Equal(got, tt.want) {
				t.Errorf("listNews() = %+v, want %+v", got, tt.want)
			}
		})
	}
}
