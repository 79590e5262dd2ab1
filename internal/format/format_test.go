package format

import (
	"fmt"
	"maps"
	"strings"
	"testing"
)

func TestOnlyNewerDocumentsAreRefused(t *testing.T) {
	for document, isNewer := range map[string]bool{
		`{"a":1}`:                     false,
		`{"formatVersion":1,"a":1}`:   false,
		`{"formatVersion":2,"a":1}`:   false,
		`{"formatVersion":99,"a":1}`:  true,
		`{"a":[],"formatVersion":99}`: true,
	} {
		var got map[string]int
		err := Unmarshal("x.json", []byte(document), &got)

		if IsTooNew(err) != isNewer {
			t.Errorf("%s: got the error %v", document, err)
		}
		if wasRead := maps.Equal(got, map[string]int{"a": 1}); wasRead == isNewer {
			t.Errorf("%s was decoded as %v", document, got)
		}
	}
}

func TestTheVersionStandsBesideTheOtherKeys(t *testing.T) {
	for want, value := range map[string]any{
		`{"formatVersion":3}`:       struct{}{},
		`{"formatVersion":3,"a":1}`: map[string]int{"a": 1},
		"":                          []int{1},
	} {
		if got, err := Marshal(value); string(got) != want {
			t.Errorf("Marshal(%v) = %s, %v; want %s", value, got, err, want)
		}
	}
}

func TestOnlyNewerTagsAreRefused(t *testing.T) {
	for _, c := range []struct {
		key, value string
		isNewer    bool
	}{
		{"quorate.dev/halted", "at=2026-01-02T03:04:05Z version=2", false},
		{"quorate.dev/halted", "format=1 at=2026-01-02T03:04:05Z", false},
		{"quorate.dev/halted", "format=99 anything", true},
		{"quorate.dev/unknown", "format=10", true},
		{"team", "format=99", false},
	} {
		if got := FindNewerTag("i-1", map[string]string{c.key: c.value}); got.IsSet() != c.isNewer {
			t.Errorf("%s: %s gives the condition %q", c.key, c.value, got)
		}
	}
}

func TestADocumentThatIsNoObjectOfItsTypeIsDamaged(t *testing.T) {
	for _, document := range []string{``, `null`, `{}`, " { }\n", `[]`, `{"a":`, `{"a":"one"}`, `{"formatVersion":"2"}`} {
		var got map[string]int
		if err := Unmarshal("rollout.json", []byte(document), &got); !IsDamaged(err) {
			t.Errorf("%q: got the error %v", document, err)
		}
	}
}

func TestADocumentThatLacksARequiredKeyIsDamaged(t *testing.T) {
	type record struct {
		Names []string `json:"names"`
		Note  string   `json:"note,omitempty"`
	}

	for document, isDamaged := range map[string]bool{
		`{"formatVersion":2,"names":["a"]}`: false,
		`{"formatVersion":2,"names":null}`:  false,
		`{"formatVersion":2,"name":["a"]}`:  true,
		`{"formatVersion":1,"note":"a"}`:    true,
		`{"formatVersion":2}`:               true,
	} {
		if err := Unmarshal("x.json", []byte(document), new(record)); IsDamaged(err) != isDamaged {
			t.Errorf("%s: got the error %v", document, err)
		}
		if err := Unmarshal("x.json", []byte(document), new(*record)); IsDamaged(err) != isDamaged {
			t.Errorf("%s, through a pointer: got the error %v", document, err)
		}
	}
}

func TestADocumentThatReleasesShareKeepsItsLabel(t *testing.T) {
	for name, want := range map[string]int{"pause.json": 1, "standbys.json": 1, "rollout.json": Version} {
		data, err := MarshalIndent(name, struct{}{})
		if err != nil || !strings.Contains(string(data), fmt.Sprintf(`"formatVersion": %d`, want)) {
			t.Errorf("%s is written as %s, %v; want the label %d", name, data, err, want)
		}
		if want < Version && documentMigrations[name] != nil {
			t.Errorf("%s has a migration, so an earlier release would misread it", name)
		}
	}
}
