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
