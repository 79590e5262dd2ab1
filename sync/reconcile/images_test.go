package reconcile

import (
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/reconcile/pinning"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/status"
)

func TestTheStateOfAnImageIsReported(t *testing.T) {
	t.Parallel()
	pin := desired.ImagePin{AMI: "ami-old"}
	for name, c := range map[string]struct {
		image   pinning.Image
		wait    condition.Condition
		note    string
		summary string
		count   status.Images
		blocked bool
	}{
		"it is the newest": {
			image:   pinning.Image{Pin: pin, Latest: "ami-old"},
			summary: "as the manifest says",
		},
		"a newer one exists": {
			image:   pinning.Image{Pin: pin, Latest: "ami-new"},
			note:    "pinned to ami-old; a newer image exists",
			summary: "a newer image exists: set quorate.dev/refresh-image",
			count:   status.Images{Outdated: 1},
		},
		"a newer one waits": {
			image:   pinning.Image{ImageRequest: desired.ImageRequest{Follow: true}, Pin: pin, Latest: "ami-new"},
			wait:    condition.Of(condition.OutsideWindows),
			note:    "pinned to ami-old; a newer image exists",
			summary: "a newer image waits: ",
			count:   status.Images{Outdated: 1},
		},
		"it is followed": {
			image:   pinning.Image{Pin: pin, Latest: "ami-old", Follows: true},
			note:    "quorate.dev/follow-image asks for it",
			summary: "as the manifest says",
		},
		"its name no longer resolves": {
			image:   pinning.Image{Pin: pin},
			note:    "no longer resolves",
			summary: "as the manifest says",
		},
		"it is deregistered": {
			image:   pinning.Image{Pin: pin, Deregistered: true},
			summary: "deregistered, disabled or not allowed; set quorate.dev/refresh-image",
			count:   status.Images{Deregistered: 1},
			blocked: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := planning.Planned{Images: pinning.Images{c.image}, ImageWait: c.wait, At: time.Now()}
			note := ""
			for _, n := range p.Images.Notes(p.State.Topology) {
				note += n.Text
			}
			if !strings.Contains(note, c.note) || (note == "") != (c.note == "") {
				t.Errorf("note = %q, want %q in it", note, c.note)
			}
			if got := buildSummary(p, apply.Report{}); !strings.Contains(got, c.summary) {
				t.Errorf("summary = %q, want %q in it", got, c.summary)
			}
			if got := countImages(p.Images); got != c.count {
				t.Errorf("count = %+v, want %+v", got, c.count)
			}
			if blocked := len(p.Images.Unlaunchable()) > 0; blocked != c.blocked {
				t.Errorf("blocked = %t, want %t", blocked, c.blocked)
			}
		})
	}
}
