package layout

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/desired/templates"
	"github.com/quorate/quorate/test/framework/testsize"
)

func TestCachedListingEqualsAFreshListing(t *testing.T) {
	manifests := []string{someCluster, someGroup, "kind: Deployment\n", "tool: kops\n", someGroup + "# quorate: ignore\n"}
	choices := []struct {
		name  string
		texts []string
	}{
		{"one.yaml", manifests}, {"two.yaml", manifests}, {"old.yaml.bak", manifests}, {"notes.txt", manifests},
		{IgnoreFile, []string{"one.yaml\n", "b/\n", "!one.yaml\n"}},
		{"kustomization.yaml", []string{"resources: [one.yaml]\n"}},
		{templates.ConfigFile, []string{"apiVersion: quorate.dev/v1\nkind: Template\ncluster: t.example.com\ntemplates: [../two.yaml]\n"}},
	}
	folders := []string{"", "clusters/", "clusters/a/", "clusters/a/b/", "clusters/.hidden/", "other/", "other/b/"}
	o, random, files := newObjects(), rand.New(rand.NewPCG(1, 2)), map[string]string{"clusters/README": ""}
	caches := map[string]*listingCache{"": newListingCache(), "clusters": newListingCache()}
	for step := range testsize.Choose(60, 400) {
		choice := choices[random.IntN(len(choices))]
		name := folders[random.IntN(len(folders))] + choice.name
		if delete(files, name); random.IntN(3) > 0 {
			files[name] = choice.texts[random.IntN(len(choice.texts))]
		}
		tree := newCommitTree(o.commit(o.tree(files)))
		for dir, cache := range caches {
			want, wantErr := listTree(tree, dir, defaultLimits, newListingCache())
			got, err := listTree(tree, dir, defaultLimits, cache)
			if d := cmp.Diff(want, got); d != "" || err != nil || wantErr != nil {
				t.Fatalf("step %d changed %s; listings of %q differ or failed: %v, %v (-fresh +cached):\n%s", step, name, dir, wantErr, err, d)
			}
		}
	}
}

func TestAListingReadsOnlyWhatChanged(t *testing.T) {
	o, files, cache := newObjects(), map[string]string{}, newListingCache()
	for i := range 30 {
		files[fmt.Sprintf("clusters/%d/cluster.yaml", i)] = fmt.Sprint(someCluster, "# ", i)
		files[fmt.Sprintf("apps/%d/deployment.yaml", i)] = fmt.Sprint("name: ", i)
	}
	for _, edit := range []string{"# before", "# after"} {
		files["clusters/7/cluster.yaml"], o.reads = someCluster+edit, 0
		if listing, err := listTree(newCommitTree(o.commit(o.tree(files))), "", defaultLimits, cache); err != nil || len(listing.Units) != 30 {
			t.Fatal(len(listing.Units), err)
		}
	}
	if o.reads != 7 {
		t.Errorf("%d objects were read, want the root once, and two folders and one file twice: to classify and to read them", o.reads)
	}
}

func TestAForkStartsWithWhatItsListerHasRead(t *testing.T) {
	o := newObjects()
	commit := o.commit(o.tree(someFiles))
	var branch Lister
	if _, err := branch.List(commit, "clusters/"); err != nil {
		t.Fatal(err)
	}

	o.reads = 0
	if _, err := branch.List(commit, "clusters"); err != nil {
		t.Fatal(err)
	}
	warm := o.reads

	o.reads = 0
	if _, err := branch.Fork("./clusters").List(commit, "clusters"); err != nil || o.reads != warm {
		t.Errorf("the fork read %d objects, with error %v; want %d, as its Lister does", o.reads, err, warm)
	}
}
