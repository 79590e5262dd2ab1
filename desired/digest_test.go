package desired

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/examples"
)

func TestAConfirmationIsNoPartOfTheSpecDigest(t *testing.T) {
	of := func(annotations string) Cluster {
		clusters, problems := Build([]File{{Name: "a.yaml", Data: []byte(strings.Replace(string(examples.HA), "name: ha.example.com\n", "name: ha.example.com\n"+annotations, 1))}})
		if len(clusters) != 1 {
			t.Fatalf("%d clusters: %v", len(clusters), problems)
		}
		return clusters[0]
	}
	none := of("")
	for annotations, isSameSpec := range map[string]bool{
		"  annotations: {quorate.dev/confirm: drift-0123456789ab}\n":                            true,
		"  annotations: {quorate.dev/confirm: please}\n":                                        true,
		"  annotations: {quorate.dev/confirm: drift-0123456789ab, quorate.dev/drift: report}\n": false,
	} {
		if c := of(annotations); (c.SpecDigest == none.SpecDigest) != isSameSpec || c.Digest == none.Digest {
			t.Errorf("%s: the digests are %s and %s, and without it %s", annotations, c.Digest, c.SpecDigest, none.Digest)
		}
	}
}

func TestTheDigestStandsForWhatIsSaidAndNotForHow(t *testing.T) {
	of := func(name, manifest string) string {
		clusters, problems := Build([]File{{Name: name, Data: []byte(manifest)}})
		if len(clusters) != 1 {
			t.Fatalf("%d clusters: %v", len(clusters), problems)
		}
		return clusters[0].Digest
	}
	manifest := string(examples.HA)
	first := of("a.yaml", manifest)
	if got := of("moved.yaml", "# A comment.\n"+manifest); got != first {
		t.Error("a comment and another file name change it")
	}
	for _, e := range []edit{
		{"maxSize: 6", "maxSize: 7"},
		{"name: ha.example.com\n", "name: ha.example.com\n  annotations: {quorate.dev/confirm: retry-0a}\n"},
	} {
		if got := of("a.yaml", strings.Replace(manifest, e.old, e.new, 1)); got == first {
			t.Errorf("%q does not change it", e)
		}
	}
}
