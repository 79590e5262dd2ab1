package access

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/sync/checkup"
)

// noncurrentDays leaves an operator time to recover a document that was deleted by mistake.
const noncurrentDays = 7

// checkVersioning warns at most, because old versions cost money and stop nothing.
func (d *doctor) checkVersioning(ctx context.Context) findings {
	if d.planOnly {
		return passed("plans write nothing to the bucket")
	}
	v, err := d.aws.stores.ReadVersioning(ctx, d.cluster.ConfigBase)
	if err != nil {
		return finding(checkup.Warning, "not checked: "+awsapi.Explain(err),
			"allow s3:GetBucketVersioning and s3:GetLifecycleConfiguration on the bucket, or ask its owner whether old versions under .quorate/ expire")
	}
	if !v.Enabled {
		return passed("s3://%s keeps no old versions", v.Bucket)
	}
	if v.Expires {
		return passed("old versions under s3://%s/%s expire", v.Bucket, v.Prefix)
	}
	return finding(checkup.Warning,
		fmt.Sprintf("old versions under s3://%s/%s never expire, and every renewal of a lease adds one", v.Bucket, v.Prefix),
		"add a lifecycle rule: "+formatLifecycleCommand(v))
}

// formatLifecycleCommand returns a shell command that adds a rule to the bucket. S3 can only replace all rules at once, so the
// command reads the others when it runs, and writes nothing if that fails.
func formatLifecycleCommand(v kopsstore.Versioning) string {
	rule := formatLifecycleRule(v)
	put := "aws s3api put-bucket-lifecycle-configuration --bucket " + v.Bucket
	if !v.HasRules {
		return fmt.Sprintf(`%s --lifecycle-configuration '{"Rules":[%s]}'`, put, rule)
	}
	if v.TransitionsSmallObjects {
		put += " --transition-default-minimum-object-size varies_by_storage_class"
	}
	get := fmt.Sprintf("aws s3api get-bucket-lifecycle-configuration --bucket %s --output json --query '{Rules:[Rules,`[%s]`][]}'", v.Bucket, rule)
	return fmt.Sprintf(`rules=$(%s) && %s --lifecycle-configuration "$rules"`, get, put)
}

// formatLifecycleRule sets no ID, so that S3 chooses one that no other rule has.
func formatLifecycleRule(v kopsstore.Versioning) string {
	selector := `"Prefix":` + quotePrefix(v.Prefix)
	if !v.LegacyRules {
		selector = `"Filter":{` + selector + `}`
	}
	return fmt.Sprintf(`{"Status":"Enabled",%s,"NoncurrentVersionExpiration":{"NoncurrentDays":%d}}`, selector, noncurrentDays)
}

// quotePrefix returns a JSON string that cannot end the quotes of the shell or of JMESPath: the prefix comes from a manifest.
func quotePrefix(prefix string) string {
	quoted, _ := json.Marshal(prefix) // a string cannot fail
	return strings.NewReplacer("'", `\u0027`, "`", `\u0060`).Replace(string(quoted))
}
