package access

import (
	"context"
	"encoding/json"
	"fmt"
	"path"
	"strings"

	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/etcdbackup"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/access/findings"
)

// probeFile is what quorate doctor writes, in the cluster's folder under .quorate. Nothing reads it.
const probeFile = "doctor.json"

// checkStateWrite checks that Quorate's state can be written. It writes for real, because IAM's simulator sees neither the bucket's
// policy nor its KMS key.
func (d *doctor) checkStateWrite(ctx context.Context) []findings.Finding {
	if d.planOnly {
		return nil
	}

	writable := d.cfg
	writable.ReadOnly = false
	notes, err := New(writable).Notes(ctx, d.cluster)
	if err != nil {
		return skippedFinding("the bucket cannot be opened: " + awscall.Explain(err))
	}

	key := path.Join(d.cluster.Name, probeFile)
	if _, err := notes.Put(ctx, key, []byte("{}\n"), kopsstore.AnyETag); err != nil {
		found := errorFinding(err, "")
		found[0].Action += "; if the bucket's policy demands an ACL, set KOPS_STATE_S3_ACL"
		return found
	}
	return okFinding("%s can be written", topology.DocumentURL(d.cluster.ConfigBase, key))
}

// checkBackupRead starts to download the newest backup of etcd main, as a restore would.
func (d *doctor) checkBackupRead(ctx context.Context) []findings.Finding {
	if d.planOnly {
		return nil
	}

	url := d.cluster.BackupStore("main")
	store, err := d.aws.stores.Open(ctx, url)
	if err != nil {
		return skippedFinding("the bucket cannot be opened: " + awscall.Explain(err))
	}

	exists, err := etcdbackup.CheckAccess(ctx, store)
	if err != nil {
		return errorFinding(err, "let this role read and decrypt the backups, or it cannot restore etcd")
	}
	if !exists {
		return okFinding("%s can be listed, and has no backup yet", url)
	}
	return okFinding("the newest backup in %s can be read", url)
}

// noncurrentDays is how long the suggested lifecycle rule keeps old object versions. It gives an operator time to recover a
// document that was deleted by mistake.
const noncurrentDays = 7

// checkVersioning checks that old versions of Quorate's objects in the bucket expire. It never fails and only warns, because old
// versions cost money but break nothing.
func (d *doctor) checkVersioning(ctx context.Context) []findings.Finding {
	if d.planOnly {
		return okFinding("plans write nothing to the bucket")
	}

	versioning, err := d.aws.stores.ReadVersioning(ctx, d.cluster.ConfigBase)
	if err != nil {
		return newFinding(findings.Warning, "not checked: "+awscall.Explain(err),
			adviseIfDenied(err, "allow s3:GetBucketVersioning and s3:GetLifecycleConfiguration on the bucket, "+
				"or ask its owner whether old versions under .quorate/ expire"))
	}

	if !versioning.Enabled {
		return okFinding("s3://%s keeps no old versions", versioning.Bucket)
	}

	folder := "s3://" + versioning.Bucket + "/" + versioning.Prefix
	if versioning.Expires {
		return okFinding("old versions under %s expire", folder)
	}
	return newFinding(findings.Warning,
		fmt.Sprintf("old versions under %s never expire, and every renewal of a lease adds one", folder),
		"add a lifecycle rule: "+formatLifecycleCommand(versioning))
}

// formatLifecycleCommand returns a shell command that adds a rule to the bucket. S3 can only replace all rules at once, so the
// command reads the others when it runs, and writes nothing if that fails.
func formatLifecycleCommand(versioning kopsstore.Versioning) string {
	rule := formatLifecycleRule(versioning)
	put := "aws s3api put-bucket-lifecycle-configuration --bucket " + versioning.Bucket
	if !versioning.HasRules {
		return fmt.Sprintf(`%s --lifecycle-configuration '{"Rules":[%s]}'`, put, rule)
	}

	if versioning.TransitionsSmallObjects {
		put += " --transition-default-minimum-object-size varies_by_storage_class"
	}
	get := fmt.Sprintf("aws s3api get-bucket-lifecycle-configuration --bucket %s --output json --query '{Rules:[Rules,`[%s]`][]}'",
		versioning.Bucket, rule)
	return fmt.Sprintf(`rules=$(%s) && %s --lifecycle-configuration "$rules"`, get, put)
}

// formatLifecycleRule returns the S3 lifecycle rule as JSON. It sets no ID, so that S3 chooses a unique one.
func formatLifecycleRule(versioning kopsstore.Versioning) string {
	selector := `"Prefix":` + quotePrefix(versioning.Prefix)
	if !versioning.LegacyRules {
		selector = `"Filter":{` + selector + `}`
	}
	return fmt.Sprintf(`{"Status":"Enabled",%s,"NoncurrentVersionExpiration":{"NoncurrentDays":%d}}`, selector, noncurrentDays)
}

// quotePrefix returns prefix as a JSON string that is safe inside shell and JMESPath quotes. The prefix comes from a manifest and
// is untrusted.
func quotePrefix(prefix string) string {
	quoted, _ := json.Marshal(prefix) // a string cannot fail
	return strings.NewReplacer("'", `\u0027`, "`", `\u0060`).Replace(string(quoted))
}
