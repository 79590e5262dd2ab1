package access

import (
	"context"
	"os/exec"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/permissions"
	"github.com/quorate/quorate/sync/access/findings"
)

func configureBucket(t *testing.T, status types.BucketVersioningStatus, lifecycle *s3.PutBucketLifecycleConfigurationInput) {
	t.Helper()
	clients, err := awsapi.Load(t.Context(), awsapi.Options{Region: "us-east-1", Guard: func(context.Context, string) error { return nil }, External: true})
	if err != nil {
		t.Fatal(err)
	}
	bucket := aws.String("state.example.com")
	if status != "" {
		_, err = clients.S3.PutBucketVersioning(t.Context(), &s3.PutBucketVersioningInput{Bucket: bucket, VersioningConfiguration: &types.VersioningConfiguration{Status: status}})
		if err != nil {
			t.Fatal(err)
		}
	}
	if lifecycle != nil {
		lifecycle.Bucket = bucket
		if _, err := clients.S3.PutBucketLifecycleConfiguration(t.Context(), lifecycle); err != nil {
			t.Fatal(err)
		}
	}
}

func TestDoctorWarnsIfOldVersionsNeverExpire(t *testing.T) {
	type filter = types.LifecycleRuleFilter
	type input = s3.PutBucketLifecycleConfigurationInput
	expiring := func(f *filter, edits ...func(*input, *types.LifecycleRule)) *input {
		rule := types.LifecycleRule{Status: "Enabled", Filter: f, NoncurrentVersionExpiration: &types.NoncurrentVersionExpiration{NoncurrentDays: aws.Int32(30)}}
		in := &input{}
		for _, edit := range edits {
			edit(in, &rule)
		}
		in.LifecycleConfiguration = &types.BucketLifecycleConfiguration{Rules: []types.LifecycleRule{rule}}
		return in
	}
	legacy := func(prefix string) *input {
		return expiring(nil, func(_ *input, r *types.LifecycleRule) { r.Prefix = &prefix }) //nolint:staticcheck // older buckets still have such rules
	}
	const merges = "rules=$(aws s3api get-bucket-lifecycle-configuration --bucket state.example.com "
	tag := types.Tag{Key: aws.String("a"), Value: aws.String("b")}
	for name, c := range map[string]struct {
		status    types.BucketVersioningStatus
		lifecycle *input
		denied    bool
		action    string // empty if there is no warning
	}{
		"not versioned":            {},
		"suspended":                {status: "Suspended"},
		"no rules":                 {status: "Enabled", action: `'{"Rules":[{"Status":"Enabled","Filter":{"Prefix":"prod/.quorate/"},"NoncurrentVersionExpiration":{"NoncurrentDays":7}}]}'`},
		"the whole bucket":         {status: "Enabled", lifecycle: expiring(&filter{})},
		"the folder":               {status: "Enabled", lifecycle: expiring(&filter{Prefix: aws.String("prod/.quorate/")})},
		"a parent, in And":         {status: "Enabled", lifecycle: expiring(&filter{And: &types.LifecycleRuleAndOperator{Prefix: aws.String("prod/"), ObjectSizeGreaterThan: aws.Int64(0)}})},
		"a legacy rule":            {status: "Enabled", lifecycle: legacy("prod/")},
		"a legacy rule for others": {status: "Enabled", lifecycle: legacy("logs/"), action: `"Enabled","Prefix":"prod/.quorate/"`},
		"another state store":      {status: "Enabled", lifecycle: expiring(&filter{Prefix: aws.String(".quorate/")}), action: merges},
		"one cluster only":         {status: "Enabled", lifecycle: expiring(&filter{Prefix: aws.String("prod/.quorate/ha")}), action: merges},
		"tagged objects":           {status: "Enabled", lifecycle: expiring(&filter{Tag: &tag}), action: merges},
		"tagged objects, in And":   {status: "Enabled", lifecycle: expiring(&filter{And: &types.LifecycleRuleAndOperator{Tags: []types.Tag{tag}}}), action: merges},
		"large objects":            {status: "Enabled", lifecycle: expiring(&filter{ObjectSizeGreaterThan: aws.Int64(1 << 20)}), action: merges},
		"a disabled rule": {
			status: "Enabled", action: merges,
			lifecycle: expiring(&filter{}, func(_ *input, r *types.LifecycleRule) { r.Status = "Disabled" }),
		},
		"only transitions, also of small objects": {
			status: "Enabled", action: "--transition-default-minimum-object-size varies_by_storage_class",
			lifecycle: expiring(&filter{}, func(in *input, r *types.LifecycleRule) {
				in.TransitionDefaultMinimumObjectSize = "varies_by_storage_class"
				r.NoncurrentVersionExpiration = nil
				r.Transitions = []types.Transition{{Days: aws.Int32(30), StorageClass: "GLACIER"}}
			}),
		},
		"a role that may not read it": {denied: true, action: "allow s3:GetBucketVersioning"},
	} {
		t.Run(name, func(t *testing.T) {
			region := stateBucket(t, nil)
			configureBucket(t, c.status, c.lifecycle)
			d := &doctor{Provider: New(Config{ReadOnly: true}), cluster: exampleCluster(t)}
			d.cluster.ConfigBase = "s3://state.example.com/prod/ha.example.com"
			policy := permissions.Apply
			if c.denied {
				policy = permissions.Plan
			}
			documents, err := policy(permissions.Scope{Clusters: []permissions.Cluster{{Name: d.cluster.Name, Folder: d.cluster.ConfigBase}}})
			if err != nil {
				t.Fatal(err)
			}
			var text strings.Builder
			if err := permissions.Write(&text, documents...); err != nil {
				t.Fatal(err)
			}
			if err := region.EnforceIAM([]byte(text.String())); err != nil {
				t.Fatal(err)
			}
			d.checkCredentials(t.Context())

			want := findings.OK
			if c.action != "" {
				want = findings.Warning
			}
			if got := d.checkVersioning(t.Context())[0]; got.Severity != want || !strings.Contains(got.Action, c.action) {
				t.Errorf("got %+v\nwant %s, with %q", got, want, c.action)
			}
		})
	}
}

func TestLifecycleCommandKeepsExistingRules(t *testing.T) {
	command := formatLifecycleCommand(kopsstore.Versioning{Bucket: "state", Prefix: "a'`b/.quorate/", HasRules: true})
	run := func(get string) string {
		stub := `aws() { case $2 in get-*) ` + get + `;; put-*) printf 'put %s' "$6";; esac; }; `
		out, _ := exec.CommandContext(t.Context(), "sh", "-c", stub+command).CombinedOutput() // only the output is checked
		return string(out)
	}
	want := "put {Rules:[Rules,`" + `[{"Status":"Enabled","Filter":{"Prefix":"a\u0027\u0060b/.quorate/"},"NoncurrentVersionExpiration":{"NoncurrentDays":7}}]` + "`][]}"
	if got := run(`printf %s "$8"`); got != want {
		t.Errorf("with an aws that returns its query:\ngot  %s\nwant %s", got, want)
	}
	if got := run("return 1"); got != "" {
		t.Errorf("output after a failed read = %s, want no put", got)
	}
}
