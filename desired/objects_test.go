package desired

import (
	"slices"
	"strings"
	"testing"
)

const schedulerObject = "\n---\napiVersion: kubescheduler.config.k8s.io/v1\nkind: KubeSchedulerConfiguration\nclientConnection: {qps: 5}\n"

func TestKubernetesObjectsBelongToTheClusterInTheirFileOrFolder(t *testing.T) {
	good := string(readFile(t, "testdata/clusters/private.yaml"))
	other := strings.ReplaceAll(good, "k.example.com", "other.example.com")
	file := func(path, text string) File { return File{path, []byte(text)} }

	for name, c := range map[string]struct {
		files    []File
		accepted bool
	}{
		"in its file": {
			files:    []File{file("a.yaml", good+schedulerObject), file("b.yaml", other)},
			accepted: true,
		},
		"in its folder": {
			files:    []File{file("a/a.yaml", good), file("a/more.yaml", schedulerObject), file("b/b.yaml", other)},
			accepted: true,
		},
		"a version without a group": {
			files:    []File{file("a.yaml", good+"\n---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\n")},
			accepted: true,
		},
		"beside two":            {files: []File{file("a.yaml", good), file("b.yaml", other), file("more.yaml", schedulerObject)}},
		"alone":                 {files: []File{file("more.yaml", schedulerObject)}},
		"a document of Quorate": {files: []File{file("a.yaml", good+"\n---\napiVersion: quorate.dev/v1\nkind: Rules\n")}},
	} {
		t.Run(name, func(t *testing.T) {
			_, problems := Build(c.files)
			hasError := slices.ContainsFunc(problems, func(p Problem) bool { return p.Severity == Error })
			if hasError == c.accepted {
				t.Errorf("want accepted = %t, got problems:\n%s", c.accepted, listProblems(problems))
			}
		})
	}
}

func TestAKubernetesObjectChangesTheDigest(t *testing.T) {
	with, problems := buildEdited(t, edit{new: schedulerObject})
	if len(with) != 1 {
		t.Fatal(listProblems(problems))
	}
	if with[0].Digest == buildOne(t).Digest {
		t.Error("the digest is the same with and without the object")
	}
}
