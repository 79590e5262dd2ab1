package reconcile

import (
	"context"
	"strings"
	"testing"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/topology"
)

// The launch template has ami-old. The image in the manifests resolves to ami-latest.
func TestAGroupWithoutAStoredPinKeepsTheImageOfItsTemplate(t *testing.T) {
	t.Parallel()
	const name = "ssm:/current"
	template := topology.LaunchTemplate{Name: "nodes", Image: "ami-old", Ownership: topology.Owned}
	have, err := topology.New(template)
	if err != nil {
		t.Fatal(err)
	}
	observed := actual.State{
		Topology: have,
		Bindings: topology.Bindings{{Kind: topology.KindImage, Name: name}: "ami-latest"},
		Facts:    actual.Facts{AMIs: map[string]actual.AMI{"ami-old": {Exists: true}, "ami-latest": {Exists: true}}},
	}
	for test, c := range map[string]struct {
		inStateStore string
		follow       bool
		mayFollow    bool
		want         string
	}{
		"kops used the same name":     {inStateStore: name, want: "ami-old"},
		"kops used another name":      {inStateStore: "ssm:/other", want: "ami-latest"},
		"it follows":                  {inStateStore: name, follow: true, mayFollow: true, want: "ami-latest"},
		"it follows, but has to wait": {inStateStore: name, follow: true, want: "ami-old"},
	} {
		request := desired.ImageRequest{Group: topology.AutoScalingGroup{Name: "nodes"}.Ref(), Template: template.Ref(), Name: name, Follow: c.follow}
		pins := imagePinner{state: observed, oldPins: map[topology.Ref]desired.ImagePin{}, mayFollow: c.mayFollow}
		planner := Planner{StoredImage: func(context.Context, desired.Cluster, string) (string, bool, error) {
			return c.inStateStore, true, nil
		}}
		if err := planner.adoptPin(t.Context(), desired.Cluster{}, pins, request); err != nil {
			t.Fatal(err)
		}
		if got := pins.decidePins([]desired.ImageRequest{request})[0].Pin.AMI; got != c.want {
			t.Errorf("%s: got %s, want %s", test, got, c.want)
		}
	}
}

func TestAnImageNameThatNoLongerResolvesKeepsItsPinUntilARefresh(t *testing.T) {
	t.Parallel()
	group := topology.AutoScalingGroup{Name: "nodes"}.Ref()
	pins := imagePinner{
		state:     actual.State{Facts: actual.Facts{AMIs: map[string]actual.AMI{"ami-old": {Exists: true}}}},
		oldPins:   map[topology.Ref]desired.ImagePin{group: {AMI: "ami-old", Name: "ssm:/gone"}},
		mayFollow: true,
	}
	for refresh, want := range map[string]string{"": "ami-old", "now": ""} {
		request := desired.ImageRequest{Group: group, Name: "ssm:/gone", Follow: true, ClusterRefresh: refresh}
		if got := pins.decidePins([]desired.ImageRequest{request})[0].Pin.AMI; got != want {
			t.Errorf("with the refresh %q: got %q, want %q", refresh, got, want)
		}
	}
}

func TestTheStateOfAnImageIsReported(t *testing.T) {
	t.Parallel()
	pin := desired.ImagePin{AMI: "ami-old"}
	for name, c := range map[string]struct {
		image   GroupImage
		wait    condition.Condition
		note    string
		summary string
		count   status.Images
		blocked bool
	}{
		"it is the newest": {
			image:   GroupImage{Pin: pin, Latest: "ami-old"},
			summary: "as the manifest says",
		},
		"a newer one exists": {
			image:   GroupImage{Pin: pin, Latest: "ami-new"},
			note:    "pinned to ami-old; a newer image exists",
			summary: "a newer image exists: set quorate.dev/refresh-image",
			count:   status.Images{Outdated: 1},
		},
		"a newer one waits": {
			image:   GroupImage{ImageRequest: desired.ImageRequest{Follow: true}, Pin: pin, Latest: "ami-new"},
			wait:    condition.Of(condition.OutsideWindows),
			note:    "pinned to ami-old; a newer image exists",
			summary: "a newer image waits: ",
			count:   status.Images{Outdated: 1},
		},
		"it is followed": {
			image:   GroupImage{Pin: pin, Latest: "ami-old", Follows: true},
			note:    "quorate.dev/follow-image asks for it",
			summary: "as the manifest says",
		},
		"its name no longer resolves": {
			image:   GroupImage{Pin: pin},
			note:    "no longer resolves",
			summary: "as the manifest says",
		},
		"it is deregistered": {
			image:   GroupImage{Pin: pin, Deregistered: true},
			summary: "deregistered; set quorate.dev/refresh-image",
			count:   status.Images{Deregistered: 1},
			blocked: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := draft{Planned: Planned{Images: []GroupImage{c.image}, imageWait: c.wait}}
			p.addImageNotes()
			note := ""
			for _, n := range p.Plan.Notes {
				note += n.Text
			}
			if !strings.Contains(note, c.note) || (note == "") != (c.note == "") {
				t.Errorf("note = %q, want %q in it", note, c.note)
			}
			if got := buildSummary(p.Planned, apply.Report{}); !strings.Contains(got, c.summary) {
				t.Errorf("summary = %q, want %q in it", got, c.summary)
			}
			if got := p.countImages(); got != c.count {
				t.Errorf("count = %+v, want %+v", got, c.count)
			}
			if blocked := len(blockedGroups(p.Images)) > 0; blocked != c.blocked {
				t.Errorf("blocked = %t, want %t", blocked, c.blocked)
			}
		})
	}
}
