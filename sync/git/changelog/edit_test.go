package changelog

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestListEdits(t *testing.T) {
	const cluster = "kind: Cluster\nmetadata: {name: a.example.com}\n"

	for _, tt := range []struct {
		name          string
		before, after string
		want          []string
	}{
		{
			name:   "comments and layout are no edits",
			before: cluster + "spec: {a: 1, b: 2}",
			after:  cluster + "spec:\n  b: 2 # two\n  a: 1",
		},
		{
			name:   "a field is changed, removed or set",
			before: cluster + "spec: {a: 1.10, b: 2}",
			after:  cluster + "spec: {a: 1.11, c: {d: 3}}",
			want:   []string{"Cluster spec.a: 1.10 → 1.11", "Cluster spec.b: removed 2", "Cluster spec.c.d: set to 3"},
		},
		{
			name:   "a list shows only the items that come and go",
			before: cluster + "spec: {sshAccess: [10.0.0.0/8, 192.0.2.0/24]}",
			after:  cluster + "spec: {sshAccess: [10.0.0.0/8, 0.0.0.0/0]}",
			want:   []string{"Cluster spec.sshAccess: removed 192.0.2.0/24", "Cluster spec.sshAccess: added 0.0.0.0/0"},
		},
		{
			name:   "a freeze shows its days and its reason",
			before: "kind: Rules\nenvironments: [{name: prod}]",
			after:  "kind: Rules\nenvironments: [{name: prod, freezes: [{from: 2026-12-20, to: 2027-01-06, reason: the winter sale}]}]",
			want: []string{
				"Rules environments.prod.freezes.0.from: set to 2026-12-20",
				"Rules environments.prod.freezes.0.reason: set to the winter sale",
				"Rules environments.prod.freezes.0.to: set to 2027-01-06",
			},
		},
		{
			name:   "another order is an edit",
			before: cluster + "spec: {zones: [a, b]}",
			after:  cluster + "spec: {zones: [b, a]}",
			want:   []string{"Cluster spec.zones: a, b → b, a"},
		},
		{
			name:   "a text that reads like two fields does not hide the second",
			before: cluster + "spec: {a: 'x b:y'}",
			after:  cluster + "spec: {a: x, b: y}",
			want:   []string{"Cluster spec.a: (not shown) → x", "Cluster spec.b: set to y"},
		},
		{
			name:   "an anchor that moves changes the field of its alias",
			before: cluster + "spec: {a: &open x, b: y, c: *open}",
			after:  cluster + "spec: {a: x, b: &open y, c: *open}",
			want:   []string{"Cluster spec.c: x → y"},
		},
		{
			name:   "a merge key overrides the keys above it, as in kops",
			before: cluster + "spec: {a: &all {size: 1}, b: {<<: *all, size: 2}}",
			after:  cluster + "spec: {a: &all {size: 1}, b: {size: 2, <<: [*all, {size: 3}]}}",
			want:   []string{"Cluster spec.b.size: 2 → 1"},
		},
		{
			name:   "an empty map that selects something is an edit",
			before: cluster + "spec: {authorization: {rbac: {}}}",
			after:  cluster + "spec: {authorization: {alwaysAllow: {}}}",
			want:   []string{"Cluster spec.authorization.alwaysAllow: set to {}", "Cluster spec.authorization.rbac: removed {}"},
		},
		{
			name:   "the group of another cluster in the same file is left out",
			before: cluster,
			after:  cluster + "---\nkind: InstanceGroup\nmetadata: {name: web, labels: {kops.k8s.io/cluster: b.example.com}}",
		},
		{
			name:   "a Secret shows its keys only",
			before: "kind: Secret\nmetadata: {name: db, namespace: shop}\nstringData: {url: a}",
			after:  "kind: Secret\nmetadata: {name: db, namespace: shop}\nstringData: {url: b}",
			want:   []string{"Secret shop/db stringData.url: (not shown) → (not shown)"},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			before, _ := ReadManifestObjects("a.example.com", []string{tt.before})
			after, _ := ReadManifestObjects("a.example.com", []string{tt.after})

			var got []string
			for _, edit := range ListEdits(before, after) {
				got = append(got, edit.String())
			}
			if d := cmp.Diff(tt.want, got); d != "" {
				t.Errorf("ListEdits() (-want +got):\n%s", d)
			}
		})
	}
}

