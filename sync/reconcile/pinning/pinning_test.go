package pinning

import (
	"context"
	"testing"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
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
		storedImage := func(context.Context, desired.Cluster, string) (string, bool, error) {
			return c.inStateStore, true, nil
		}
		if err := pins.adoptPin(t.Context(), desired.Cluster{}, request, storedImage); err != nil {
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

func TestARolloutKeepsItsImages(t *testing.T) {
	t.Parallel()
	group := topology.AutoScalingGroup{Name: "nodes"}.Ref()
	for name, c := range map[string]struct {
		marks       groupstatus.Marks
		isNewCommit bool
		isHeld      bool
		want        bool
	}{
		"at rest":                    {},
		"rolling":                    {marks: groupstatus.Marks{IsRolling: true}, want: true},
		"rolling, with a new commit": {marks: groupstatus.Marks{IsRolling: true}, isNewCommit: true, want: true},
		"held":                       {marks: groupstatus.Marks{IsRolling: true}, isHeld: true},
		"halted":                     {marks: groupstatus.Marks{IsHalted: true}, want: true},
		"halted, with a new commit":  {marks: groupstatus.Marks{IsHalted: true}, isNewCommit: true},
	} {
		var in Input
		in.Observed.Facts.Marks = map[topology.Ref]groupstatus.Marks{group: c.marks}
		in.Cluster.Rolling = map[topology.Ref]topology.RollingUpdate{group: {Held: c.isHeld}}
		if c.isNewCommit {
			in.Cluster.SpecDigest = "new"
		}

		if got := keepsImages(in); got != c.want {
			t.Errorf("%s: keepsImages() = %t, want %t", name, got, c.want)
		}
	}
}
