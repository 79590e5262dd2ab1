package kopsspec

import (
	"encoding/json"
	"strings"
	"testing"

	kopsyaml "sigs.k8s.io/yaml"
)

// The oracle is what kops create -f does: it splits the file, and converts each part to JSON.
func TestDocumentsAreReadAsKopsReadsThem(t *testing.T) {
	specs := []string{
		"cloudLabels: {a: , b: ~, c: ''}",
		"api: {dns: }",
		"sshAccess: [~, '']",
		"rollingUpdate: {maxSurge: 1e1, maxUnavailable: 010, drainAndTerminate: n}",
		"x: [&a {k: 1}, {<<: *a, k: 2}, {k: 2, <<: *a}]",
		"x: [&a {k: 1}, &b {k: 2, l: 2}, {<<: [*a, *b]}, {<<: *a, <<: *b}]",
		"x: {<<: 1}",
		"x: {!!merge a: {k: 1}}",
		"x: |\n    script",
		"x: |\n    script\n---",
		"x: |\r\n    script\r\n---\r",
		"x: |+\n    script\n\n---",
		"x: >\n    a\n    b\n\n---",
	}
	for scalar := range strings.SplitSeq("|~|null|NULL|nULL|''|y|N|yes|yEs|on|OFF|True|tRUE|'on'|0644|0o17|089|0x1F|0b11|-0b11|1_000|+1|1e3|1.0|1.10|.5|1_0.5|1e21|1e999|"+
		"9007199254740993|18446744073709551615|99999999999999999999|.inf|.nan|1:30|2026-01-02|2026-01-02T03:04:05Z|10.0.0.1|--|=|"+
		"!!str yes|!!str 1|!!int '1'|!!int x|!!float 1|!!bool 'on'|!!null ''|!!binary aGk=|!other 1|! 1", "|") {
		specs = append(specs, "x: "+scalar, "x:\n    ? "+scalar+"\n    : a")
	}

	for _, spec := range specs {
		file := clusterWithSpec(spec)
		section, _, _ := strings.Cut(strings.ReplaceAll(string(file), "\r\n", "\n"), "\n---\n")
		want, kopsErr := kopsyaml.YAMLToJSON([]byte(section))

		docs, problems := Decode("a.yaml", file)
		if (kopsErr != nil) != (len(problems) > 0) {
			t.Errorf("%q: problems = %v, but kops's error = %v", spec, problems, kopsErr)
		}
		if kopsErr != nil || len(problems) > 0 {
			continue
		}

		got, err := json.Marshal(docs.Clusters[0].Raw)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.HasSuffix(string(want), `"spec":`+string(got)+"}") {
			t.Errorf("%q: spec = %s, but kops reads %s", spec, got, want)
		}
	}
}

func TestWhatKopsCouldReadInAnotherWayIsRefused(t *testing.T) {
	for spec, want := range map[string]string{
		`x: {yes: a, "true": b}`:          `"true" is written twice`,
		`x: {"<<": {hidden: a}}`:          `a key named "<<"`,
		`x: {!!binary PDw=: {hidden: a}}`: `a key named "<<"`,
		`x: "a\Nb"`:                       "the character U+0085",
		`x: {"a\x7f": b}`:                 "the character U+007F",
		`cloudLabels: {spot: yes}`:        "found the boolean yes; put it in quotes",
	} {
		_, problems := Decode("a.yaml", clusterWithSpec(spec))
		if got := formatProblems(problems); !strings.Contains(got, want) {
			t.Errorf("%s: problems = %q, want %q", spec, got, want)
		}
	}
}

func TestANullPluginIsNotChosen(t *testing.T) {
	c := decodeSpec(t, "networking: {calico: , cilium: {}}")
	if got := strings.Join(c.Plugins(), " "); got != "cilium" {
		t.Errorf("plugins = %s, want cilium", got)
	}
}
