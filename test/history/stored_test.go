package history

import (
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/go-git/go-git/v5"
	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/object"
	corev1 "k8s.io/api/core/v1"

	"github.com/quorate/quorate/internal/format"
	"github.com/quorate/quorate/test/framework/formattest"
)

// The homes of what Quorate stores, beside [formattest.Tag] and [formattest.Annotation].
const (
	inStore = "store"
	inCache = "cache"
	inNotes = "notes"
)

// A storedKind is what is lost together: one document, tag or annotation, wherever the world has it.
type storedKind struct{ home, name string }

func (k storedKind) String() string { return k.home + ":" + strings.TrimPrefix(k.name, "quorate.dev/") }

// A storedItem is one object, file, ref, tag or annotation.
type storedItem struct {
	kind storedKind
	// where tells it from the others of its kind. empty is the content that it has when it is cleared.
	where, content, empty string

	write  func(content string)
	remove func()
}

// listStored returns all that Quorate has stored. It fails the test for a document, a tag or an annotation that internal/format
// does not list.
func (w *world) listStored() []storedItem {
	items := slices.Concat(w.listObjects(), w.listCachedFiles(), w.listNotes(), w.listTags(), w.listAnnotations())

	if w.listedKinds == nil {
		w.listedKinds = listKinds(w.t)
	}
	for _, item := range items {
		kind := item.kind
		hasFormat := path.Ext(kind.name) == ".json" || kind.home == formattest.Tag || kind.home == formattest.Annotation
		if hasFormat && !w.listedKinds[kind] {
			w.t.Fatalf("Quorate stores %s, which the keys of format %d lack", item.where, format.Version)
		}
	}
	return items
}

// listKinds returns the documents, tags and annotations that internal/format lists.
func listKinds(t testing.TB) map[storedKind]bool {
	t.Helper()

	kinds := map[storedKind]bool{}
	for _, key := range formattest.Keys(t, format.Version) {
		if key.Owner == formattest.Tag || key.Owner == formattest.Annotation {
			kinds[storedKind{key.Owner, key.Path}] = true
		} else {
			kinds[storedKind{inStore, key.Owner}] = true
		}
	}
	return kinds
}

// newFileItem names a document in the store by its kind. A boot file goes with its folder. So does a cached file, because no cache
// may depend on another.
func newFileItem(home, folder, file string, content []byte) storedItem {
	item := storedItem{kind: storedKind{home, folder}, where: file, content: string(content)}
	if path.Ext(file) != ".json" {
		return item
	}

	item.empty = "{}"
	if home == inStore {
		item.kind.name = formattest.KindOf(file)
	}
	return item
}

func newObjectItem(url string, content []byte) storedItem {
	folder := strings.Split(strings.TrimPrefix(url, recordsURL), "/")[1]
	return newFileItem(inStore, folder, url, content)
}

func kindOfObject(url string) storedKind { return newObjectItem(url, nil).kind }

func (w *world) listObjects() (items []storedItem) {
	for _, url := range w.region.ListObjects(recordsURL) {
		content, err := w.region.ReadObject(url)
		w.must(err)

		item := newObjectItem(url, content)
		item.write = func(content string) { w.must(w.region.WriteObject(url, []byte(content))) }
		item.remove = func() { w.must(w.region.RemoveObject(url)) }
		items = append(items, item)
	}
	return items
}

func (w *world) listCachedFiles() (items []storedItem) {
	disk := w.service.replicas[0].disk
	w.must(fs.WalkDir(os.DirFS(disk), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}

		file := filepath.Join(disk, name)
		content, err := os.ReadFile(file)
		if err != nil || len(content) == 0 { // a lock has nothing to lose
			return err
		}

		folder, _, isInFolder := strings.Cut(name, "/")
		if !isInFolder {
			folder = "documents"
		}
		item := newFileItem(inCache, folder, "/"+name, content)
		item.remove = func() { w.must(os.Remove(file)) }
		item.write = func(content string) {
			item.remove() // Git's objects are read-only
			w.must(os.WriteFile(file, []byte(content), 0o600))
		}
		items = append(items, item)
		return nil
	}))
	return items
}

