package desired

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/topology"
)

// A tagSetup is what decides which tags are refused.
type tagSetup struct {
	tags      string
	plugin    string
	resources []topology.Resource
}

func (s tagSetup) manifest(t *testing.T) string {
	t.Helper()
	edits := []edit{{"    team: platform\n", "    {" + s.tags + "}\n"}}
	if s.plugin != "" {
		edits = append(edits, edit{"calico: {}", s.plugin + ": {}"})
	}
	return applyEdits(t, string(readFile(t, "testdata/clusters/private.yaml")), edits)
}

func (s tagSetup) topology(t *testing.T, more ...topology.Resource) topology.Topology {
	t.Helper()
	resources, err := topology.New(append(more, s.resources...)...)
	if err != nil {
		t.Fatal(err)
	}
	return resources
}

func TestTagsAreCheckedForTheirReaders(t *testing.T) {
	named := topology.Tags{"Name": "a"}
	role := topology.IAMRole{Name: "a", Tags: named}
	balancer := topology.ClassicELB{Name: "a", Tags: named}
	onlyRole := []topology.Resource{role}

	const (
		useAWS      = "; use only letters, digits, spaces and _.:/=+-@"
		useENIKey   = "; use only ASCII letters, digits and _.:;/-@"
		useENIValue = "; use only ASCII letters, digits, spaces and _.:;/-@"
		running     = "the cluster already runs with this tag, but "
	)
	for name, tc := range map[string]struct {
		wanted, applied tagSetup
		want            []string
	}{
		"AWS allows letters of any language, spaces and empty values": {
			wanted: tagSetup{tags: `Cost Center: "Zürich 1 _.:/=+-@", empty: ""`, resources: onlyRole},
		},
		"one error names every service and every character": {
			wanted: tagSetup{
				tags:      `team: "R&D (a&b)"`,
				resources: []topology.Resource{role, balancer, topology.EventRule{Name: "a", Tags: named}},
			},
			want: []string{`error: IAM, Elastic Load Balancing and EventBridge would refuse "&", "(" and ")" in the value` + useAWS},
		},
		"the key and the value are reported at once": {
			wanted: tagSetup{tags: `"a#": "b*"`, resources: onlyRole},
			want: []string{
				`error: IAM would refuse "#" in the key` + useAWS,
				`error: IAM would refuse "*" in the value` + useAWS,
			},
		},
		"a service that does not get the tag refuses nothing": {
			wanted: tagSetup{tags: `team: "R&D"`, resources: []topology.Resource{topology.InstanceProfile{Name: "shared"}}},
		},
		"a role cannot have keys that differ only in case": {
			wanted: tagSetup{tags: `Team: a, team: b, name: c`, resources: onlyRole},
			want: []string{
				`error: IAM would refuse a key that differs from "team" only in case; choose another key`,
				`error: IAM would refuse a key that differs from "Team" only in case; choose another key`,
				`error: IAM would refuse a key that differs from "Name" only in case; choose another key`,
			},
		},
		"Cilium allows spaces inside a value": {
			wanted: tagSetup{tags: `"a_.:;/-@1": "John Doe _.:;/-@"`, plugin: "cilium"},
		},
		"Cilium refuses a space in a key": {
			wanted: tagSetup{tags: `Cost Center: "42"`, plugin: "cilium", resources: onlyRole},
			want:   []string{`error: cilium-operator would refuse " " in the key` + useENIKey},
		},
		"Cilium refuses values that AWS allows": {
			wanted: tagSetup{tags: `a: "ü+=", b: "", c: "d "`, plugin: "cilium", resources: onlyRole},
			want: []string{
				`error: cilium-operator would refuse "ü", "+" and "=" in the value` + useENIValue,
				`error: cilium-operator would refuse an empty value; give the tag a value, or move it to the instance groups`,
				`error: cilium-operator would refuse a space at the start or end of the value; remove it`,
			},
		},
		"a tag that the cluster runs with is a warning, and a new one is still an error": {
			applied: tagSetup{tags: `old: "a&b"`, resources: onlyRole},
			wanted:  tagSetup{tags: `old: "a&b", new: "a&b"`, resources: onlyRole},
			want: []string{
				`warning: ` + running + `IAM would refuse "&" in the value` + useAWS,
				`error: IAM would refuse "&" in the value` + useAWS,
			},
		},
		"another value with the same fault is an error": {
			applied: tagSetup{tags: `team: "a&b"`, resources: onlyRole},
			wanted:  tagSetup{tags: `team: "a&c"`, resources: onlyRole},
			want:    []string{`error: IAM would refuse "&" in the value` + useAWS},
		},
		"an old tag is an error for a new load balancer": {
			applied: tagSetup{tags: `team: "a&b"`, resources: onlyRole},
			wanted:  tagSetup{tags: `team: "a&b"`, resources: []topology.Resource{role, balancer}},
			want:    []string{`error: Elastic Load Balancing would refuse "&" in the value` + useAWS},
		},
		"an old tag is an error for a cluster that switches to Cilium": {
			applied: tagSetup{tags: `Cost Center: a`},
			wanted:  tagSetup{tags: `Cost Center: a`, plugin: "cilium"},
			want:    []string{`error: cilium-operator would refuse " " in the key` + useENIKey},
		},
		"an old tag is a warning for a cluster that runs Cilium": {
			applied: tagSetup{tags: `Cost Center: a`, plugin: "cilium"},
			wanted:  tagSetup{tags: `Cost Center: a`, plugin: "cilium"},
			want:    []string{`warning: ` + running + `cilium-operator would refuse " " in the key` + useENIKey},
		},
	} {
		t.Run(name, func(t *testing.T) {
			clusters, problems := Build([]File{{Name: "k.yaml", Data: []byte(tc.wanted.manifest(t))}})
			if len(clusters) != 1 || len(problems) > 0 {
				t.Fatalf("want a cluster without problems before it is rendered, got:\n%s", listProblems(problems))
			}
			cluster := clusters[0]
			cluster.Topology = tc.wanted.topology(t)

			var have topology.Topology
			if tc.applied.tags != "" {
				have = tc.applied.topology(t, topology.StoreFile{Path: topology.CompletedSpec, Content: tc.applied.manifest(t)})
			}

			var got []string
			for _, problem := range cluster.CheckTags(have) {
				got = append(got, string(problem.Severity)+": "+problem.Message)
				if problem.File != "k.yaml" || problem.Line != 11 {
					t.Errorf("the problem is not at k.yaml:11: %s", problem)
				}
			}
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("problems (-want +got):\n%s", diff)
			}
		})
	}
}

func TestValidationWithoutAWSOnlyWarnsOfARefusedTag(t *testing.T) {
	setup := tagSetup{tags: `team: "R&D"`}
	render := func(c Cluster, _ bool) (Cluster, []Problem) {
		c.Topology = setup.topology(t, topology.IAMRole{Name: "a", Tags: topology.Tags{"team": "R&D"}})
		return c, nil
	}

	clusters, problems := BuildChecked("", []File{{Name: "k.yaml", Data: []byte(setup.manifest(t))}}, nil, render)
	if len(clusters) != 1 {
		t.Errorf("got %d clusters, want 1", len(clusters))
	}
	if got, want := listProblems(problems), `warning: spec.cloudLabels.team: IAM would refuse "&"`; !strings.Contains(got, want) {
		t.Errorf("problems = %q, want %q", got, want)
	}
}
