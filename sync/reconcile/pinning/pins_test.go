package pinning

import (
	"testing"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/topology"
)

func TestDecidePinsSelectsTheAMI(t *testing.T) {
	const name = "ssm:/current"
	group, other := topology.AutoScalingGroup{Name: "nodes"}.Ref(), topology.AutoScalingGroup{Name: "removed"}.Ref()
	type pin = desired.ImagePin
	type request = desired.ImageRequest
	old := pin{AMI: "ami-old", Name: name}
	refreshed := pin{AMI: "ami-bad", Name: name, GroupRefresh: "1", Previous: &old}
	for test, tc := range map[string]struct {
		earlier map[topology.Ref]pin
		request request
		inUse   string
		want    string
	}{
		"a new cluster":                    {nil, request{}, "", "ami-latest"},
		"no commit":                        {map[topology.Ref]pin{group: old}, request{}, "ami-old", "ami-old"},
		"a refresh of the cluster":         {map[topology.Ref]pin{group: old}, request{ClusterRefresh: "1"}, "ami-old", "ami-latest"},
		"a refresh that was done":          {map[topology.Ref]pin{group: refreshed}, request{GroupRefresh: "1"}, "ami-old", "ami-bad"},
		"a revert during the rollout":      {map[topology.Ref]pin{group: refreshed}, request{}, "ami-old", "ami-old"},
		"the annotation is removed later":  {map[topology.Ref]pin{group: refreshed}, request{}, "ami-bad", "ami-bad"},
		"another name":                     {map[topology.Ref]pin{group: {AMI: "ami-old", Name: "other"}}, request{}, "ami-old", "ami-latest"},
		"another default":                  {map[topology.Ref]pin{group: {AMI: "ami-old", Name: "other"}}, request{Default: true}, "ami-old", "ami-old"},
		"a renamed group":                  {map[topology.Ref]pin{other: old}, request{}, "", "ami-old"},
		"a new group with a refresh":       {map[topology.Ref]pin{other: old}, request{GroupRefresh: "1"}, "", "ami-latest"},
		"the others' AMI is deregistered":  {map[topology.Ref]pin{other: {AMI: "ami-gone", Name: name}}, request{}, "", "ami-latest"},
		"its own AMI is deregistered":      {map[topology.Ref]pin{group: {AMI: "ami-gone", Name: name}}, request{}, "ami-gone", "ami-gone"},
		"it follows":                       {map[topology.Ref]pin{group: old}, request{Follow: true}, "ami-old", "ami-latest"},
		"it stops following a bad release": {map[topology.Ref]pin{group: {AMI: "ami-bad", Name: name, Followed: true, Previous: &old}}, request{}, "ami-old", "ami-old"},
	} {
		tc.request.Group, tc.request.Template, tc.request.Name = group, topology.LaunchTemplate{Name: group.Name}.Ref(), name
		state := actual.State{Bindings: topology.Bindings{{Kind: topology.KindImage, Name: name}: "ami-latest"}, Facts: actual.Facts{
			AMIs:         map[string]actual.AMI{"ami-old": {Exists: true}, "ami-bad": {Exists: true}, "ami-latest": {Exists: true}},
			TemplateAMIs: map[topology.Ref][]string{tc.request.Template: {tc.inUse}},
		}}
		got := imagePinner{state: state, oldPins: tc.earlier, mayFollow: true}.decidePins([]request{tc.request})[0]
		if got.Pin.AMI != tc.want || got.Deregistered != (tc.want == "ami-gone") {
			t.Errorf("%s: got %s (deregistered: %t), want %s", test, got.Pin.AMI, got.Deregistered, tc.want)
		}
	}
}
