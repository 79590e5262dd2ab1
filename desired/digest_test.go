package desired

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/examples"
)

func TestSpecDigestIgnoresPausesAndConfirmations(t *testing.T) {
	buildWith := func(annotations string) Cluster {
		clusters, problems := Build([]File{{Name: "a.yaml", Data: []byte(strings.Replace(string(examples.HA), "name: ha.example.com\n", "name: ha.example.com\n"+annotations, 1))}})
		if len(clusters) != 1 {
			t.Fatalf("got %d clusters, want 1; problems: %v", len(clusters), problems)
		}
		return clusters[0]
	}
	plain := buildWith("")
	for annotations, isSameSpec := range map[string]bool{
		"  annotations: {quorate.dev/confirm: drift-0123456789ab}\n":                            true,
		"  annotations: {quorate.dev/paused: incident}\n":                                       true,
		"  annotations: {quorate.dev/paused: incident, quorate.dev/drift: report}\n":            false,
		"  annotations: {quorate.dev/confirm: please}\n":                                        true,
		"  annotations: {quorate.dev/confirm: drift-0123456789ab, quorate.dev/drift: report}\n": false,
	} {
		if c := buildWith(annotations); (c.SpecDigest == plain.SpecDigest) != isSameSpec || c.Digest == plain.Digest {
			t.Errorf("%s: unexpected Digest %s or SpecDigest %s; Digest without annotations is %s", annotations, c.Digest, c.SpecDigest, plain.Digest)
		}
	}
}

func TestDigestDependsOnContentNotOnCommentsOrFileName(t *testing.T) {
	digestOf := func(name, manifest string) string {
		clusters, problems := Build([]File{{Name: name, Data: []byte(manifest)}})
		if len(clusters) != 1 {
			t.Fatalf("got %d clusters, want 1; problems: %v", len(clusters), problems)
		}
		return clusters[0].Digest
	}
	manifest := string(examples.HA)
	first := digestOf("a.yaml", manifest)
	if got := digestOf("moved.yaml", "# A comment.\n"+manifest); got != first {
		t.Error("adding a comment and renaming the file changed the digest")
	}
	for _, e := range []edit{
		{"maxSize: 6", "maxSize: 7"},
		{"name: ha.example.com\n", "name: ha.example.com\n  namespace: shop\n"},
		{"name: ha.example.com\n", "name: ha.example.com\n  annotations: {quorate.dev/confirm: retry-0a}\n"},
	} {
		if got := digestOf("a.yaml", strings.Replace(manifest, e.old, e.new, 1)); got == first {
			t.Errorf("the edit %q did not change the digest", e)
		}
	}
}

// Records in users' state stores have such digests. Never update this one.
func TestStoredDigestStaysValid(t *testing.T) {
	const want = "bf91e084394317da0c9e"

	var m manifest
	m.Metadata = kopsspec.Metadata{Name: "a", Labels: map[string]string{"k": "v"}}
	m.Raw = map[string]any{"n": 1}
	m.sshKeys = []kopsspec.SSHCredential{{}}

	if got := m.digest(); got != want {
		t.Errorf("got the digest %s, want %s", got, want)
	}
}

func TestDigestsIgnoreOnlySizesAndTags(t *testing.T) {
	buildWith := func(old, replacement string) Cluster {
		clusters, problems := Build([]File{{Name: "a.yaml", Data: []byte(strings.ReplaceAll(string(examples.HA), old, replacement))}})
		if len(clusters) != 1 {
			t.Fatalf("got %d clusters, want 1; problems: %v", len(clusters), problems)
		}
		return clusters[0]
	}
	plain := buildWith("", "")

	if buildWith("maxSize: 6", "maxSize: 9").UnsizedDigest != plain.UnsizedDigest {
		t.Error("another maxSize changes the digest")
	}
	if buildWith("t3.medium", "m5.large").UnsizedDigest == plain.UnsizedDigest {
		t.Error("another machineType leaves the digest as it is")
	}

	if buildWith("\nspec:\n", "\nspec:\n  cloudLabels: {cost-center: shop}\n").UntaggedDigest != plain.UntaggedDigest {
		t.Error("a cloud tag changes the untagged digest")
	}
	if buildWith("t3.medium", "m5.large").UntaggedDigest == plain.UntaggedDigest {
		t.Error("another machineType leaves the untagged digest as it is")
	}
}
