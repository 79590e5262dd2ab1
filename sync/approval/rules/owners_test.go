package rules

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestLastMatchingCodeownersLineWins(t *testing.T) {
	const file = `# who looks after what
*                 @acme/platform
/clusters/prod/   @acme/sre ann@example.com
/clusters/prod/free/
nodes.yaml        @acme/sre @acme/shop
*.go              @eve
`
	for _, c := range []struct {
		paths, want []string
	}{
		{[]string{"clusters/dev/cluster.yaml"}, []string{"@acme/platform"}},
		{[]string{"clusters/prod/cluster.yaml"}, []string{"@acme/sre", "ann@example.com"}},
		{[]string{"clusters/prod/a.go/cluster.yaml"}, []string{"@acme/sre", "ann@example.com"}},
		{[]string{"clusters/prod/free/cluster.yaml"}, nil},
		{[]string{"clusters/prod/a.yaml", "clusters/dev/a.yaml"}, nil},
		{[]string{"clusters/prod/a.yaml", "clusters/prod/nodes.yaml"}, []string{"@acme/sre"}},
	} {
		got, err := Owners([]byte(file), "clusters/prod", c.paths)
		if d := cmp.Diff(c.want, got); d != "" || err != nil {
			t.Errorf("owners of %v: error = %v (-want +got):\n%s", c.paths, err, d)
		}
	}
	if _, err := Owners([]byte("* not-an-owner\n"), ".", nil); err == nil {
		t.Error("Owners accepted a malformed CODEOWNERS file, want an error")
	}
}

func TestOwnerLinesReturnsOnlyLinesThatCanMatchTheFolder(t *testing.T) {
	for pattern, want := range map[string]bool{
		"*": true, "nodes.yaml": true, "prod/": true, "**/a.yaml": true, "/clusters/": true, "clusters/*/a.yaml": true,
		"/clusters/prod": true, "/clusters/prod/new.yaml": true, "/clusters/pr?d/": true,
		"*.YML": true, "*.y*": true, "*.go": false, "/docs/": false, "docs/*.md": false, "/clusters/dev/": false, "/clusters/prod-2/": false,
	} {
		if got := OwnerLines([]byte(pattern+" @eve\n"), "clusters/prod"); (len(got) > 0) != want {
			t.Errorf("pattern %s: unexpected owner lines %v", pattern, got)
		}
	}
	if got := OwnerLines([]byte("/clusters/*.com @eve\n"), "clusters/prod.example.com"); len(got) != 1 {
		t.Errorf("pattern that matches the end of the folder's name: lines = %v, want one", got)
	}
	if got := OwnerLines([]byte("/nodes.yaml @eve\n"), "."); len(got) != 1 {
		t.Errorf("cluster in the repository root: lines = %v, want one", got)
	}
}
