package kopsstore_test

import (
	"context"
	"errors"
	"io/fs"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kopsstore"
)

func TestNoteWriteRequiresCurrentETag(t *testing.T) {
	bucket, _ := createBucketStore(t)
	writableBuckets := kopsstore.NewBuckets("us-east-1", func(ctx context.Context, region string) (awsapi.Clients, error) {
		return awsapi.Load(ctx, awsapi.Options{Region: region, Guard: func(context.Context, string) error { return nil }, External: true})
	})
	for _, url := range []string{bucket + "a.example.com"} {
		notes, err := writableBuckets.Notes(t.Context(), url)
		if err != nil {
			t.Fatal(err)
		}
		note := kopsstore.Note{Notes: notes, Key: "a.example.com/lease.json"}
		if _, _, err := note.Read(t.Context()); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: reading a missing note: error = %v, want ErrNotExist", url, err)
		}
		put := func(text, tag string) string {
			t.Helper()
			tag, err := note.Write(t.Context(), []byte(text), tag)
			if err != nil {
				t.Fatalf("%s: Write: %v", url, err)
			}
			return tag
		}
		first := put("first", "")
		second := put("second", first)
		for _, tag := range []string{"", first} {
			if _, err := note.Write(t.Context(), []byte("third"), tag); !errors.Is(err, fs.ErrExist) {
				t.Errorf("%s: writing with an empty or stale ETag: error = %v, want ErrExist", url, err)
			}
		}
		if data, tag, err := note.Read(t.Context()); string(data) != "second" || tag != second || err != nil {
			t.Errorf("%s: Read = %q, %q, %v; want the second note and its ETag", url, data, tag, err)
		}
		put("third", kopsstore.AnyETag)
		listed, err := notes.List(t.Context(), "a.example.com/")
		if d := cmp.Diff([]kopsstore.Object{{Key: "a.example.com/lease.json", Digest: "dd5c8bf51558ffcbe5007071908e9524", Size: 5}}, listed, cmpopts.IgnoreFields(kopsstore.Object{}, "LastModified")); d != "" || err != nil {
			t.Errorf("%s: List: error = %v, objects (-want +got):\n%s", url, err, d)
		}
		for range 2 {
			if err := notes.Delete(t.Context(), note.Key); err != nil {
				t.Errorf("%s: Delete: %v", url, err)
			}
		}
		if _, err := note.Write(t.Context(), []byte("fourth"), second); !errors.Is(err, fs.ErrExist) {
			t.Errorf("%s: writing with the ETag of a deleted note: error = %v, want ErrExist", url, err)
		}
	}
	store, err := kopsstore.NewBuckets("us-east-1", readOnlyClients).Open(t.Context(), bucket)
	if err != nil {
		t.Fatal(err)
	}
	if names, err := kopsstore.Clusters(t.Context(), store); len(names) != 2 || err != nil {
		t.Errorf("Clusters = %v, %v; want 2, because notes must not appear as a cluster", names, err)
	}
}

func TestUnrestrictedStoreWritesToTheRootOfABucket(t *testing.T) {
	folder, _ := createBucketStore(t)
	name, _, _ := strings.Cut(strings.TrimPrefix(folder, "s3://"), "/")
	buckets := kopsstore.NewBuckets("us-east-1", func(ctx context.Context, region string) (awsapi.Clients, error) {
		return awsapi.Load(ctx, awsapi.Options{Region: region, Guard: func(context.Context, string) error { return nil }, External: true})
	})

	root, err := buckets.OpenUnrestricted(t.Context(), "s3://"+name)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := root.Put(t.Context(), "folder/file", []byte("text"), ""); err != nil {
		t.Fatal(err)
	}

	store, err := buckets.Open(t.Context(), "s3://"+name+"/folder")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := store.Stat(t.Context(), "file"); err != nil {
		t.Errorf("the file is not in its folder: %v", err)
	}
}
