package kopsspec

import (
	"slices"
	"strings"
	"testing"
)

func TestAClusterIsSummarizedWhateverItsMistakes(t *testing.T) {
	const cluster = "kind: Cluster\nmetadata:\n  name: a.example.com\nspec:\n  configBase: s3://state/a/\n  subnets:\n  - zone: eu-west-1a\n"
	annotated := func(value string) string {
		return strings.Replace(cluster, "spec:", "  annotations: {quorate.dev/paused: "+value+"}\nspec:", 1)
	}
	plain := Summary{ConfigBase: "s3://state/a", Region: "eu-west-1"}
	paused := func(value string) []Summary {
		return []Summary{{ConfigBase: plain.ConfigBase, Region: plain.Region, Paused: value}}
	}

	for name, c := range map[string]struct {
		text string
		want []Summary
	}{
		"valid":                 {cluster, []Summary{plain}},
		"a syntax error":        {cluster + "  api: [\n", []Summary{plain}},
		"a key twice":           {cluster + "  api: {}\n  api: {}\n", []Summary{plain}},
		"after a broken one":    {"a: [\n---\n" + cluster, []Summary{plain}},
		"twice":                 {cluster + "---\n" + cluster, []Summary{plain, plain}},
		"paused":                {annotated("sale"), paused("sale")},
		"paused with a boolean": {annotated("true"), paused("true")},
		"paused with null":      {annotated("null"), paused("")},
		"JSON":                  {`{"kind":"Cluster","metadata":{"name":"a.example.com"},"spec":{"configBase":"s3://b"}}`, []Summary{{ConfigBase: "s3://b"}}},
		"another cluster":       {strings.Replace(cluster, "a.example", "b.example", 1), nil},
		"another kind":          {strings.Replace(cluster, "Cluster", "InstanceGroup", 1), nil},
	} {
		if got := SummarizeCluster([]byte(c.text), "a.example.com"); !slices.Equal(got, c.want) {
			t.Errorf("%s: summaries = %+v, want %+v", name, got, c.want)
		}
	}
}
