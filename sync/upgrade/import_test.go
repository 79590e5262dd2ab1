package upgrade

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/layout"
	"github.com/quorate/quorate/desired/templates"
	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/sync/git/manifests"
)

const importedName = "ha.example.com"

// edited returns a text in which each old text is replaced once by the new one after it.
func edited(t *testing.T, text string, pairs ...string) string {
	t.Helper()
	for i := 0; i < len(pairs); i += 2 {
		if !strings.Contains(text, pairs[i]) {
			t.Fatalf("the manifest has no %q", pairs[i])
		}
		text = strings.Replace(text, pairs[i], pairs[i+1], 1)
	}
	return text
}

// storeFiles returns manifests by their paths in a state store.
func storeFiles(t *testing.T, text string) map[string]string {
	t.Helper()
	documents, err := readDocuments(templates.File{Data: []byte(text)})
	if err != nil {
		t.Fatal(err)
	}

	files := map[string]string{}
	for _, d := range documents {
		files[d.storePath()] = formatYAML(d.fields) + "\n"
	}
	return files
}

// An importCase has the files of a repository, and manifests for the other versions. Without applied, there is no record.
type importCase struct {
	files                     map[string]string
	stored, applied, rendered string
	inDoubt, managed          string
	force                     bool
	annotations               map[string]string

	want      []string
	wantFiles map[string]string
	wantErr   string
}

func (c importCase) run(t *testing.T) {
	dir := t.TempDir()
	for name, text := range c.files {
		os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o750)
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	listing, _, err := layout.ListLocal(dir)
	if err != nil {
		t.Fatal(err)
	}
	expand := func(input templates.Input) ([]byte, []desired.Problem, error) {
		return input.Templates[0].Data, nil, nil
	}
	editor := Editor{Listing: listing, Reader: &manifests.Reader{Expand: expand}}

	in := Import{
		Cluster:     importedName,
		Force:       c.force,
		Annotations: c.annotations,
		Render:      func(desired.Cluster) []string { return []string{c.rendered} },
		Exists:      func(name string) bool { _, err := os.Stat(name); return err == nil },
	}
	for path, text := range storeFiles(t, c.stored) {
		in.Stored = append(in.Stored, desired.File{Name: strings.ReplaceAll(path, "/", "-") + ".yaml", Data: []byte(text)})
	}
	if c.applied != "" {
		in.Record = &Record{
			Files:        storeFiles(t, c.applied),
			InDoubt:      map[string]bool{c.inDoubt: true},
			MayBeManaged: func(path string) bool { return path == c.managed },
		}
	}

	units := editor.FindCluster(importedName)
	if len(units) != 1 {
		t.Fatalf("found the cluster in %d units, want 1", len(units))
	}
	imported, err := editor.Import(units[0], in)
	if (err != nil) != (c.wantErr != "") || (err != nil && !strings.Contains(err.Error(), c.wantErr)) {
		t.Fatalf("Import() fails with %v, want %q", err, c.wantErr)
	}

	var got []string
	for _, difference := range imported.Differences {
		got = append(got, string(difference.Verdict)+" "+difference.String())
	}
	if d := cmp.Diff(c.want, got); d != "" {
		t.Errorf("differences (-want +got):\n%s", d)
	}

	gotFiles := map[string]string{}
	for path, text := range imported.Files {
		gotFiles[path] = string(text)
	}
	if d := cmp.Diff(c.wantFiles, gotFiles, cmpopts.EquateEmpty()); d != "" {
		t.Errorf("edited files (-want +got):\n%s", d)
	}
}

func oneFile(text string) map[string]string { return map[string]string{"all.yaml": text} }

