package manifests_test

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/desired/templates"
	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/sync/git/manifests"
)

// substituteName is a fake for kops's template expansion. The script tests run the real kops.
func substituteName(in templates.Input) ([]byte, []kopsspec.Problem, error) {
	return []byte(strings.ReplaceAll(string(in.Templates[0].Data), "{{ .clusterName }}", in.Cluster)), nil, nil
}

const devConfig = "clusters/dev/" + templates.ConfigFile

func templateConfig(more string) string {
	return "apiVersion: quorate.dev/v1\nkind: Template\ncluster: dev.example.com\ntemplates: [../templates/cluster.yaml]\n" + more
}

// readTemplated commits the plain cluster ha and the templated cluster dev, with the given changes, and returns the units.
func readTemplated(t *testing.T, expand templates.ExpandFunc, changes files) map[string]manifests.Unit {
	t.Helper()
	all := files{
		"clusters/ha/cluster.yaml": string(examples.HA), "clusters/ha/batch.yaml": batchGroup, devConfig: templateConfig(""),
		"clusters/templates/cluster.yaml": strings.ReplaceAll(string(examples.HA), "ha.example.com", "{{ .clusterName }}"),
	}
	maps.Copy(all, changes)
	_, repo, commit := commitFiles(t, all)
	units, err := (&manifests.Reader{Repository: repo, Path: "clusters", Expand: expand}).At(commit, "")
	if err != nil {
		t.Fatal(err)
	}
	return units
}

func TestOneClustersTemplatesCannotChangeAnother(t *testing.T) {
	for name, c := range map[string]struct {
		files   files
		ha      string
		problem string // expected problem of the cluster dev
	}{
		"nothing":                     {nil, kept, ""},
		"its group as values":         {files{devConfig: templateConfig("values: [../ha/batch.yaml]")}, kept, ""},
		"its folder as snippets":      {files{devConfig: templateConfig("snippets: [../ha]")}, kept, ""},
		"its manifest as a template":  {files{devConfig: strings.Replace(templateConfig(""), "../templates", "../ha", 1)}, kept, "exactly the cluster dev.example.com"},
		"its name in a shared file":   {files{"clusters/templates/cluster.yaml": string(examples.HA) + "# {{ .a }}\n"}, blocked, "exactly the cluster"},
		"its name in the config":      {files{devConfig: strings.Replace(templateConfig(""), "dev.", "ha.", 1)}, blocked, "keep one"},
		"its group in an ignore file": {files{".quorateignore": "batch.yaml"}, blocked, ""},
		"an ignore file beside it":    {files{"clusters/dev/.quorateignore": "../ha\n**/batch.yaml"}, kept, ""},
		"a link":                      {files{devConfig: templateConfig("values: [v]"), "clusters/dev/v": "-> ../ha/batch.yaml"}, kept, "symbolic link"},
		"a link on the way":           {files{devConfig: templateConfig("values: [../../v/batch.yaml]"), "v": "-> clusters/ha"}, kept, "behind a symbolic link"},
		"a path out of the commit":    {files{devConfig: templateConfig("values: [../../../etc/passwd]")}, kept, "is not in the repository"},
		"an empty template":           {files{"clusters/templates/cluster.yaml": ""}, kept, "cluster.yaml is empty"},
		"a template without output":   {files{"clusters/templates/cluster.yaml": "# nothing\n"}, kept, "exactly the cluster dev.example.com"},
		"empty values":                {files{devConfig: templateConfig("values: [values.yaml]"), "clusters/dev/values.yaml": "\n"}, kept, "values.yaml is empty"},
		"no values, on purpose":       {files{devConfig: templateConfig("values: [values.yaml]"), "clusters/dev/values.yaml": "{}\n"}, kept, ""},
		"a broken config":             {files{devConfig: templateConfig("values: [")}, kept, "not valid YAML"},
	} {
		t.Run(name, func(t *testing.T) {
			units := readTemplated(t, substituteName, c.files)
			if got := outcome(units); got != c.ha {
				t.Errorf("the other cluster %s, want: %s\n%s", got, c.ha, problemsOf(units))
			}
			dev := units["clusters/dev"]
			problems := problemsOf(map[string]manifests.Unit{"": {Problems: dev.Errors()}})
			if !strings.Contains(problems, c.problem) || c.problem == "" && (problems != "" || len(units) != 2 || dev.Clusters[0].File != devConfig) {
				t.Errorf("want the problem %q, got:\n%s", c.problem, problemsOf(units))
			}
			if len(dev.Names) == 0 {
				t.Error("the templated unit has no cluster names, so its cluster would count as deleted")
			}
		})
	}
}