func TestAnAliasOfItsOwnAncestorIsNotRead(t *testing.T) {
	if _, isYAML := ReadManifestObjects("a.example.com", []string{"spec: &all [*all, *all]"}); isYAML {
		t.Error("ReadManifestObjects() accepts the file")
	}
}

// findOnlyEdit returns the one edit between two versions of the fields in the spec of a Cluster.
func findOnlyEdit(t *testing.T, before, after string) ManifestEdit {
	t.Helper()
	const cluster = "kind: Cluster\nmetadata: {name: a.example.com}\n"

	old, _ := ReadManifestObjects("a.example.com", []string{cluster + "spec: {" + before + "}"})
	edited, _ := ReadManifestObjects("a.example.com", []string{cluster + "spec: {" + after + "}"})
	edits := ListEdits(old, edited)
	if len(edits) != 1 {
		t.Fatalf("ListEdits() = %v, want one edit", edits)
	}
	return edits[0]
}

func TestItemsThatAreShownAlikeAreToldApart(t *testing.T) {
	long := strings.Repeat("x", maxEditText)

	for _, tt := range []struct{ name, field, a, b string }{
		{name: "hidden", field: "args", a: "hunter2", b: "swordfish"},
		{name: "shortened", field: "zones", a: long + "a", b: long + "b"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			list := func(items ...string) string { return tt.field + ": [" + strings.Join(items, ", ") + "]" }
			addsA := findOnlyEdit(t, list(tt.b), list(tt.a, tt.b))
			addsB := findOnlyEdit(t, list(tt.a), list(tt.a, tt.b))
			removesA := findOnlyEdit(t, list(tt.a, tt.b), list(tt.b))
			removesB := findOnlyEdit(t, list(tt.a, tt.b), list(tt.a))

			if removesB.Overwrites(addsA) {
				t.Error("removing one item overwrites the addition of another")
			}
			if !removesA.Overwrites(addsA) {
				t.Error("removing an item does not overwrite its addition")
			}
			if addsA.IsAffectedBy(addsB) {
				t.Error("an item is affected by the addition of another")
			}
			if !addsA.IsAffectedBy(removesA) {
				t.Error("an item is not affected by its removal")
			}
		})
	}
}

func TestAStoredEditHasNothingOfASecret(t *testing.T) {
	adds := findOnlyEdit(t, "args: [a]", "args: [a, hunter2]")
	removes := findOnlyEdit(t, "args: [a, hunter2]", "args: [a]")

	text, err := json.Marshal(adds)
	if err != nil {
		t.Fatal(err)
	}
	if want := `{"object":"Cluster","path":"spec.args","new":"(not shown)","item":true}`; string(text) != want {
		t.Fatalf("the edit is stored as %s, want %s", text, want)
	}

	var stored ManifestEdit
	if err := json.Unmarshal(text, &stored); err != nil {
		t.Fatal(err)
	}
	if removes.Overwrites(stored) {
		t.Error("an edit counts as reverted, although its item is unknown")
	}
	if !explains([]Commit{{Fields: []Field{{ManifestEdit: stored}}}}, adds) {
		t.Error("a stored edit does not explain itself")
	}
}

func TestAnotherSecretIsAGap(t *testing.T) {
	listed := findOnlyEdit(t, "token: a", "token: hunter2")
	actual := findOnlyEdit(t, "token: a", "token: swordfish")
	if explains([]Commit{{Fields: []Field{{ManifestEdit: listed}}}}, actual) {
		t.Error("a commit that sets one secret explains another")
	}
}