func TestImportTellsAKopsEditFromACommit(t *testing.T) {
	const (
		raise  = "InstanceGroup nodes: spec.maxSize 6 → 9"
		revert = "InstanceGroup nodes: spec.minSize 4 → 3"
		named  = "  name: ha.example.com\n"
		subnet = "  - name: us-east-1b\n"
	)
	base := string(examples.HA)
	raised := edited(t, base, "maxSize: 6", "maxSize: 9")
	merged := edited(t, base, "minSize: 3", "minSize: 4")
	other := edited(t, base, "maxSize: 6", "maxSize: 7")
	annotated := edited(t, base, named, named+"  annotations:\n    quorate.dev/drift: report # ask first\n")
	defaults := edited(t, base, "  - name: main\n", "  - name: main\n    manager: {backupRetentionDays: 90, logLevel: 1}\n")
	newSubnet := []string{subnet, "  - name: x\n    type: Public\n" + subnet}
	newCIDR := []string{"172.20.96.0/19", "172.20.128.0/19"}

	for name, c := range map[string]importCase{
		"what kops keeps in the metadata is no edit": {
			files: oneFile(annotated), applied: base,
			stored: edited(t, base, named, named+"  generation: 3\n  annotations: {quorate.dev/drift: fix}\n"),
		},
		"annotations stay beside an edit": {
			files: oneFile(annotated), applied: base, stored: edited(t, base, named, named+"  annotations: {team: a}\n"),
			want:      []string{"copied Cluster: metadata.annotations.team unset → a"},
			wantFiles: oneFile(edited(t, annotated, "# ask first\n", "# ask first\n    team: a\n")),
		},
		"not even force undoes a merged change": {
			files: oneFile(merged), applied: base, stored: raised, force: true,
			want:      []string{"copied " + raise, "unapplied " + revert},
			wantFiles: oneFile(edited(t, merged, "maxSize: 6", "maxSize: 9")),
		},
		"an edit that is kept already": {files: oneFile(raised), applied: base, stored: raised},
		"both have changed a field": {
			files: oneFile(other), applied: base, stored: raised,
			want: []string{"conflicting InstanceGroup nodes: spec.maxSize 7 → 9"},
		},
		"force decides that": {
			files: oneFile(other), applied: base, stored: raised, force: true,
			want: []string{"forced InstanceGroup nodes: spec.maxSize 7 → 9"}, wantFiles: oneFile(raised),
		},
		"a change has begun, and its manifest is not written yet": {
			files: oneFile(merged), applied: merged, stored: base, inDoubt: "instancegroup/nodes",
			want: []string{"undecided " + revert},
		},
		"no record": {files: oneFile(merged), stored: base, want: []string{"undecided " + revert}},
		"no record, with force": {
			files: oneFile(base), stored: raised, force: true,
			want: []string{"forced " + raise}, wantFiles: oneFile(raised),
		},
		"defaults are no edit":                   {files: oneFile(base), rendered: defaults, stored: defaults, force: true},
		"nor are those that kops edit has added": {files: oneFile(base), rendered: defaults, applied: base, stored: defaults},
		"an edited default comes alone": {
			files: oneFile(base), rendered: defaults, applied: defaults, stored: edited(t, defaults, "Days: 90", "Days: 30"),
			want:      []string{"copied Cluster: spec.etcdClusters.main.manager.backupRetentionDays unset → 30"},
			wantFiles: oneFile(edited(t, base, "  - name: events\n", "    manager:\n      backupRetentionDays: 30\n  - name: events\n")),
		},
		"items are merged by name": {
			files: oneFile(edited(t, base, newCIDR...)), applied: base, stored: edited(t, base, newSubnet...),
			want: []string{
				"unapplied Cluster: spec.subnets.us-east-1c.cidr 172.20.128.0/19 → 172.20.96.0/19",
				"copied Cluster: spec.subnets.x.name unset → x",
				"copied Cluster: spec.subnets.x.type unset → Public",
			},
			wantFiles: oneFile(edited(t, base, append(newCIDR, newSubnet...)...)),
		},
		"a secret is copied, and not shown": {
			files: oneFile(base), applied: base, stored: edited(t, base, "  topology:\n", "  token: hush\n  topology:\n"),
			want:      []string{"copied Cluster: spec.token unset → (not shown)"},
			wantFiles: oneFile(edited(t, base, "  topology:\n", "  token: hush\n  topology:\n")),
		},
		"an annotation is added, and none is replaced": {
			files: oneFile(annotated), stored: base, force: true,
			annotations: map[string]string{"quorate.dev/drift": "fix", "quorate.dev/lifecycle-overrides": "VPC=Ignore"},
			want:        []string{"copied Cluster: metadata.annotations.quorate.dev/lifecycle-overrides unset → VPC=Ignore"},
			wantFiles:   oneFile(edited(t, annotated, "# ask first\n", "# ask first\n    quorate.dev/lifecycle-overrides: VPC=Ignore\n")),
		},
		"a cluster of that name in another state store": {
			files: oneFile(edited(t, base, "s3://state", "s3://other")), stored: base, force: true,
			wantErr: "is for the cluster in s3://other.example.com/ha.example.com",
		},
		"a misspelled name": {
			files: oneFile(edited(t, base, named, "  name: ha.example.org\n")), stored: base, force: true,
			wantErr: "lacks its Cluster",
		},
		"lines that end in CR": {
			files: oneFile(strings.ReplaceAll(base, "\n", "\r")), applied: base, stored: raised,
			wantErr: "end lines with LF or CRLF",
		},
		"a broken file": {
			files: oneFile(edited(t, base, "maxSize: 6", "maxSize: [6")), stored: base, force: true,
			wantErr: "all.yaml:",
		},
	} {
		t.Run(name, c.run)
	}
}

