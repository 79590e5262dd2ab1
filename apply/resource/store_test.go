package resource

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/quorate/quorate/internal/condition"
)

func TestAPublicFileWaitsForAnotherClientsWrite(t *testing.T) {
	bucket := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("location") {
			fmt.Fprint(w, "<LocationConstraint>eu-north-1</LocationConstraint>")
			return
		}
		if r.Method == http.MethodGet {
			fmt.Fprint(w, "<PolicyStatus><IsPublic>false</IsPublic></PolicyStatus>")
			return
		}
		w.WriteHeader(http.StatusConflict)
		fmt.Fprint(w, "<Error><Code>OperationAborted</Code><Message>A conflicting operation is in progress.</Message></Error>")
	}))
	defer bucket.Close()

	store := newStateStore(s3.New(s3.Options{Region: testRegion, BaseEndpoint: &bucket.URL, UsePathStyle: true}))

	err := store.putPublic(t.Context(), s3Path{bucket: "issuer", key: "openid/v1/jwks"}, "{}", false)
	if !condition.WaitReason(err).IsSet() || strings.Contains(err.Error(), "ACL") {
		t.Errorf("error = %v, want a wait that does not blame the bucket", err)
	}
}