// listNotes returns the refs of the notes. The content of each is its commit.
func (w *world) listNotes() (items []storedItem) {
	repo, err := git.PlainOpen(w.repository.Dir)
	w.must(err)
	refs, err := repo.Notes()
	w.must(err)

	store := func(value object.Object) plumbing.Hash {
		encoded := repo.Storer.NewEncodedObject()
		w.must(value.Encode(encoded))
		hash, err := repo.Storer.SetEncodedObject(encoded)
		w.must(err)
		return hash
	}

	w.must(refs.ForEach(func(ref *plumbing.Reference) error {
		write := func(commit string) {
			hash := plumbing.NewHash(commit)
			if commit == "" {
				author := object.Signature{Name: "colleague", Email: "colleague@example.com", When: time.Now()}
				hash = store(&object.Commit{
					Author:       author,
					Committer:    author,
					Message:      "Remove all notes",
					TreeHash:     store(&object.Tree{}),
					ParentHashes: []plumbing.Hash{ref.Hash()},
				})
			}
			w.must(repo.Storer.SetReference(plumbing.NewHashReference(ref.Name(), hash)))
		}

		items = append(items, storedItem{
			kind:    storedKind{inNotes, path.Base(ref.Name().String())},
			where:   ref.Name().String(),
			content: ref.Hash().String(),
			write:   write,
			remove:  func() { w.must(repo.Storer.RemoveReference(ref.Name())) },
		})
		return nil
	}))
	return items
}

// listMarks returns an item for each of Quorate's keys among the tags or annotations of an owner.
func listMarks(home, owner string, marks map[string]string, write func(key, value string), remove func(key string)) (items []storedItem) {
	for _, key := range slices.Sorted(maps.Keys(marks)) {
		parts := strings.SplitAfterN(key, "/", 3) // a listed key that ends in a slash is a prefix
		if parts[0] != "quorate.dev/" {
			continue
		}

		items = append(items, storedItem{
			kind:    storedKind{home, parts[0] + parts[1]},
			where:   key + " on " + owner,
			content: marks[key],
			write:   func(value string) { write(key, value) },
			remove:  func() { remove(key) },
		})
	}
	return items
}

func (w *world) listTags() (items []storedItem) {
	ctx := w.t.Context()
	for _, group := range w.region.Groups() {
		tags := func(key string, value *string) []asgtypes.Tag {
			return []asgtypes.Tag{{
				ResourceId:        &group.Name,
				ResourceType:      new("auto-scaling-group"),
				Key:               &key,
				Value:             value,
				PropagateAtLaunch: new(false),
			}}
		}
		write := func(key, value string) {
			w.mustCall(w.aws.AutoScaling.CreateOrUpdateTags(ctx, &autoscaling.CreateOrUpdateTagsInput{Tags: tags(key, &value)}))
		}
		remove := func(key string) {
			w.mustCall(w.aws.AutoScaling.DeleteTags(ctx, &autoscaling.DeleteTagsInput{Tags: tags(key, nil)}))
		}
		items = append(items, listMarks(formattest.Tag, group.Name, group.Tags, write, remove)...)
	}

	for _, resource := range w.region.Inventory() {
		if !ec2ID.MatchString(resource.ID) {
			continue
		}

		write := func(key, value string) { w.region.WriteTags(resource.ID, map[string]string{key: value}) }
		remove := func(key string) {
			w.mustCall(w.aws.EC2.DeleteTags(ctx, &ec2.DeleteTagsInput{Resources: []string{resource.ID}, Tags: []ec2types.Tag{{Key: &key}}}))
		}
		items = append(items, listMarks(formattest.Tag, resource.ID, resource.Tags, write, remove)...)
	}
	return items
}

var ec2ID = regexp.MustCompile(`^[a-z]+-[0-9a-f]{17}$`)

func (w *world) listAnnotations() (items []storedItem) {
	for _, c := range w.clusters {
		for _, node := range c.kube.Nodes() {
			write := func(key, value string) {
				c.kube.UpdateNode(node.Name, func(stored *corev1.Node) { stored.Annotations[key] = value })
			}
			remove := func(key string) {
				c.kube.UpdateNode(node.Name, func(stored *corev1.Node) { delete(stored.Annotations, key) })
			}
			items = append(items, listMarks(formattest.Annotation, node.Name, node.Annotations, write, remove)...)
		}
	}
	return items
}
