package promotion

import (
	"slices"
	"testing"

	"github.com/quorate/quorate/sync/git/gitrepo"
)

func TestTheOwnersOfAClusterApproveItsSharedFiles(t *testing.T) {
	codeowners := "* @everyone\n/templates/ @platform\n/clusters/dev/ @dev\n/clusters/prod/ @ops\n/clusters/prod/team/ @team\n"
	prod := Cluster{
		Unit: "clusters/prod", Path: "clusters/prod/quorate-template.yaml",
		Inputs: []string{"templates", "clusters/dev/values.yaml", "clusters/prod/team/group.tmpl", ".quorateignore"},
	}
	if prod.HasFile("templates-old/a.yaml") || prod.HasFile("clusters/dev/other.yaml") {
		t.Error("a file that the cluster does not use counts as its change")
	}
	for _, c := range []struct{ paths, want []string }{
		{[]string{"templates/snippets/new.yaml"}, []string{"@ops"}},
		{[]string{"clusters/dev/values.yaml"}, []string{"@ops"}},
		{[]string{".quorateignore"}, []string{"@ops"}},
		{[]string{"clusters/prod/team/batch.yaml"}, []string{"@team"}},
		// The team's approval of its own file must not cover a shared file in the same commit.
		{[]string{"clusters/prod/team/batch.yaml", "templates/cluster.tmpl"}, nil},
	} {
		if !prod.HasFile(c.paths[len(c.paths)-1]) {
			t.Errorf("HasFile is false for the last of %s, want true", c.paths)
		}
		got, err := new(originResolver).findOwners(gitrepo.MainlineCommit{Paths: c.paths}, change{touches: prod.HasFile, cluster: prod, codeowners: &codeowners})
		if err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%s: got %s, %v; want %s", c.paths, got, err, c.want)
		}
	}
}
