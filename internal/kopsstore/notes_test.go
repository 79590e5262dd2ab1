package kopsstore_test

import (
	"context"
	"errors"
	"io/fs"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kopsstore"
)

func TestANoteIsWrittenOnlyByAWriterThatKnowsWhatIsThere(t *testing.T) {
	bucket, _ := inBucket(t)
	writing := kopsstore.NewBuckets("us-east-1", func(ctx context.Context, region string) (awsapi.Clients, error) {
		return awsapi.Load(ctx, awsapi.Options{Region: region, Guard: func(context.Context, string) error { return nil }, External: true})
	})
	for _, url := range []string{bucket + "a.example.com"} {
		notes, err := writing.Notes(t.Context(), url)
		if err != nil {
			t.Fatal(err)
		}
		note := kopsstore.Note{Notes: notes, Key: "a.example.com/lease.json"}
		if _, _, err := note.Read(t.Context()); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: what is not there: %v", url, err)
		}
		put := func(text, tag string) string {
			t.Helper()
			tag, err := note.Write(t.Context(), []byte(text), tag)
			if err != nil {
				t.Fatalf("%s: %v", url, err)
			}
			return tag
		}
		first := put("first", "")
		second := put("second", first)
		for _, tag := range []string{"", first} {
			if _, err := note.Write(t.Context(), []byte("third"), tag); !errors.Is(err, fs.ErrExist) {
				t.Errorf("%s: written over something else: %v", url, err)
			}
		}
		if data, tag, err := note.Read(t.Context()); string(data) != "second" || tag != second || err != nil {
			t.Errorf("%s: %q %q %v", url, data, tag, err)
		}
		put("third", kopsstore.AnyETag)
		listed, err := notes.List(t.Context(), "a.example.com/")
		if d := cmp.Diff([]kopsstore.Object{{Key: "a.example.com/lease.json", Digest: "dd5c8bf51558ffcbe5007071908e9524", Size: 5}}, listed, cmpopts.IgnoreFields(kopsstore.Object{}, "LastModified")); d != "" || err != nil {
			t.Errorf("%s: %v\n%s", url, err, d)
		}
		for range 2 {
			if err := notes.Delete(t.Context(), note.Key); err != nil {
				t.Errorf("%s: %v", url, err)
			}
		}
		if _, err := note.Write(t.Context(), []byte("fourth"), second); !errors.Is(err, fs.ErrExist) {
			t.Errorf("%s: what is gone was written over: %v", url, err)
		}
	}
	store, err := kopsstore.NewBuckets("us-east-1", readOnly).Open(t.Context(), bucket)
	if err != nil {
		t.Fatal(err)
	}
	if names, err := kopsstore.Clusters(t.Context(), store); len(names) != 2 || err != nil {
		t.Errorf("kops would find the clusters %v: %v", names, err)
	}
}
