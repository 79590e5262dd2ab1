package desired

import (
	"errors"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/kopsbin"
)

func TestKopsGetsAllMetadataButQuoratesAndTheStateStores(t *testing.T) {
	const name = "  name: k.example.com\n"
	c := buildOne(t, edit{name, name + "  namespace: shop\n  generation: 7\n  labels: {team: }\n  annotations: {note: , quorate.dev/drift: report}\n"})

	const want = `"metadata":{"annotations":{"note":""},"labels":{"team":""},"name":"k.example.com","namespace":"shop"}`
	if got := c.Documents()[0]; !strings.Contains(got, want) {
		t.Errorf("got %s, want it to contain %s", got, want)
	}
}

func TestAnUntestedKopsIsChosenOnlyIfTheManifestNamesIt(t *testing.T) {
	const next = kopsbin.NextMinor + ".1"
	for name, c := range map[string]struct{ stored, named, want string }{
		"a tested one ran":         {stored: "1.37.0\n", named: "1.36.2", want: "1.37.0"},
		"an upgrade":               {stored: "1.37.0", named: next, want: next},
		"it ran, and is named":     {stored: next, named: next, want: next},
		"it ran, and is not named": {stored: next},
		"another patch is named":   {stored: next, named: kopsbin.NextMinor + ".0"},
	} {
		got, err := Cluster{Policy: Policy{KopsVersion: c.named}}.ChooseKopsVersion(c.stored)
		if got != c.want {
			t.Errorf("%s: version = %q, want %q", name, got, c.want)
		}
		if isRefused := errors.Is(err, kopsbin.ErrUnsupported); isRefused != (c.want == "") {
			t.Errorf("%s: error = %v, want one only without a version", name, err)
		}
	}
}
