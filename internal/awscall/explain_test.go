package awscall

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/condition"
)

func TestReasonNamesTheMostSeriousCause(t *testing.T) {
	throttled := failed("EC2", "DescribeVpcs", answer("RequestLimitExceeded", "slow down"))
	refused := failed("EC2", "CreateVpc", answer("VpcLimitExceeded", "too many"))
	expired := failed("EC2", "DescribeVpcs", answer("ExpiredToken", "expired"))
	unreachable := failed("EC2", "DescribeVpcs", errUnreachable)
	denied := func(operation string) error { return failed("EC2", operation, answer("UnauthorizedOperation", "")) }

	for _, c := range []struct {
		name string
		errs []error
		want condition.MessageID
		// wantOthers is the number of other causes that the message counts.
		wantOthers int
	}{
		{name: "throttling", errs: []error{throttled}, want: condition.Throttled},
		{name: "no credentials", errs: []error{errors.New("get credentials: no EC2 IMDS role found")}, want: condition.CredentialsMissing},
		{name: "a provider fails", errs: []error{errors.New("get credentials: exit status 1")}, want: condition.CredentialsFailed},
		{name: "a lost response", errs: []error{&LostResponseError{Operation: "CreateVpc", Err: errUnreachable}}, want: condition.AnswerLost},
		{name: "no permit", errs: []error{&NoPermitError{Operation: "DeleteVolume"}}, want: condition.PermitMissing},
		{name: "an expired permit", errs: []error{&ExpiredPermitError{Operation: "DeleteVolume"}}, want: condition.VerdictExpired},

		{name: "an outage before throttling", errs: []error{throttled, unreachable}, want: condition.AWSUnreachable, wantOthers: 1},
		{name: "a refusal before an outage", errs: []error{unreachable, refused}, want: condition.RequestFailed, wantOthers: 1},
		{name: "credentials before a refusal", errs: []error{refused, expired}, want: condition.CredentialsRefused, wantOthers: 1},
		{name: "a denial before all", errs: []error{expired, refused, denied("CreateVpc")}, want: condition.AccessDenied, wantOthers: 2},

		{name: "denials count once", errs: []error{denied("CreateVpc"), denied("CreateTags")}, want: condition.AccessDenied},
		{name: "throttling counts once", errs: []error{throttled, answer("Throttling", "rate exceeded")}, want: condition.Throttled},
		{name: "the same refusal counts once", errs: []error{refused, refused}, want: condition.RequestFailed},
		{name: "other refusals count", errs: []error{refused, answer("Other", "")}, want: condition.RequestFailed, wantOthers: 1},
		{name: "nested joins", errs: []error{errors.Join(throttled, expired), refused}, want: condition.CredentialsRefused, wantOthers: 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			got := Reason(errors.Join(c.errs...))
			if !got.Is(c.want) {
				t.Errorf("reason = %q, want %v", got, c.want)
			}

			others := 0
			if _, count, hasOthers := strings.Cut(got.String(), " (and "); hasOthers {
				fmt.Sscanf(count, "%d more", &others)
			}
			if others != c.wantOthers {
				t.Errorf("%q counts %d other causes, want %d", got, others, c.wantOthers)
			}
		})
	}
}

func TestReasonAboutNamesEachResourceOnce(t *testing.T) {
	on := func(operation string, err error, resources ...string) error {
		return failed("EC2", operation, NameResources(err, resources))
	}
	detach := on("DetachVolume", answer("IncorrectState", "busy"), "vol-1", "i-2")
	const privateKey = "s3://state/pki/private/ca/keyset.yaml"

	for _, c := range []struct {
		name, subject string
		err           error
		want          string
	}{
		{name: "all of the request", err: detach, want: "AWS refused DetachVolume on vol-1, i-2: IncorrectState: busy"},
		{name: "not the subject", subject: "Volume vol-1", err: detach, want: "AWS refused DetachVolume on i-2: "},
		{name: "not what the caller has named", err: fmt.Errorf("stop i-2: %w", detach), want: "stop i-2: AWS refused DetachVolume on vol-1: "},
		{name: "the first of many", err: on("CreateTags", answer("Invalid", ""), "v1", "v2", "v3", "v4"), want: "on v1, v2, v3"},
		{
			name: "the inner one of two calls",
			err:  failed("EC2", "CreateVpc", failed("STS", "AssumeRole", answer("RegionDisabled", ""))),
			want: "AWS refused AssumeRole: ",
		},
		{name: "a denial of the request", err: on("DeleteVolume", answer("AccessDenied", ""), "vol-1"), want: "ec2:DeleteVolume on vol-1"},
		{
			name: "the resource that IAM names",
			err:  on("RunInstances", answer("AccessDenied", "to perform: iam:PassRole on resource: arn:aws:iam::1:role/a"), "lt-1"),
			want: "iam:PassRole on arn:aws:iam::1:role/a",
		},
		{
			name: "a private key, which only the policy for applying may read",
			err:  fmt.Errorf("read %s: %w", privateKey, failed("S3", "GetObject", answer("AccessDenied", ""))),
			want: "quorate iam-policy --apply",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := ReasonAbout(c.subject, c.err).WithRemedy(); !strings.Contains(got, c.want) {
				t.Errorf("reason = %q, want one with %q", got, c.want)
			}
		})
	}
}
