package yamldoc

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
)

type (
	object = map[string]any
	list   = []any
)

func TestParse(t *testing.T) {
	for _, c := range []struct {
		name, text string
		want       any
		isInvalid  bool
	}{
		{name: "scalars stay as written", text: "{version: 1.10, on: true}", want: object{"version": "1.10", "on": "true"}},
		{name: "collections", text: "a: [b, {c: d}, []]", want: object{"a": list{"b", object{"c": "d"}, list{}}}},
		{name: "several documents", text: "a: b\n---\nc: d", want: list{object{"a": "b"}, object{"c": "d"}}},
		{name: "empty documents are left out", text: "---\n---\na: b\n---\n", want: object{"a": "b"}},
		{name: "no document", want: list(nil)},
		{name: "an alias is its name", text: "{a: &x b, c: *x}", want: object{"a": "b", "c": "x"}},
		{name: "the documents before an error", text: "a: b\n---\nc: [", want: object{"a": "b"}, isInvalid: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, valid := Parse(c.text)
			if valid == c.isInvalid {
				t.Errorf("valid = %t, want %t", valid, !c.isInvalid)
			}
			if diff := cmp.Diff(c.want, got); diff != "" {
				t.Errorf("document (-want +got):\n%s", diff)
			}
		})
	}
}

func TestParseResolvedReplacesAliasesAndMerges(t *testing.T) {
	const anchors = "one: &one {a: 1, b: 1}\ntwo: &two {b: 2, c: 2}\n"

	for _, c := range []struct {
		name, value string
		want        object
	}{
		{name: "an alias", value: "*one", want: object{"a": "1", "b": "1"}},
		{name: "a key after a merge wins", value: "{<<: *one, b: own}", want: object{"a": "1", "b": "own"}},
		{name: "a merge after a key wins", value: "{b: own, <<: *one}", want: object{"a": "1", "b": "1"}},
		{name: "the first of a list wins", value: "{<<: [*one, *two]}", want: object{"a": "1", "b": "1", "c": "2"}},
		{name: "a quoted key merges nothing", value: `{"<<": a}`, want: object{"<<": "a"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			document, valid := ParseResolved(anchors + "value: " + c.value)
			if !valid {
				t.Fatal("the document is invalid")
			}
			if diff := cmp.Diff(any(c.want), Value(document, "value")); diff != "" {
				t.Errorf("value (-want +got):\n%s", diff)
			}
		})
	}
}

func TestParseResolvedBoundsWhatAliasesStandFor(t *testing.T) {
	doubling := "a0: &a0 text\n"
	for i := range 40 {
		doubling += fmt.Sprintf("a%d: &a%[1]d [*a%d, *a%[2]d]\n", i+1, i)
	}

	for name, text := range map[string]string{"nested aliases": doubling, "an alias of an ancestor": "a: &a [*a]"} {
		t.Run(name, func(t *testing.T) {
			if _, valid := ParseResolved(text); valid {
				t.Error("the document is valid")
			}
		})
	}
}

func TestStringFollowsAPath(t *testing.T) {
	document := ParseMap("a: {b: text, c: [d]}")

	for _, c := range []struct {
		name string
		path []string
		want string
	}{
		{name: "a string", path: []string{"a", "b"}, want: "text"},
		{name: "a missing key", path: []string{"x", "b"}},
		{name: "a list", path: []string{"a", "c"}},
		{name: "below a string", path: []string{"a", "b", "c"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := String(document, c.path...); got != c.want {
				t.Errorf("String() = %q, want %q", got, c.want)
			}
		})
	}
}

func TestChildrenAreNamedWherePossible(t *testing.T) {
	for _, c := range []struct {
		name, text string
		// want is nil if the value is shown as a whole.
		want    []string
		isNamed bool
	}{
		{name: "a map", text: "{b: 1, a: 2}", want: []string{"a", "b"}, isNamed: true},
		{name: "items with names", text: "[{name: a}, {mountPath: /b}]", want: []string{"/b", "a"}, isNamed: true},
		{name: "a name comes before an ID", text: "[{id: a, name: b}]", want: []string{"b"}, isNamed: true},
		{name: "Kubernetes objects", text: "[{kind: Pod, metadata: {name: a}}]", want: []string{"Pod a"}, isNamed: true},
		{name: "a name twice", text: "[{name: a}, {name: a}]", want: []string{"0", "1"}},
		{name: "an item without a name", text: "[{name: a}, {size: 1}]", want: []string{"0", "1"}},
		{name: "a list with a string", text: "[{name: a}, b]"},
		{name: "an empty list", text: "[]"},
		{name: "a string", text: "a"},
	} {
		t.Run(c.name, func(t *testing.T) {
			value, _ := Parse(c.text)
			if _, isNamed := NamedChildren(value); isNamed != c.isNamed {
				t.Errorf("NamedChildren() reports %t, want %t", isNamed, c.isNamed)
			}

			var got []string
			if children, hasChildren := Children(value); hasChildren {
				got = slices.Sorted(maps.Keys(children))
			}
			if diff := cmp.Diff(c.want, got); diff != "" {
				t.Errorf("children (-want +got):\n%s", diff)
			}
		})
	}
}

func TestIsEmpty(t *testing.T) {
	for name, c := range map[string]struct {
		value any
		want  bool
	}{
		"nil":             {want: true},
		"an empty map":    {value: object{}, want: true},
		"an empty list":   {value: list{}, want: true},
		"an empty string": {value: ""},
		"a list":          {value: list{nil}},
	} {
		t.Run(name, func(t *testing.T) {
			if got := IsEmpty(c.value); got != c.want {
				t.Errorf("IsEmpty() = %t, want %t", got, c.want)
			}
		})
	}
}

func TestSubtractComparesAsText(t *testing.T) {
	items := list{"1", object{"a": "2"}, "3"}
	if diff := cmp.Diff(list{"3"}, Subtract(items, list{1, object{"a": 2}})); diff != "" {
		t.Errorf("remaining items (-want +got):\n%s", diff)
	}
	if items[0] != "1" {
		t.Errorf("the argument has become %v", items)
	}
}
