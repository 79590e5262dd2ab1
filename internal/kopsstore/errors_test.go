package kopsstore_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/kopsstore"
)

// openFailingBucket opens s3://state/a.example.com and its notes, in an S3 that leaves all requests for objects to handle.
func openFailingBucket(t *testing.T, handle http.HandlerFunc) (kopsstore.Store, kopsstore.Notes) {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("location") {
			fmt.Fprint(w, "<LocationConstraint/>")
			return
		}
		handle(w, r)
	}))
	t.Cleanup(server.Close)

	buckets := kopsstore.NewBuckets("us-east-1", func(_ context.Context, region string) (awsapi.Clients, error) {
		return awsapi.Clients{S3: s3.New(s3.Options{Region: region, BaseEndpoint: &server.URL, UsePathStyle: true})}, nil
	})
	store, err := buckets.Open(t.Context(), "s3://state/a.example.com")
	if err != nil {
		t.Fatal(err)
	}
	notes, err := buckets.Notes(t.Context(), "s3://state/a.example.com")
	if err != nil {
		t.Fatal(err)
	}
	return store, notes
}

func failWith(status int, code string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
	}
}

func errorOf[T any](_ T, err error) error { return err }

func TestFailedCallNamesTheActionAndTheURL(t *testing.T) {
	ctx := t.Context()
	store, notes := openFailingBucket(t, failWith(http.StatusForbidden, "AccessDenied"))
	truncated, _ := openFailingBucket(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "100")
	})

	for want, err := range map[string]error{
		"list s3://state/a.example.com/addons/: ":                    errorOf(store.List(ctx, "addons")),
		"list s3://state/a.example.com/: ":                           errorOf(kopsstore.Folders(ctx, store)),
		"read the metadata of s3://state/a.example.com/config: ":     errorOf(store.Stat(ctx, "config")),
		"read s3://state/a.example.com/config: ":                     errorOf(store.Read(ctx, "config")),
		"read s3://state/a.example.com/truncated: ":                  errorOf(truncated.Read(ctx, "truncated")),
		"read s3://state/a.example.com/secrets/admin: ":              errorOf(store.Read(ctx, "secrets/admin")),
		"read s3://state/a.example.com/backups/x: ":                  errorOf(kopsstore.OpenBackup(ctx, store, "backups/x")),
		"read s3://state/a.example.com/pki/private/ca/keyset.yaml: ": errorOf(kopsstore.ReadPrivateKeyset(ctx, store, "", "ca")),
		"write s3://state/.quorate/note: ":                           errorOf(notes.Put(ctx, "note", nil, "")),
		"delete s3://state/.quorate/note: ":                          notes.Delete(ctx, "note"),
	} {
		if err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("error = %v, want it to start with %q", err, want)
		}
	}
}

func TestExplanationOfAConflictKeepsTheURL(t *testing.T) {
	_, notes := openFailingBucket(t, failWith(http.StatusPreconditionFailed, "PreconditionFailed"))

	_, err := notes.Put(t.Context(), "note", nil, `"old"`)
	if !errors.Is(err, fs.ErrExist) {
		t.Fatalf("error = %v, want ErrExist", err)
	}
	if got, want := awscall.Explain(err), "write s3://state/.quorate/note: "; !strings.Contains(got, want) {
		t.Errorf("Explain = %q, want it to contain %q", got, want)
	}
}
