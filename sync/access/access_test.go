package access

import (
	"context"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
)

func TestAClustersRoleIsAssumedWithItsExternalIDAndCommit(t *testing.T) {
	const (
		role   = "arn:aws:iam::123456789012:role/quorate"
		trust  = `{"Statement": [{"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"AWS": "123456789012"}, "Condition": {"StringEquals": {"sts:ExternalId": "shop"}}}]}`
		denied = "AWS denied sts:AssumeRole"
		// session is the caller that CloudTrail shows.
		session = "assumed-role/quorate/quorate-c0ffee"
	)
	stateBucket(t, nil)
	admin, err := awsapi.Load(t.Context(), awsapi.Options{Region: "us-east-1", Guard: func(context.Context, string) error { return nil }, External: true})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := admin.IAM.CreateRole(t.Context(), &iam.CreateRoleInput{RoleName: aws.String("quorate"), AssumeRolePolicyDocument: aws.String(trust)}); err != nil {
		t.Fatal(err)
	}
	cluster := exampleCluster(t)
	for name, c := range map[string]struct {
		config Config
		want   string
	}{
		"no external ID":         {Config{Role: role}, denied},
		"one for all clusters":   {Config{Role: role, ExternalID: "shop"}, session},
		"the cluster's own":      {Config{Role: role, ExternalID: "other", ExternalIDs: map[string]string{cluster.Name: "shop"}}, session},
		"another cluster's":      {Config{Role: role, ExternalIDs: map[string]string{"other.example.com": "shop"}}, denied},
		"another cluster's role": {Config{Roles: map[string]string{"other.example.com": role}}, "user/simulated"},
	} {
		t.Run(name, func(t *testing.T) {
			writer, err := New(c.config).newWriteClients(t.Context(), &clients{}, cluster, "c0ffee")
			if err != nil {
				t.Fatal(err)
			}
			var got string
			if caller, err := writer.STS.GetCallerIdentity(t.Context(), &sts.GetCallerIdentityInput{}); err != nil {
				got = awscall.Explain(err)
			} else {
				got = aws.ToString(caller.Arn)
			}
			if !strings.Contains(got, c.want) {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestKopsRoleIsAssumedForEverythingButS3(t *testing.T) {
	const (
		prefix = "arn:aws:iam::123456789012:role/"
		trust  = `{"Statement": [{"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"AWS": "123456789012"}}]}`
	)
	stateBucket(t, nil)
	admin, err := awsapi.Load(t.Context(), awsapi.Options{Region: "us-east-1", Guard: func(context.Context, string) error { return nil }, External: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("KOPS_AWS_ROLE_ARN", prefix+"variable")

	for role, config := range map[string]Config{"variable": {}, "flag": {Role: prefix + "flag"}} {
		if _, err := admin.IAM.CreateRole(t.Context(), &iam.CreateRoleInput{RoleName: &role, AssumeRolePolicyDocument: aws.String(trust)}); err != nil {
			t.Fatal(err)
		}
		writer, err := New(config).newWriteClients(t.Context(), &clients{}, exampleCluster(t), "")
		if err != nil {
			t.Fatal(err)
		}

		caller, err := writer.STS.GetCallerIdentity(t.Context(), &sts.GetCallerIdentityInput{})
		if err != nil {
			t.Fatal(err)
		}
		if got := aws.ToString(caller.Arn); !strings.Contains(got, "assumed-role/"+role) {
			t.Errorf("caller = %s, want the role of the %s", got, role)
		}

		s3HasRole := writer.S3.Options().Credentials == writer.STS.Options().Credentials
		if want := role == "flag"; s3HasRole != want {
			t.Errorf("S3 uses the role of the %s = %t, want %t", role, s3HasRole, want)
		}
	}
}