func TestAMisspelledKindKeyInATemplateGivesOneError(t *testing.T) {
	template := strings.ReplaceAll(string(examples.HA), "ha.example.com", "{{ .clusterName }}")
	template = strings.Replace(template, "kind: Cluster", "kindd: Cluster", 1)

	dev := readTemplated(t, substituteName, files{"clusters/templates/cluster.yaml": template})["clusters/dev"]
	if got := dev.Errors(); len(got) != 1 || got[0].Meant != "kind" {
		t.Errorf("errors = %v, want only the one for the misspelled key", got)
	}
}

func TestClusterHashChangesWithItsSharedFiles(t *testing.T) {
	hash := func(more files) string {
		more[devConfig], more["snippets/a"] = templateConfig("snippets: [../../snippets]"), "a"
		return readTemplated(t, substituteName, more)["clusters/dev"].Hash
	}
	if before := hash(files{}); before != hash(files{"other": "b"}) || before == hash(files{"snippets/b": "b"}) {
		t.Error("the hash must change with a new snippet, and with no other file")
	}
}

func TestTemplateExpansionIsRetriedIfKopsCannotRun(t *testing.T) {
	units := readTemplated(t, func(templates.Input) ([]byte, []kopsspec.Problem, error) { return nil, nil, errors.New("no kops") }, nil)
	if dev := units["clusters/dev"]; !dev.Retry || len(dev.Errors()) != 1 || len(dev.Names) != 1 || outcome(units) != kept {
		t.Errorf("unit dev = %+v, want Retry, one error, one name and no effect on the cluster ha", dev)
	}
}

func TestARefusedAddonSaysHowToExcludeIt(t *testing.T) {
	const (
		encrypted  = "user: me\npassword: ENC[AES256_GCM,data:hunter2,iv:AAAA,tag:AAAA,type:str]\n"
		kubeconfig = "apiVersion: v1\nkind: Config\nusers: [{user: {token: hunter2}}]\n"
	)
	template := strings.ReplaceAll(string(examples.HA), "ha.example.com", "{{ .clusterName }}")
	for name, c := range map[string]struct {
		files files
		want  []string
	}{
		"files": {
			files{"clusters/ha/db.yaml": encrypted, "clusters/ha/admin.yaml": kubeconfig},
			[]string{"clusters/ha/db.yaml:2:", "clusters/ha/admin.yaml:1:", "list the file in .quorateignore"},
		},
		"ignored files": {
			files: files{"clusters/ha/db.yaml": encrypted, "clusters/ha/admin.yaml": kubeconfig, "clusters/ha/.quorateignore": "db.yaml\nadmin.yaml\n"},
		},
		"a document of a template": {
			files{"clusters/templates/cluster.yaml": kubeconfig + "---\n" + template},
			[]string{"(quorate render):1:", "remove it from the templates"},
		},
		"values of a template": {
			files{devConfig: templateConfig("values: [values.yaml]"), "clusters/dev/values.yaml": encrypted},
			[]string{"clusters/dev/values.yaml:2:", "SOPS", "remove it from quorate-template.yaml"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			var refused manifests.Unit
			for _, unit := range readTemplated(t, substituteName, c.files) {
				refused.Problems = append(refused.Problems, unit.Errors()...)
			}
			got := fmt.Sprint(refused.Problems)
			if (len(refused.Problems) == 0) != (len(c.want) == 0) || strings.Contains(got, "hunter2") {
				t.Errorf("errors = %s, want errors only for files that are not ignored, and no secret in them", got)
			}
			for _, want := range c.want {
				if !strings.Contains(got, want) {
					t.Errorf("want %q in %s", want, got)
				}
			}
		})
	}
}
