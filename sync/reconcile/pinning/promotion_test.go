package pinning

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/rules"
)

// The region has ami-0 to ami-3, of which the last is the latest. The group is pinned to ami-1.
func TestAGroupTakesTheAMIOfTheEarlierEnvironment(t *testing.T) {
	const floating, public, exact = "ssm:/current", "ssm:/aws/service/current", "ubuntu/noble-3"
	now := time.Date(2026, 11, 23, 12, 0, 0, 0, time.UTC)
	group := topology.AutoScalingGroup{Name: "nodes"}.Ref()

	amis := map[string]actual.AMI{}
	for i, n := range []string{"0", "1", "2", "3"} {
		amis["ami-"+n] = actual.AMI{Exists: true, Owner: "1234", Name: "noble-" + n, Created: now.AddDate(0, 0, i-10)}
	}
	tested := func(ami string) *rules.Image {
		facts := amis[ami]
		return &rules.Image{AMI: ami, Region: "us-east-1", Owner: facts.Owner, Name: facts.Name, Created: facts.Created, Since: now.Add(-2 * time.Hour)}
	}
	soaking := tested("ami-2")
	soaking.Since = now
	abroad := tested("ami-2")
	abroad.AMI, abroad.Region = "ami-irish", "eu-west-1"
	foreign := *abroad
	foreign.Owner = "5678"
	foreignOld := foreign
	foreignOld.Name = "noble-1.5"
	foreignPinned := foreign // that region got the image a day later
	foreignPinned.Name = "noble-1"
	unshared := tested("ami-2")
	unshared.AMI = "ami-private" // this account has a copy with its name
	undecided := &rules.Image{}

	type request = desired.ImageRequest
	refresh, follow := request{ClusterRefresh: "1"}, request{Follow: true}
	for name, c := range map[string]struct {
		request request
		isNew   bool
		// staging is nil if it uses another image.
		staging *rules.Image

		want, note, lookup   string
		wait                 condition.MessageID
		isBehind, isWithheld bool
	}{
		"a refresh":       {request: refresh, staging: tested("ami-2"), want: "ami-2", note: "ami-2 (noble-2), which staging has tested", isBehind: true},
		"a new cluster":   {isNew: true, staging: tested("ami-2"), want: "ami-2", note: "which staging has tested", isBehind: true},
		"kops's default":  {request: request{Default: true}, isNew: true, staging: tested("ami-2"), want: "ami-2", note: "staging has tested", isBehind: true},
		"a new name":      {request: request{Name: "ubuntu/noble-*"}, staging: tested("ami-2"), want: "ami-2", note: "staging has tested", isBehind: true},
		"an exact name":   {request: request{Name: exact}, staging: undecided, want: "ami-3", note: "once staging has tested it"},
		"no earlier user": {request: refresh, want: "ami-3", note: "no earlier cluster uses this image"},
		"another region":  {request: refresh, staging: abroad, want: "ami-2", note: "as ami-irish in eu-west-1", isBehind: true},
		"a soak":          {request: refresh, staging: soaking, want: "ami-2", note: "once staging has tested it", wait: condition.ImageSoaks, isBehind: true},
		"staging has yet to choose": {
			request: refresh, staging: undecided, want: "ami-3", note: "not known yet", wait: condition.ImageUntested,
		},
		"it is not shared": {
			request: refresh, staging: unshared, want: "ami-3", note: "the untested ami-3", lookup: "ami-private", wait: condition.ImageUnavailable,
		},
		"only another owner has the name": {
			request: refresh, staging: &foreign, want: "ami-3", note: "not available here", lookup: "5678/noble-2", wait: condition.ImageUnavailable,
		},
		"a public parameter has another owner here": {
			request: request{Name: public}, staging: &foreign, want: "ami-2", note: "as ami-irish in eu-west-1", isBehind: true,
		},
		"both owners are asked": {
			request: request{Name: public}, staging: &foreignOld, want: "ami-3", note: "staging has 1234/noble-1.5",
			lookup: "1234/noble-1.5 5678/noble-1.5", wait: condition.ImageUnavailable,
		},
		"a refresh before staging's": {request: refresh, staging: tested("ami-1"), want: "ami-1", note: "ami-3, must be tested there first", isBehind: true},
		"no commit":                  {staging: tested("ami-2"), want: "ami-1", note: "set quorate.dev/refresh-image"},
		"no commit in staging":       {staging: tested("ami-1"), want: "ami-1", note: "which staging must test first", isBehind: true},

		"it follows":                   {request: follow, staging: tested("ami-2"), want: "ami-2", note: "asks for a newer image: it gets ami-2", isBehind: true},
		"it follows to another region": {request: follow, staging: abroad, want: "ami-2", note: "in eu-west-1", isBehind: true},
		"it follows another owner": {
			request: request{Name: public, Follow: true}, staging: &foreign, want: "ami-2", note: "in eu-west-1", isBehind: true,
		},
		"it has that owner's image": {
			request: request{Name: public, Follow: true}, staging: &foreignPinned, want: "ami-1", note: "staging must test first", isBehind: true,
		},
		"it follows alone":             {request: follow, want: "ami-3", note: "no earlier cluster uses this image"},
		"it follows after the soak":    {request: follow, staging: soaking, want: "ami-1", note: "prod gets a new image at", isWithheld: true},
		"it follows an unknown AMI":    {request: follow, staging: undecided, want: "ami-1", note: "has yet to test", isWithheld: true},
		"it follows, and staging lags": {request: follow, staging: tested("ami-0"), want: "ami-1", note: "staging must test first", isBehind: true},
		"it follows an unshared AMI": {
			request: follow, staging: unshared, want: "ami-1", note: "not available to this account", lookup: "ami-private", isWithheld: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			wanted := c.request
			wanted.Group = group
			if wanted.Name == "" {
				wanted.Name = floating
			}
			if !wanted.Default {
				wanted.Use.Image = wanted.Name
			}

			staging := rules.ClusterState{Cluster: "staging", Path: "staging", UpToDate: true, Healthy: now.Add(-24 * time.Hour)}
			if c.staging != nil {
				staging.ImageUses = []desired.ImageUse{wanted.Use}
			}
			if c.staging != nil && c.staging.AMI != "" {
				staging.Images = []rules.Image{*c.staging}
				staging.Images[0].Use = wanted.Use
			}

			prod := rules.Environment{Name: "prod", After: []string{"staging"}, Soak: time.Hour}
			book := rules.Rules{Environments: []rules.Environment{{Name: "staging", Paths: []string{"staging"}}, prod}}
			pinner := imagePinner{
				state: actual.State{
					Bindings: topology.Bindings{{Kind: topology.KindImage, Name: wanted.Name}: "ami-3"},
					Facts:    actual.Facts{AMIs: amis},
				},
				region:    "us-east-1",
				earlier:   rules.Earlier{Rules: book, Environment: prod, Clusters: []rules.ClusterState{staging}, Now: now},
				mayFollow: true,
			}
			if !c.isNew {
				pinner.oldPins = map[topology.Ref]desired.ImagePin{group: {AMI: "ami-1", Name: floating}}
			}
			if wanted.Follow {
				pinner.oldPins[group] = desired.ImagePin{AMI: "ami-1", Name: wanted.Name}
			}

			images := pinner.decidePins([]request{wanted})
			if got := images[0].Pin.AMI; got != c.want {
				t.Errorf("the group gets %s, want %s", got, c.want)
			}
			if got := images[0].describeChoice(topology.Topology{}); !strings.Contains(got, c.note) {
				t.Errorf("note = %q, want %q in it", got, c.note)
			}
			if got := images.Wait().Reason.MessageID; got != c.wait {
				t.Errorf("the plan waits for %q, want %q", got, c.wait)
			}
			if got := images.ListUnobservedTested(); !slices.Equal(got, strings.Fields(c.lookup)) {
				t.Errorf("it searches for %q, want %q", got, c.lookup)
			}
			if got := images[0].Promotion.Behind != ""; got != c.isBehind {
				t.Errorf("staging must test a newer image first: %t, want %t", got, c.isBehind)
			}
			if got := images[0].Promotion.Withheld.IsSet(); got != c.isWithheld {
				t.Errorf("a newer image is withheld: %t, want %t", got, c.isWithheld)
			}
		})
	}
}
