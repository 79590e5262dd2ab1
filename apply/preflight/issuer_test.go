package preflight

import (
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/quorate/quorate/internal/topology"
)

func TestIssuerBucketThatCannotBePublicIsReported(t *testing.T) {
	clients := simulatedClients(t)
	createBuckets(t, clients)
	inEUWest1 := func(o *s3.Options) { o.Region = "eu-west-1" }
	if _, err := clients.S3.DeletePublicAccessBlock(t.Context(), &s3.DeletePublicAccessBlockInput{Bucket: aws.String("abroad")}, inEUWest1); err != nil {
		t.Fatal(err)
	}
	const public = `{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::abroad/*"}]}`
	if _, err := clients.S3.PutBucketPolicy(t.Context(), &s3.PutBucketPolicyInput{Bucket: aws.String("abroad"), Policy: aws.String(public)}, inEUWest1); err != nil {
		t.Fatal(err)
	}
	for bucket, want := range map[string]string{"abroad": "", "bare": "bucket bare has ACLs disabled", "logs": "bucket logs has ACLs disabled"} {
		file := topology.StoreFile{Path: "s3://" + bucket + "/ha.example.com/openid/v1/jwks", Public: true, Ownership: topology.Owned}
		var f Findings
		if err := checkIssuer(t.Context(), clients, Input{Changes: []Change{{Ref: file.Ref(), Want: file}}}, &f); err != nil {
			t.Fatal(err)
		}
		if got := formatFindings(f); (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%s: unexpected findings %q", bucket, got)
		}
	}
}
