package upgrade

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestReshapeEditsOnlyWhatDiffers(t *testing.T) {
	for name, c := range map[string]struct{ text, want string }{
		"a value keeps its comment and its quotes": {
			text: "a: 1  # für später\nb: 'x'\nä: \"y\" # z\n",
			want: "a: 12  # für später\nb: 'it''s'\nä: \"w\" # z\n",
		},
		"a text that looks like a boolean":   {text: "a: x\n", want: "a: \"on\"\n"},
		"a key is added among sorted keys":   {text: "a: 1 # one\n# last\nc: 3\n", want: "a: 1 # one\nb:\n  x: 2\n# last\nc: 3\n"},
		"and otherwise at the end":           {text: "s:\n    z: 1\n    a: 2\nt: 1", want: "s:\n    z: 1\n    a: 2\n    b: 3\nt: 1"},
		"a removed key leaves its comments":  {text: "a: 1\nb: # why\n  c: '#no' # so\nd: 2\n", want: "a: 1\n# why\n# so\nd: 2\n"},
		"the first key of an item goes":      {text: "l:\n- a: 1\n  name: x\n", want: "l:\n- name: x\n"},
		"the last line goes":                 {text: "a: 1\nb: 2", want: "a: 1"},
		"an item is added before the others": {text: "l:\n  - b # office\n  - c # VPN\n", want: "l:\n  - a\n  - b # office\n  - c # VPN\n"},
		"an item goes":                       {text: "l:\n- a\n- b # office\n", want: "l:\n- b # office\n"},
		"a named item is edited in place":    {text: "l:\n- name: a\n  v: 1 # one\n", want: "l:\n- name: b\n- name: a\n  v: 2 # one\n"},
		"an empty mapping is filled":         {text: "a: {}\nb:\nc: 1\n", want: "a:\n  x: 1\nb:\n- 2\nc: 1\n"},
		"brackets":                           {text: "a: {x: 1, z: [p, q]} # c\n", want: "a: {z: [p, \"r,s\"], \"zz\": 2} # c\n"},
		"JSON":                               {text: "{\n  \"a\": \"x\"\n}\n", want: "{\n  \"a\": \"y\",\n  \"b\": {\"c\":1}\n}\n"},
		"a script":                           {text: "a: |\n  # no comment\n  old\nb: 1\n", want: "a: |\n  new\n\n  two\nb: 1\n"},
		"a script that ends the document":    {text: "a: 1", want: "a: 1\nb: |\n  run\n"},
		"a key after such a script":          {text: "a: |\n  cd\n  run", want: "a: |-\n  cd\n  run\nb: 1"},
		"a value of several lines":           {text: "a: one\n  two\nb: 1\n", want: "a: three\nb: 1\n"},
		"an anchor and its alias change":     {text: "a: &v 1\nb: *v\n", want: "a: &v 2\nb: *v\n"},
		"only the anchor changes":            {text: "a: &v\n  x: 1\nb: *v\n", want: "a: &v\n  x: 2\nb:\n  x: 1\n"},
		"only the alias changes":             {text: "a: &v 1\nb: *v\n", want: "a: &v 1\nb: 2\n"},
		"a merged key is overridden":         {text: "a: &v {x: 1}\nb:\n  <<: *v\n", want: "a: &v {x: 1}\nb:\n  <<: *v\n  x: 2\n"},
		"a merged key goes":                  {text: "a: &v {x: 1}\nb:\n  <<: *v\n  z: 2\n", want: "a: &v {x: 1}\nb:\n  z: 2\n"},
	} {
		for _, lineBreak := range []string{"\n", "\r\n"} {
			text := strings.ReplaceAll("---\n"+c.text, "\n", lineBreak)
			want := strings.ReplaceAll("---\n"+c.want, "\n", lineBreak)
			fields, err := parseAsKops([]byte(want))
			if err != nil {
				t.Fatal(name, err)
			}

			got, _ := reshape([]byte(text), fields)
			if d := cmp.Diff(want, string(got)); d != "" {
				t.Errorf("%s, with %q (-want +got):\n%s", name, lineBreak, d)
			}
		}
	}
}

func TestReshapeDoesNotRemoveAnAnchorThatIsUsed(t *testing.T) {
	if got, ok := reshape([]byte("a: &v x\nb: *v\n"), map[string]any{"b": "x"}); ok {
		t.Errorf("reshape() = %q, want no edit", got)
	}
}
