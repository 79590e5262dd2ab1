package awsapi_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/quorate/quorate/internal/awsapi"
)

// An object in an older state store has no checksum, and the SDK logs that on every read.
func TestSDKDoesNotLogToStderr(t *testing.T) {
	newFixture(t, nil)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "kind: Cluster") }))
	defer server.Close()
	t.Setenv("AWS_ENDPOINT_URL", server.URL)
	stderr, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
	if err != nil {
		t.Fatal(err)
	}
	defer stderr.Close()
	defer func(original *os.File) { os.Stderr = original }(os.Stderr)
	os.Stderr = stderr

	clients, err := awsapi.Load(t.Context(), awsapi.Options{Region: "us-east-1"})
	if err != nil {
		t.Fatal(err)
	}
	object, err := clients.S3.GetObject(t.Context(), &s3.GetObjectInput{Bucket: aws.String("state.example.com"), Key: aws.String("config")})
	if err != nil {
		t.Fatal(err)
	}
	defer object.Body.Close()
	if logged, err := os.ReadFile(stderr.Name()); err != nil || len(logged) > 0 {
		t.Errorf("stderr = %q, %v; want it empty", logged, err)
	}
}
