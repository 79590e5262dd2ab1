package kopskeyset

import (
	"encoding/json"
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v4"
)

func TestParseReadsWhatNewWrites(t *testing.T) {
	want := New(KubernetesCA, "2", []Pair{
		{ID: "1", Public: "old", Distrusted: "2026-01-02T03:04:05Z"},
		{ID: "2", Public: "public", Private: "private"},
	})

	for name, encode := range map[string]func(any) ([]byte, error){"JSON": json.Marshal, "YAML": yaml.Marshal} {
		t.Run(name, func(t *testing.T) {
			document, err := encode(want)
			if err != nil {
				t.Fatal(err)
			}

			got, err := Parse(document)
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("keyset (-want +got):\n%s", diff)
			}
		})
	}
}

func TestParseRejectsOtherDocumentsWithoutQuotingThem(t *testing.T) {
	for name, document := range map[string]string{
		"empty":        "",
		"another kind": "kind: Secret",
		"a wrong type": "kind: Keyset\nspec: {keys: private}",
		"invalid YAML": "kind: [private",
	} {
		t.Run(name, func(t *testing.T) {
			if _, err := Parse([]byte(document)); !errors.Is(err, errNotKeyset) || err.Error() != errNotKeyset.Error() {
				t.Errorf("error = %v, want only %q", err, errNotKeyset)
			}
		})
	}
}
