package preflight

import (
	"context"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/acm"
	acmtypes "github.com/aws/aws-sdk-go-v2/service/acm/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

// runCheck runs check for the creation of r and for an update of its field, and expects the same findings from both. It also
// verifies that an update of only a tag makes no AWS call.
func runCheck(t *testing.T, check func(context.Context, awsapi.Clients, Input, *Findings) error, c awsapi.Clients, field string, r topology.Resource, others ...topology.Resource) Findings {
	t.Helper()
	var onCreate, onUpdate Findings
	if err := check(t.Context(), c, inputCreating(t, actual.Facts{}, append(others, r)...), &onCreate); err != nil {
		t.Fatal(err)
	}
	update := Input{Region: "us-east-1", Changes: []Change{{Ref: r.Ref(), Want: r, Have: r, Fields: []string{field}}}}
	if err := check(t.Context(), c, update, &onUpdate); err != nil {
		t.Fatal(err)
	}
	if a, b := formatFindings(onCreate), formatFindings(onUpdate); a != b {
		t.Errorf("findings differ\non create: %s\non update: %s", a, b)
	}
	update.Changes[0].Fields = []string{"tags[team]"}
	if err := check(t.Context(), awsapi.Clients{}, update, &onUpdate); err != nil { // there are no clients to call
		t.Error(err)
	}
	return onCreate
}

func formatFindings(f Findings) string { return strings.Join(append(reasons(f), f.Warnings...), "\n") }

// createBuckets creates three buckets: "logs" with a policy, "bare" without one, and "abroad" in another region.
func createBuckets(t *testing.T, clients awsapi.Clients) {
	t.Helper()
	for name, region := range map[string]s3types.BucketLocationConstraint{"logs": "", "bare": "", "abroad": s3types.BucketLocationConstraintEuWest1} {
		in := &s3.CreateBucketInput{Bucket: &name}
		if region != "" {
			in.CreateBucketConfiguration = &s3types.CreateBucketConfiguration{LocationConstraint: region}
		}
		if _, err := clients.S3.CreateBucket(t.Context(), in); err != nil {
			t.Fatal(err)
		}
	}
	const policy = `{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Principal": {"Service": "delivery.logs.amazonaws.com"}, "Action": "s3:PutObject", "Resource": "arn:aws:s3:::logs/*"}]}`
	if _, err := clients.S3.PutBucketPolicy(t.Context(), &s3.PutBucketPolicyInput{Bucket: aws.String("logs"), Policy: aws.String(policy)}); err != nil {
		t.Fatal(err)
	}
}

func TestContractUnusableAccessLogBucketIsReported(t *testing.T) {
	for name, clients := range backends(t) {
		t.Run(name, func(t *testing.T) {
			createBuckets(t, clients)
			for bucket, want := range map[string]string{
				"":       "",
				"logs":   "",
				"gone":   "there is no bucket gone for its access log; create it in us-east-1",
				"abroad": "bucket abroad for its access log is in eu-west-1",
				"bare":   "bucket bare has no policy that lets load balancers write",
			} {
				log := topology.AccessLog{Bucket: bucket}
				for _, r := range []topology.Resource{
					topology.LoadBalancer{Name: "api.ha.example.com", AccessLog: log, Ownership: topology.Owned}, topology.ClassicELB{Name: "api.ha.example.com", AccessLog: log, Ownership: topology.Owned},
				} {
					f := runCheck(t, checkAccessLogs, clients, "accessLog.bucket", r)
					if got := formatFindings(f); (got == "") != (want == "") || !strings.Contains(got, want) {
						t.Errorf("bucket %s for %s: unexpected findings %q", bucket, r.Ref(), got)
					}
					if len(f.Problems) > 0 && bucket == "bare" {
						t.Errorf("problems = %v, want only a warning for a bucket without a policy", f.Problems)
					}
				}
			}
		})
	}
}

// fakeACM reports the suffix of a certificate's ARN as its status.
type fakeACM struct{}

func (fakeACM) DescribeCertificate(_ context.Context, in *acm.DescribeCertificateInput, _ ...func(*acm.Options)) (*acm.DescribeCertificateOutput, error) {
	_, status, _ := strings.Cut(*in.CertificateArn, "/")
	return &acm.DescribeCertificateOutput{Certificate: &acmtypes.CertificateDetail{Status: acmtypes.CertificateStatus(status)}}, nil
}

func TestUnusableCertificateIsReported(t *testing.T) {
	const arn = "arn:aws:acm:us-east-1:123456789012:certificate/"
	aws := simulatedClients(t).ACM
	for name, c := range map[string]struct {
		api               *acm.Client
		certificate, want string
		fails             bool
	}{
		"none":           {nil, "", "", false},
		"one of IAM":     {nil, "arn:aws:iam::123456789012:server-certificate/api", "", false},
		"it is issued":   {aws, arn + "1", "", false},
		"it is gone":     {aws, arn + "00000000-0000-0000-0000-000000000000", "there is no certificate " + arn + "00000000", true},
		"it is awaited":  {fakeClients(fakeACM{}).ACM, arn + "PENDING_VALIDATION", "is PENDING_VALIDATION, and a load balancer needs an issued one", true},
		"it has expired": {fakeClients(fakeACM{}).ACM, arn + "EXPIRED", "is EXPIRED, and clients may not trust", false},
	} {
		t.Run(name, func(t *testing.T) {
			balancer := topology.LoadBalancer{Name: "api.ha.example.com", Ownership: topology.Owned}
			for field, r := range map[string]topology.Resource{
				"certificate": topology.Listener{LoadBalancer: balancer.Ref(), Port: 443, Protocol: "TLS", Certificate: c.certificate, Ownership: topology.Owned},
				"listeners":   topology.ClassicELB{Name: "api.ha.example.com", Listeners: []topology.ClassicListener{{Port: 443, Certificate: c.certificate}}, Ownership: topology.Owned},
			} {
				f := runCheck(t, checkCertificates, awsapi.Clients{ACM: c.api}, field, r, balancer)
				if got := formatFindings(f); (got == "") != (c.want == "") || !strings.Contains(got, c.want) || c.fails != (len(f.Problems) > 0) {
					t.Errorf("%s: unexpected findings %q", r.Ref(), got)
				}
			}
		})
	}
}

func TestAMissingExternalTargetGroupIsReported(t *testing.T) {
	const arn = "arn:aws:elasticloadbalancing:us-east-1:123456789012:targetgroup/ingress/0123456789abcdef"
	template := topology.LaunchTemplate{Name: "nodes", Ownership: topology.Owned}
	group := topology.AutoScalingGroup{
		Name:           "nodes",
		LaunchTemplate: template.Ref(),
		TargetGroups:   []topology.Ref{topology.Given(arn)},
		Ownership:      topology.Owned,
	}

	found := runCheck(t, checkTargetGroups, simulatedClients(t), "targetGroups", group, template)

	if got := formatFindings(found); len(found.Problems) != 1 || !strings.Contains(got, "there is no target group "+arn) {
		t.Errorf("findings = %q, want one problem that names the target group", got)
	}
}
