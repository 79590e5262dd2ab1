package layout

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/filetree"
)

const (
	someCluster = "apiVersion: kops.k8s.io/v1alpha2\nkind: Cluster\nmetadata: {name: a.example.com}\n"
	someGroup   = "apiVersion: kops.k8s.io/v1alpha2\nkind: InstanceGroup\n"
)

// files has the content of files by their path.
type files map[string]string

var someFiles = files{"clusters/ha.yaml": someCluster}

// objects stores files and folders by their hash, also those that git would refuse to create. It counts the reads.
type objects struct {
	files   map[filetree.Hash]string
	folders map[filetree.Hash][]filetree.Entry
	reads   int
}

func newObjects() *objects {
	return &objects{files: map[filetree.Hash]string{}, folders: map[filetree.Hash][]filetree.Entry{}}
}

func (o *objects) blob(data string) filetree.Hash {
	hash := filetree.HashFile([]byte(data))
	o.files[hash] = data
	return hash
}

func (o *objects) treeOf(entries ...filetree.Entry) filetree.Hash {
	slices.SortFunc(entries, func(a, b filetree.Entry) int { return strings.Compare(a.Name, b.Name) })
	hash := filetree.HashFile(fmt.Appendf(nil, "folder %#v", entries))
	o.folders[hash] = entries
	return hash
}

// tree stores the files as nested folders.
func (o *objects) tree(all files) filetree.Hash {
	var entries []filetree.Entry
	folders := map[string]files{}
	for name, data := range all {
		dir, rest, isNested := strings.Cut(name, "/")
		if !isNested {
			entries = append(entries, filetree.Entry{Name: name, Mode: filetree.Regular, Hash: o.blob(data)})
			continue
		}
		if folders[dir] == nil {
			folders[dir] = files{}
		}
		folders[dir][rest] = data
	}

	for dir, inside := range folders {
		entries = append(entries, filetree.Entry{Name: dir, Mode: filetree.Dir, Hash: o.tree(inside)})
	}
	return o.treeOf(entries...)
}

func (o *objects) commit(root filetree.Hash) filetree.Tree { return memoryTree{objects: o, root: root} }

type memoryTree struct {
	*objects
	root filetree.Hash
}

func (m memoryTree) Root() filetree.Hash { return m.root }

func (m memoryTree) ReadFolder(folder filetree.Hash) ([]filetree.Entry, error) {
	m.reads++
	entries, found := m.folders[folder]
	if !found {
		return nil, filetree.ErrCorrupt
	}
	for i := 1; i < len(entries); i++ {
		if entries[i].Name == entries[i-1].Name {
			return nil, filetree.ErrTooLarge
		}
	}
	return entries, nil
}

func (m memoryTree) ReadFile(file filetree.Hash, limit int64) ([]byte, error) {
	m.reads++
	data, found := m.files[file]
	if !found {
		return nil, filetree.ErrCorrupt
	}
	if int64(len(data)) > limit {
		return nil, filetree.ErrTooLarge
	}
	return []byte(data), nil
}

func listUnits(t *testing.T, commit filetree.Tree, dir string) Listing {
	t.Helper()
	listing, err := new(Lister).List(commit, dir)
	if err != nil {
		t.Fatal(err)
	}
	return listing
}

// listWithin lists a commit within lower limits. Their zero fields mean the defaults.
func listWithin(lower limits, commit filetree.Tree, dir string) (Listing, error) {
	return listTree(newCommitTree(commit), dir, limits{
		fileBytes:  cmp.Or(lower.fileBytes, defaultLimits.fileBytes),
		totalBytes: cmp.Or(lower.totalBytes, defaultLimits.totalBytes),
		entries:    cmp.Or(lower.entries, defaultLimits.entries),
		depth:      cmp.Or(lower.depth, defaultLimits.depth),
	}, newListingCache())
}
