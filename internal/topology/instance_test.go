package topology

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestParseRelabel(t *testing.T) {
	for name, tc := range map[string]struct {
		value string
		want  Relabel
	}{
		"a finished change has only a version": {
			value: "version=2",
			want:  Relabel{Version: "2"},
		},
		"an unfinished change has its stage": {
			value: "version=1 pending=2,3 began=2027-01-02T03:04:05Z tagged=3 labeled=2027-01-02T03:05:00Z",
			want: Relabel{
				Version: "1",
				Pending: []string{"2", "3"},
				Began:   time.Date(2027, 1, 2, 3, 4, 5, 0, time.UTC),
				Tagged:  "3",
				Labeled: time.Date(2027, 1, 2, 3, 5, 0, 0, time.UTC),
			},
		},
		"a version that EC2 would reject voids the record":  {value: "version=$Latest"},
		"a pending version that is no number does the same": {value: "version=1 pending=2,x"},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := ParseRelabel(tc.value)
			if isDamaged := tc.value != "" && tc.want.Version == ""; (err != nil) != isDamaged {
				t.Errorf("the error is %v, want one: %t", err, isDamaged)
			}

			if d := cmp.Diff(tc.want, got); d != "" {
				t.Errorf("record (-want +got):\n%s", d)
			}
			if got.Version != "" && got.String() != tc.value {
				t.Errorf("it is written as %q, want %q", got, tc.value)
			}
		})
	}
}