func TestImportKeepsTheLayout(t *testing.T) {
	const (
		group = "apiVersion: kops.k8s.io/v1alpha2\nkind: InstanceGroup\nmetadata:\n  labels:\n    kops.k8s.io/cluster: ha.example.com\n" +
			"  name: batch\nspec:\n  role: Node\n"
		object = "apiVersion: v1\nkind: Namespace\nmetadata:\n  name: shop\n"
		script = "  hooks:\n  - manifest: |\n      run\n"
		added  = "copied InstanceGroup batch: only in the state store"
		raise  = "InstanceGroup nodes: spec.maxSize 6 → 9"
	)
	base := string(examples.HA)
	raised := edited(t, base, "maxSize: 6", "maxSize: 9")
	withGroup := base + "---\n" + group
	commented := "# Deleted with kops:\n# " + strings.ReplaceAll(strings.TrimSuffix(group, "\n"), "\n", "\n# ") + "\n"
	neighbor := strings.ReplaceAll(base, importedName, "dev.example.com")
	crlf := func(text string) string { return strings.ReplaceAll(text, "\n", "\r\n") }

	documents := strings.Split(base, "---\n")
	split := map[string]string{
		"c.yml": documents[0], "1.yaml": documents[1], "2.yaml": documents[2], "3.yaml": documents[3], "team/n.yaml": documents[4],
	}
	with := func(name, text string) map[string]string {
		files := maps.Clone(split)
		files[name] = text
		return files
	}

	for name, c := range map[string]importCase{
		"a group in a subfolder": {
			files: split, applied: base, stored: raised,
			want: []string{"copied " + raise}, wantFiles: map[string]string{"team/n.yaml": edited(t, documents[4], "maxSize: 6", "maxSize: 9")},
		},
		"another cluster in the file has the same groups": {
			files: oneFile(neighbor + "---\n" + base), applied: base, stored: raised,
			want: []string{"copied " + raise}, wantFiles: oneFile(neighbor + "---\n" + raised),
		},
		"a new group joins the others in their file": {
			files: oneFile(crlf(base)), applied: base, stored: withGroup,
			want: []string{added}, wantFiles: oneFile(crlf(withGroup)),
		},
		"a script above it keeps its last line break": {
			files: oneFile(base + script), applied: base + script, stored: base + script + "\n---\n" + group,
			want: []string{added}, wantFiles: oneFile(base + script + "\n---\n" + group),
		},
		"a new group gets a file where each has one": {
			files: split, applied: base, stored: withGroup,
			want: []string{added}, wantFiles: map[string]string{"instancegroup-batch.yaml": group},
		},
		"unless that name is taken": {
			files: with("instancegroup-batch.yaml", "# quorate: ignore\n"), applied: base, stored: withGroup,
			want: []string{added}, wantFiles: map[string]string{"3.yaml": documents[3] + "---\n" + group},
		},
		"a deleted group becomes comments": {
			files: with("b.yaml", "# for the night\n"+group), applied: withGroup, stored: base,
			want:      []string{"copied InstanceGroup batch: not in the state store"},
			wantFiles: map[string]string{"b.yaml": "# for the night\n" + commented},
		},
		"a merged group stays": {
			files: oneFile(withGroup), applied: base, stored: base, force: true,
			want: []string{"unapplied InstanceGroup batch: not in the state store"},
		},
		"also without a record": {
			files: oneFile(withGroup), stored: base, force: true,
			want: []string{"left InstanceGroup batch: not in the state store"},
		},
		"a merged deletion stays": {
			files: oneFile(base), applied: withGroup, stored: withGroup, force: true,
			want: []string{"unapplied InstanceGroup batch: only in the state store"},
		},
		"what the state store has kept of earlier manifests does not return": {
			files: oneFile(base), applied: base, stored: withGroup + "---\n" + object, managed: "instancegroup/batch", force: true,
			want: []string{"left InstanceGroup batch: only in the state store", "left Namespace shop: only in the state store"},
		},
		"templates are not edited": {
			files: map[string]string{
				templates.ConfigFile: "apiVersion: quorate.dev/v1\nkind: Template\ncluster: ha.example.com\ntemplates: [all.tpl]\n",
				"all.tpl":            base,
			},
			applied: base, stored: raised + "---\n" + group,
			want: []string{
				"templated InstanceGroup batch: only in the state store",
				"templated InstanceGroup batch: spec.role unset → Node",
				"templated " + raise,
			},
		},
	} {
		t.Run(name, c.run)
	}
}
