package gitrepo

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/storer"
	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/desired/templates"
	"github.com/quorate/quorate/test/framework/testsize"
)

const (
	someCluster = "apiVersion: kops.k8s.io/v1alpha2\nkind: Cluster\nmetadata: {name: a.example.com}\n"
	someGroup   = "apiVersion: kops.k8s.io/v1alpha2\nkind: InstanceGroup\n"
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
	o, random, files := newOrigin(t), rand.New(rand.NewPCG(1, 2)), map[string]string{"clusters/README": ""}
	caches := map[string]*listingCache{"": newListingCache(), "clusters": newListingCache()}
	for step := range testsize.Choose(60, 400) {
		choice := choices[random.IntN(len(choices))]
		name := folders[random.IntN(len(folders))] + choice.name
		if delete(files, name); random.IntN(3) > 0 {
			files[name] = choice.texts[random.IntN(len(choice.texts))]
		}
		tree := newCommitTree(o.repo.Storer, o.tree(files))
		for dir, cache := range caches {
			want, wantErr := listTree(tree, dir, Limits{}.withDefaults(), newListingCache())
			got, err := listTree(tree, dir, Limits{}.withDefaults(), cache)
			if d := cmp.Diff(want, got); d != "" || err != nil || wantErr != nil {
				t.Fatalf("step %d changed %s; listings of %q differ or failed: %v, %v (-fresh +cached):\n%s", step, name, dir, wantErr, err, d)
			}
		}
	}
}

type countingStore struct {
	storer.EncodedObjectStorer
	reads int
}

func (s *countingStore) EncodedObject(kind plumbing.ObjectType, hash plumbing.Hash) (plumbing.EncodedObject, error) {
	s.reads++
	return s.EncodedObjectStorer.EncodedObject(kind, hash)
}

func TestAListingReadsOnlyWhatChanged(t *testing.T) {
	o, files, cache := newOrigin(t), map[string]string{}, newListingCache()
	for i := range 30 {
		files[fmt.Sprintf("clusters/%d/cluster.yaml", i)] = fmt.Sprint(someCluster, "# ", i)
		files[fmt.Sprintf("apps/%d/deployment.yaml", i)] = fmt.Sprint("name: ", i)
	}
	var store *countingStore
	for _, edit := range []string{"# before", "# after"} {
		files["clusters/7/cluster.yaml"], store = someCluster+edit, &countingStore{EncodedObjectStorer: o.repo.Storer}
		if listing, err := listTree(newCommitTree(store, o.tree(files)), "", Limits{}.withDefaults(), cache); err != nil || len(listing.Units) != 30 {
			t.Fatal(len(listing.Units), err)
		}
	}
	if store.reads != 7 {
		t.Errorf("%d objects were read, want the root once, and two folders and one file twice: to classify and to read them", store.reads)
	}
}
