package access

import (
	"context"
	"path"

	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/etcdbackup"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/view/findings"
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
