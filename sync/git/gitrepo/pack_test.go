package gitrepo

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/filemode"
	"github.com/go-git/go-git/v5/plumbing/format/idxfile"
	"github.com/go-git/go-git/v5/plumbing/object"

	"github.com/quorate/quorate/desired/layout"
	"github.com/quorate/quorate/test/framework/testsize"
)

// commitHugeFile replaces main with a commit that has a cluster and a zero-filled file of the given size.
// The file is never loaded into the test's memory.
func (o *origin) commitHugeFile(megabytes int) string {
	o.t.Helper()
	script := fmt.Sprintf("head -c %dM /dev/zero | git -C %s hash-object -w --stdin", megabytes, o.dir)
	out, err := exec.CommandContext(o.t.Context(), "sh", "-c", script).Output()
	if err != nil {
		o.t.Fatal(err)
	}
	tree := o.treeOf(
		object.TreeEntry{Name: "big.yaml", Mode: filemode.Regular, Hash: plumbing.NewHash(strings.TrimSpace(string(out)))},
		object.TreeEntry{Name: "ha", Mode: filemode.Dir, Hash: o.tree(map[string]string{"cluster.yaml": clusterText})},
	)
	return o.commitTree(tree, plumbing.ZeroHash)
}

const clusterText = "apiVersion: kops.k8s.io/v1alpha2\nkind: Cluster\n"

// allocatedMiB returns the total MiB allocated while f runs. That is an upper bound on f's peak heap usage.
func allocatedMiB(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return (after.TotalAlloc - before.TotalAlloc) >> 20
}

func TestDecompressionBombIsRefusedBeforeUnpacking(t *testing.T) {
	testsize.Large(t)
	o := newOrigin(t)
	o.commitHugeFile(100)
	r := openWith(t, Config{URL: o.serve("").url(), Dir: t.TempDir(), Limits: Limits{UnpackedBytes: 1 << 20}})
	var err error
	if used := allocatedMiB(func() { _, err = r.Head(t.Context()) }); used > 32 {
		t.Errorf("allocated %d MiB, want at most 32", used)
	}
	if !errors.Is(err, ErrTooLarge) || !strings.Contains(err.Error(), "unpacks to more than 1048576 bytes") {
		t.Errorf("Head() = %v, want ErrTooLarge with the limit", err)
	}
	if left, _ := filepath.Glob(r.dir + "/incoming-*"); len(left) > 0 {
		t.Errorf("temporary files were not removed: %v", left)
	}
	next := o.forcePush(someFiles)
	if c := head(t, r); c.Hash != next {
		t.Errorf("head after the huge file was removed = %+v, want the new commit", c)
	}
}

func TestHugeFileIsRefusedAndTheClusterIsStillRead(t *testing.T) {
	testsize.Large(t)
	o := newOrigin(t)
	hash := o.commitHugeFile(100)
	r := openWith(t, Config{URL: o.serve("").url(), Dir: t.TempDir(), Limits: Limits{ObjectBytes: 1 << 20}})
	var listing layout.Listing
	var err error
	used := allocatedMiB(func() {
		head(t, r)
		listing, err = listUnits(r, hash, "")
	})
	if err != nil || len(listing.Units) != 1 || listing.Units[0].Path != "ha" {
		t.Errorf("listUnits() = %+v, %v; want only the unit ha", listing, err)
	}
	if len(listing.Refused) != 1 || listing.Refused[0].String() != "big.yaml: the file is larger than 1048576 bytes" {
		t.Errorf("refused = %v, want only big.yaml, for its size", listing.Refused)
	}
	if used > 32 {
		t.Errorf("allocated %d MiB, want at most 32", used)
	}
}

func TestAFetchIsBoundedInBytesAndObjects(t *testing.T) {
	o := newOrigin(t)
	o.commit(someFiles)
	url := o.serve("").url()
	for name, c := range map[string]struct {
		limits Limits
		want   string
	}{
		"bytes":      {Limits{PackBytes: 100}, "a fetch of more than 100 bytes"},
		"objects":    {Limits{Objects: 2}, "a fetch of "},
		"one object": {Limits{ObjectBytes: 10}, "an object of "},
	} {
		r := openWith(t, Config{URL: url, Dir: t.TempDir(), Limits: c.limits})
		if _, err := r.Head(t.Context()); !errors.Is(err, ErrTooLarge) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: Head() = %v, want ErrTooLarge for the size of the fetch", name, err)
		}
	}
}

