package etcdbackup

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/internal/kopsstore"
)

const (
	name = "2026-01-02T15:04:05Z-000001"
	meta = `{"etcdVersion": "3.6.5", "timestamp": "1767366245"}`
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// newStore returns a store with the given objects, and checks at the end that no scratch data is left.
func newStore(t *testing.T, objects map[string][]byte) Store {
	t.Helper()
	dir, scratch := t.TempDir(), t.TempDir()
	t.Setenv("TMPDIR", scratch)
	t.Cleanup(func() {
		if left := must(os.ReadDir(scratch)); len(left) > 0 {
			t.Errorf("scratch data is left: %v", left)
		}
	})
	for key, data := range objects {
		if data != nil {
			os.MkdirAll(filepath.Dir(filepath.Join(dir, key)), 0o700)
			os.WriteFile(filepath.Join(dir, key), data, 0o600)
		}
	}
	return must(Open(t.Context(), kopsstore.NewBuckets("", nil), dir))
}

func storeWith(t *testing.T, meta string, data []byte) Store {
	return newStore(t, map[string][]byte{name + "/" + metaObject: []byte(meta), name + "/" + dataObject: data})
}

func compress(data []byte) []byte {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	w.Write(data)
	w.Close()
	return packed.Bytes()
}

func flipBit(data []byte, at int) []byte {
	data = slices.Clone(data)
	data[at] ^= 4
	return data
}

func withDigest(database []byte) []byte {
	sum := sha256.Sum256(database)
	return slices.Concat(database, sum[:])
}

// Each file in testdata is a snapshot from that release of etcd, after 100 puts of /registry/secrets/N and one delete.
func TestSnapshotsOfEachEtcdAreRestored(t *testing.T) {
	for _, version := range []string{"3.4", "3.6"} {
		t.Run(version, func(t *testing.T) {
			got, err := storeWith(t, meta, must(os.ReadFile("testdata/etcd-"+version+".gz"))).Verify(t.Context(), name)
			if err != nil || got.Revision != 102 || got.Keys != 99 || got.EtcdVersion != "3.6.5" || got.DatabaseSize == 0 {
				t.Errorf("Verify = %+v, %v; want 99 keys at revision 102", got, err)
			}
		})
	}
}

func TestCorruptBackupsAreReported(t *testing.T) {
	good := must(os.ReadFile("testdata/etcd-3.6.gz"))
	snapshot := must(io.ReadAll(must(gzip.NewReader(bytes.NewReader(good)))))
	database := snapshot[:len(snapshot)-sha256.Size]
	const pageSize = 4096
	for caseName, c := range map[string]struct {
		meta   string
		data   []byte
		reason string
	}{
		"truncated":                 {meta, good[:len(good)/2], "truncated"},
		"empty":                     {meta, []byte{}, "truncated"},
		"flipped bit in the gzip":   {meta, flipBit(good, len(good)/2), "damaged"},
		"flipped bit in a value":    {meta, compress(flipBit(snapshot, bytes.Index(snapshot, []byte("hunter2")))), "does not match its SHA-256"},
		"truncated before the gzip": {meta, compress(snapshot[:3*pageSize]), "no SHA-256"},
		"no data":                   {meta, nil, "etcd.backup.gz is missing"},
		"metadata is not JSON":      {"{", good, metaObject},
		"metadata has no version":   {"{}", good, metaObject},
		// A member whose disk is damaged computes the digest of the damaged file.
		"zeroed pages":      {meta, compress(withDigest(slices.Concat(database[:2*pageSize], make([]byte, len(database)-2*pageSize)))), "integrity check"},
		"missing pages":     {meta, compress(withDigest(database[:3*pageSize])), "integrity check"},
		"undecodable value": {meta, compress(withDigest(bytes.ReplaceAll(database, []byte("\x07hunter2"), []byte("\x7fhunter2")))), "integrity check"},
		"no key bucket":     {meta, compress(withDigest(bytes.ReplaceAll(database, []byte("key"), []byte("kez")))), "integrity check"},
	} {
		t.Run(caseName, func(t *testing.T) {
			_, err := storeWith(t, c.meta, c.data).Verify(t.Context(), name)
			corrupt, is := errors.AsType[*CorruptError](err)
			if !is || corrupt.Name != name || !strings.Contains(corrupt.Reason, c.reason) {
				t.Fatalf("error = %v, want a corrupt backup with %q", err, c.reason)
			}
			if strings.Contains(err.Error(), "hunter2") || strings.Contains(err.Error(), "/registry") {
				t.Errorf("the error quotes the data: %v", err)
			}
		})
	}
}

func TestAFailureToVerifyIsNotCorruption(t *testing.T) {
	store := storeWith(t, meta, must(os.ReadFile("testdata/etcd-3.6.gz")))
	if _, err := store.Verify(t.Context(), "other"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("an unknown backup: %v, want ErrNotExist", err)
	}
	unreadable := newStore(t, map[string][]byte{name + "/" + metaObject: []byte(meta), name + "/" + dataObject + "/is-a-directory": {}})
	if _, err := unreadable.Verify(t.Context(), name); err == nil || errors.As(err, new(*CorruptError)) {
		t.Errorf("a failed download: %v, want a plain error", err)
	}
	t.Setenv("TMPDIR", filepath.Join(t.TempDir(), "missing"))
	if _, err := store.Verify(t.Context(), name); err == nil || errors.As(err, new(*CorruptError)) || errors.Is(err, fs.ErrNotExist) {
		t.Errorf("no scratch directory: %v, want a plain error", err)
	}
}

func TestLeftoversAreRemovedUnlessInUse(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	crashed, running := filepath.Join(os.TempDir(), scratchPrefix+"1"), filepath.Join(os.TempDir(), scratchPrefix+"2")
	defer must(durable.Lock(running))()
	for _, dir := range []string{crashed, running} {
		os.Mkdir(dir, 0o700)
		os.WriteFile(filepath.Join(dir, snapshotFile), nil, 0o600)
	}
	RemoveLeftovers()
	if left := must(filepath.Glob(filepath.Join(os.TempDir(), "*"))); !slices.Equal(left, []string{running}) {
		t.Errorf("left = %v, want only %s", left, running)
	}
}

func TestListShowsFinishedBackupsOldestFirst(t *testing.T) {
	backups := must(newStore(t, map[string][]byte{
		name + "/" + metaObject: {}, name + "/" + dataObject: []byte("12345"),
		"2026-01-01T00:00:00Z-000007/" + metaObject: {},
		"2026-01-03T00:00:00Z-000002/" + dataObject: {},
		"control/etcd-cluster-spec":                 {},
	}).List(t.Context()))
	var got []string
	for _, b := range backups {
		got = append(got, fmt.Sprint(b.Name, " ", b.Time.Format(time.DateOnly), " ", b.Size))
	}
	if want := []string{"2026-01-01T00:00:00Z-000007 2026-01-01 0", name + " 2026-01-02 5"}; !slices.Equal(got, want) {
		t.Errorf("List = %q, want %q", got, want)
	}
}
