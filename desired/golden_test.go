package desired

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/tools/txtar"

	"github.com/quorate/quorate/internal/topology"
)

var update = flag.Bool("update", false, "rewrite the golden files")

// goldenSections maps the name of each section of a golden archive to the function that generates it. An archive contains only
// the sections that it tests.
var goldenSections = map[string]func([]Cluster, []Problem) string{
	"topology": func(cs []Cluster, _ []Problem) string { return describeEach(cs, describeTopology) },
	"roles":    func(cs []Cluster, _ []Problem) string { return describeEach(cs, describeRoles) },
	"names":    func(cs []Cluster, _ []Problem) string { return describeEach(cs, listRefs) },
	"alarms":   func(cs []Cluster, _ []Problem) string { return describeEach(cs, describeAlarms) },
	"scaling":  func(cs []Cluster, _ []Problem) string { return describeEach(cs, describeScaling) },
	"problems": func(_ []Cluster, ps []Problem) string { return listProblems(ps) },
}

// Each archive contains a manifest, or names one in its comment. The test builds it and compares the archive's sections.
func TestTopologiesMatchGoldenFiles(t *testing.T) {
	archives, err := filepath.Glob("testdata/topology/*.txtar")
	if err != nil || len(archives) == 0 {
		t.Fatalf("no golden files: %v", err)
	}
	for _, file := range archives {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txtar"), func(t *testing.T) {
			archive, err := txtar.ParseFile(file)
			if err != nil {
				t.Fatal(err)
			}
			clusters, problems := Build([]File{manifestOf(t, archive)})
			for i, c := range clusters {
				clusters[i] = renderWithKops(t, c)
			}
			for i, f := range archive.Files {
				section, ok := goldenSections[f.Name]
				if !ok {
					continue
				}
				got := section(clusters, problems)
				if diff := cmp.Diff(string(f.Data), got); diff != "" && !*update {
					t.Errorf("%s differs (-want +got); run with -update if it is right:\n%s", f.Name, diff)
				}
				archive.Files[i].Data = []byte(got)
			}
			if *update {
				if err := os.WriteFile(file, txtar.Format(archive), 0o644); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

func manifestOf(t *testing.T, archive *txtar.Archive) File {
	t.Helper()
	for _, f := range archive.Files {
		if strings.HasSuffix(f.Name, ".yaml") {
			return File{f.Name, f.Data}
		}
	}
	for line := range strings.Lines(string(archive.Comment)) {
		if path, ok := strings.CutPrefix(line, "manifest: "); ok {
			path = strings.TrimSpace(path)
			return File{filepath.Base(path), readFile(t, path)}
		}
	}
	t.Fatal("the archive has no manifest")
	return File{}
}

func readFile(t *testing.T, path string) []byte {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func describeEach(clusters []Cluster, describe func(*strings.Builder, Cluster)) string {
	var b strings.Builder
	for _, c := range clusters {
		fmt.Fprintf(&b, "cluster %s in %s\n", c.Name, c.Region)
		describe(&b, c)
	}
	return b.String()
}

func listRefs(b *strings.Builder, c Cluster) {
	for ref, r := range c.Topology.All() {
		fmt.Fprintf(b, "%s %s\n", ref, topology.OwnershipOf(r))
	}
}

func listProblems(problems []Problem) string {
	var b strings.Builder
	for _, p := range problems {
		fmt.Fprintln(&b, p)
	}
	return b.String()
}

// describeAlarms writes the alarms, and the groups that are tagged as having alarms.
func describeAlarms(b *strings.Builder, c Cluster) {
	for _, a := range topology.Of[topology.Alarm](c.Topology) {
		fmt.Fprintf(b, "\n%s\n  %s\n  %s %s %s of %s %s\n", a.Ref(), a.Description, a.Statistic, a.Namespace, a.Metric, a.Watches, a.LoadBalancer)
		fmt.Fprintf(b, "  %s %g in %d of %d times %d s, missing data %s\n", a.Comparison, a.Threshold, a.Datapoints, a.Periods, a.Period, a.MissingData)
		fmt.Fprintf(b, "  to %s, and back to %s\n", strings.Join(a.AlarmActions, " "), strings.Join(a.OKActions, " "))
	}
	fmt.Fprintln(b)
	for _, g := range topology.Of[topology.AutoScalingGroup](c.Topology) {
		if mark, ok := g.Tags[topology.TagAlarms]; ok {
			fmt.Fprintf(b, "%s %s: %s\n", g.Ref(), topology.TagAlarms, mark)
		}
	}
}

// describeScaling writes the size and scaling tag of each group, and the scaling policies.
func describeScaling(b *strings.Builder, c Cluster) {
	for _, g := range topology.Of[topology.AutoScalingGroup](c.Topology) {
		fmt.Fprintf(b, "\n%s from %d to %d\n", g.Ref(), g.Min, g.Max)
		if mark, ok := g.Tags[topology.TagScaling]; ok {
			fmt.Fprintf(b, "  %s: %s\n", topology.TagScaling, mark)
		}
	}
	for _, p := range topology.Of[topology.ScalingPolicy](c.Topology) {
		fmt.Fprintf(b, "\n%s\n  %s of %g by %s\n", p.Ref(), p.Metric, p.Target, p.Type)
	}
}

// describeRoles writes the OIDC provider, and each IAM role with its permissions boundary and policies.
func describeRoles(b *strings.Builder, c Cluster) {
	for _, p := range topology.Of[topology.OIDCProvider](c.Topology) {
		fmt.Fprintf(b, "\n%s for %s\n", p.Ref(), strings.Join(p.ClientIDs, ", "))
	}
	for _, role := range topology.Of[topology.IAMRole](c.Topology) {
		fmt.Fprintf(b, "\n%s within %s\n  %s\n", role.Ref(), role.PermissionsBoundary, role.TrustPolicy)
		for _, arn := range role.ManagedPolicies {
			fmt.Fprintf(b, "  %s\n", arn)
		}
		for _, policy := range role.InlinePolicies { // names only: kops generates the content
			fmt.Fprintf(b, "  policy %s\n", policy.Name)
		}
	}
}

// describeTopology writes the fields of every resource. It omits empty fields, and what the resource's name implies: the base
// tags, and the peer and ports of a security group rule.
func describeTopology(b *strings.Builder, c Cluster) {
	for ref, r := range c.Topology.All() {
		fmt.Fprintf(b, "\n%s\n", ref)
		var fields map[string]any
		text, err := json.Marshal(r)
		if err != nil {
			panic(err)
		}
		if err := json.Unmarshal(text, &fields); err != nil {
			panic(err)
		}
		if data, ok := fields["userData"].(string); ok {
			fields["userData"] = data
		}
		if fields["name"] == ref.Name {
			delete(fields, "name")
		}
		if tags, ok := fields["tags"].(map[string]any); ok {
			fields["tags"] = withoutBaseTags(tags, topology.BaseTags(c.Name, ref.Name))
		}
		if policies, ok := fields["inlinePolicies"].([]any); ok {
			for i := range policies { // names only: kops generates the content
				policies[i] = policies[i].(map[string]any)["name"]
			}
		}
		if _, ok := r.(topology.SecurityGroupRule); ok {
			fields = map[string]any{"name": topology.TagsOf(r)[topology.TagName]}
		}
		for _, name := range slices.Sorted(maps.Keys(fields)) {
			describeField(b, name, fields[name])
		}
	}
}

// withoutBaseTags returns the tags that differ from the base tags. A base tag that the resource lacks is shown as "(missing)".
func withoutBaseTags(tags map[string]any, base topology.Tags) map[string]any {
	rest := maps.Clone(tags)
	for key, value := range base {
		switch got, ok := tags[key]; {
		case !ok:
			rest[key] = "(missing)"
		case got == value:
			delete(rest, key)
		}
	}
	return rest
}

func describeField(b *strings.Builder, name string, value any) {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	switch string(text) {
	case "null", `""`, "0", "false", "[]", "{}", `"owned"`:
		return
	}
	fmt.Fprintf(b, "  %s: %s\n", name, strings.NewReplacer(`\"`, "'", `\n`, "\n    ").Replace(string(text)))
}
