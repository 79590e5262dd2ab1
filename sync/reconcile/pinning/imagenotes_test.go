package pinning

import (
	"slices"
	"testing"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

func TestAPlanNamesTheDefaultImageOfANewGroup(t *testing.T) {
	template := topology.LaunchTemplate{Name: "nodes"}
	note := diff.Note{Ref: template.Ref(), Text: "its group names no image, and gets kops's default: ubuntu"}
	for name, c := range map[string]struct {
		isDefault bool
		have      []topology.Resource
		want      []diff.Note
	}{
		"a new group without an image": {isDefault: true, want: []diff.Note{note}},
		"a new group with one":         {},
		"a group that exists":          {isDefault: true, have: []topology.Resource{template}},
	} {
		request := desired.ImageRequest{Template: template.Ref(), Name: "ubuntu", Default: c.isDefault}
		have, err := topology.New(c.have...)
		if err != nil {
			t.Fatal(err)
		}
		notes := Images{{ImageRequest: request}}.Notes(have)
		if !slices.Equal(notes, c.want) {
			t.Errorf("%s: notes = %v, want %v", name, notes, c.want)
		}
	}
}

func TestAPlanNamesTheAMIThatAWildcardMovesAGroupTo(t *testing.T) {
	const wildcard = "ubuntu/noble-*"
	for inTemplate, want := range map[string]string{
		"ami-old": "it gets ami-new, to which ubuntu/noble-* now resolves",
		wildcard:  "",
	} {
		template := topology.LaunchTemplate{Name: "nodes", Image: inTemplate}
		have, err := topology.New(template)
		if err != nil {
			t.Fatal(err)
		}

		image := Image{
			ImageRequest: desired.ImageRequest{Template: template.Ref(), Name: wildcard},
			Pin:          desired.ImagePin{AMI: "ami-new"},
			Latest:       "ami-new",
		}
		if got := image.describeChoice(have); got != want {
			t.Errorf("with %s in the template, the note is %q, want %q", inTemplate, got, want)
		}
	}
}
