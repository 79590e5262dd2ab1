package etcdbackup

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/kopsstore"
)

// The explanation chooses its remedy by the first URL in the error, and only the policy for applying may read backups.
func TestDeniedVerificationNamesTheObjectAndThePolicy(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("location") {
			fmt.Fprint(w, "<LocationConstraint/>")
			return
		}
		http.Error(w, "<Error><Code>AccessDenied</Code></Error>", http.StatusForbidden)
	}))
	defer server.Close()
	buckets := kopsstore.NewBuckets("us-east-1", func(_ context.Context, region string) (awsapi.Clients, error) {
		return awsapi.Clients{S3: s3.New(s3.Options{Region: region, BaseEndpoint: &server.URL, UsePathStyle: true})}, nil
	})

	const url = "s3://state/a.example.com/backups/etcd/main"
	_, err := must(Open(t.Context(), buckets, url)).Verify(t.Context(), name)
	if err == nil {
		t.Fatal("Verify succeeded, want a denial")
	}

	got := awscall.Explain(err)
	for _, want := range []string{url + "/" + name + "/" + metaObject, "iam-policy --apply"} {
		if !strings.Contains(got, want) {
			t.Errorf("Explain = %q, want it to contain %q", got, want)
		}
	}
}