func TestPackIndexEqualsThatOfGit(t *testing.T) {
	o := newOrigin(t)
	text := randomText(4000)
	for n := range 60 {
		text = text[:n*60] + randomText(60) + text[(n+1)*60:]
		o.commit(map[string]string{"a": text, "b/c": text[:3000], "empty": ""})
	}

	for _, deltas := range []string{"--delta-base-offset", "--no-delta-base-offset"} {
		prefix := filepath.Join(t.TempDir(), "pack")
		name := prefix + "-" + strings.TrimSpace(o.git("pack-objects", "--quiet", "--all", deltas, prefix))
		if !strings.Contains(o.git("verify-pack", "--stat-only", name+".idx"), "chain length = 3") {
			t.Fatal("the pack has no chains of deltas")
		}
		pack, _ := os.ReadFile(name + ".pack")
		want, _ := os.ReadFile(name + ".idx")

		index, err := indexPack(t.Context(), bytes.NewReader(pack), Limits{}.withDefaults())
		if err != nil {
			t.Fatal(err)
		}
		var got bytes.Buffer
		idxfile.NewEncoder(&got).Encode(index)
		if !bytes.Equal(got.Bytes(), want) {
			t.Errorf("%s: the index differs from Git's", deltas)
		}

		if _, err := indexPack(t.Context(), bytes.NewReader(pack[:len(pack)-20]), Limits{}.withDefaults()); err == nil {
			t.Errorf("%s: a pack without its checksum was accepted", deltas)
		}
		if _, err := indexPack(t.Context(), bytes.NewReader(pack), Limits{UnpackedBytes: 200_000}.withDefaults()); !errors.Is(err, ErrTooLarge) {
			t.Errorf("%s: indexPack() = %v, want ErrTooLarge for the results of the deltas", deltas, err)
		}
	}
}

func TestDeltaHeaderResultSize(t *testing.T) {
	for name, c := range map[string]struct {
		bytes []byte
		want  int64
	}{
		"small":         {[]byte{10, 20, 1}, 20},
		"large":         {[]byte{0x80, 1, 0x80, 0x80, 0x80, 1, 9}, 1 << 21},
		"nothing":       {nil, 1 << 62},
		"cut off":       {[]byte{10}, 1 << 62},
		"beyond counts": {slices.Concat([]byte{10}, slices.Repeat([]byte{0xff}, 9), []byte{1}), 1 << 62},
	} {
		var d deltaHeader
		for _, b := range c.bytes {
			if _, err := d.Write([]byte{b}); err != nil {
				t.Fatal(err)
			}
		}
		if got := d.resultSize(); got != c.want {
			t.Errorf("%s: resultSize() = %d, want %d", name, got, c.want)
		}
	}
}

func TestAMillionFilesAreRefusedInBoundedMemory(t *testing.T) {
	testsize.Large(t)
	o := newOrigin(t)
	file := o.blob("kind: nothing\n")
	var leaves []object.TreeEntry
	for i := range 1000 {
		leaves = append(leaves, object.TreeEntry{Name: fmt.Sprintf("%03d.yaml", i), Mode: filemode.Regular, Hash: file})
	}
	folder := o.treeOf(append(leaves, object.TreeEntry{Name: "cluster.yaml", Mode: filemode.Regular, Hash: o.blob(clusterText)})...)
	var folders []object.TreeEntry
	for i := range 1000 {
		folders = append(folders, object.TreeEntry{Name: fmt.Sprintf("%03d", i), Mode: filemode.Dir, Hash: folder})
	}
	hash := o.commitTree(o.treeOf(folders...), plumbing.ZeroHash)
	r := open(t, o.serve("").url())
	var err error
	used := allocatedMiB(func() {
		head(t, r)
		_, err = listUnits(r, hash, "")
	})
	if !errors.Is(err, ErrTooLarge) || !strings.Contains(err.Error(), "more than 250000 files and folders") {
		t.Errorf("listUnits() = %v, want ErrTooLarge for the number of files and folders", err)
	}
	if used > 800*raceAllocFactor {
		t.Errorf("allocated %d MiB, want at most 800 times raceAllocFactor", used)
	}
}
