package permissions

import (
	"cmp"
	"path"
	"strings"

	"github.com/quorate/quorate/internal/topology"
)

// stateFolders returns the cluster's folder in the state store, and Quorate's folder for the cluster under .quorate. Both have
// the form BUCKET/PATH, with wildcards for unknown parts.
func (c Cluster) stateFolders() (folder, quorateFolder string) {
	name := cmp.Or(c.Name, "*")
	folder = strings.Trim(strings.TrimPrefix(c.Folder, "s3://"), "/")
	if folder == "" {
		folder = "*/" + name
	}
	return folder, topology.DocumentURL(folder, name)
}

// secretStores returns patterns for all objects in a keyStore or secretStore outside of the cluster's folder.
func (c Cluster) secretStores() (names []string) {
	for _, url := range c.CustomStores {
		names = append(names, strings.TrimPrefix(url, "s3://")+"/*")
	}
	return names
}

// externalObjects returns patterns for the objects that kops writes outside of the cluster's folder: the OIDC discovery
// documents, and the files that match controlFile in the control folder of each external backup store.
func (c Cluster) externalObjects(controlFile string) []string {
	names := c.discoveryObjects()
	for _, store := range c.BackupStores {
		if !strings.HasPrefix(store, c.Folder+"/backups/etcd/") {
			names = append(names, path.Join(strings.TrimPrefix(store, "s3://"), "control", controlFile))
		}
	}
	return names
}

// backupObjects returns patterns for etcd-manager's backups. Without manifests, they are for kops's default location.
func (c Cluster) backupObjects() (names []string) {
	stores := c.BackupStores
	if len(stores) == 0 {
		folder, _ := c.stateFolders()
		stores = []string{folder + "/backups/etcd"}
	}

	for _, store := range stores {
		folder := strings.TrimPrefix(store, "s3://")
		names = append(names, path.Join(folder, "*/etcd.backup.gz"), path.Join(folder, "*/_etcd_backup.meta"))
	}
	return names
}

// restoreCommands returns patterns for Quorate's restore commands to etcd-manager, in backup stores outside of the cluster's
// folder.
func (c Cluster) restoreCommands() (names []string) {
	for _, store := range c.BackupStores {
		if !strings.HasPrefix(store, c.Folder+"/") {
			names = append(names, path.Join(strings.TrimPrefix(store, "s3://"), "control/quorate-restore/*"))
		}
	}
	return names
}

// verificationObjects returns the document with the results of backup verifications, or none unless VerifyBackups is set.
func (c Cluster) verificationObjects() []string {
	if !c.VerifyBackups {
		return nil
	}
	_, quorateFolder := c.stateFolders()
	return []string{quorateFolder + "/backups.json"}
}

// discoveryObjects returns patterns for the OIDC discovery documents of the service account issuer, if they are in S3.
func (c Cluster) discoveryObjects() []string {
	if folder, inS3 := strings.CutPrefix(c.DiscoveryStore, "s3://"); inS3 {
		return []string{path.Join(folder, ".well-known/*"), path.Join(folder, "openid/*")}
	}
	return nil
}

// bucketsOf returns the bucket of each BUCKET/KEY.
func bucketsOf(objects []string) []string {
	var buckets []string
	for _, object := range objects {
		bucket, _, _ := strings.Cut(object, "/")
		buckets = append(buckets, bucket)
	}
	return buckets
}
