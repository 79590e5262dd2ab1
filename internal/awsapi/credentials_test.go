package awsapi_test

import (
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
)

func TestMissingCredentialsAreSearchedForOnce(t *testing.T) {
	newFixture(t, nil)

	// Each search asks for a session token first, and then fails in a way that the SDK would retry.
	var searches atomic.Int32
	metadata := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut {
			http.NotFound(w, r)
			return
		}
		searches.Add(1)
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	defer metadata.Close()

	for key, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": "", "AWS_PROFILE": "",
		"AWS_SHARED_CREDENTIALS_FILE": t.TempDir() + "/none", "AWS_CONFIG_FILE": t.TempDir() + "/none",
		"AWS_EC2_METADATA_SERVICE_ENDPOINT": metadata.URL, "AWS_EC2_METADATA_DISABLED": "",
	} {
		t.Setenv(key, value)
	}
	clients, err := awsapi.Load(t.Context(), awsapi.Options{Region: "us-east-1", MaxBackoff: time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}

	for range 2 {
		if _, err := clients.EC2.DescribeVpcs(t.Context(), &ec2.DescribeVpcsInput{}); err == nil || !awscall.LacksCredentials(err) {
			t.Fatalf("error = %v, want missing credentials", err)
		}
	}

	const attemptsOfMetadataClient = 3
	if got := searches.Load(); got == 0 || got > attemptsOfMetadataClient {
		t.Errorf("the metadata service was asked %d times, want 1 to %d", got, attemptsOfMetadataClient)
	}
}
