package permissions

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/quorate/quorate/topology"
)

// Scope is what a role is for. What is left out is not narrowed: without clusters, the role is for all that there are
// and will be.
type Scope struct {
	Account  string
	Clusters []Cluster
}

// Cluster is as much as is known of one.
type Cluster struct {
	Name   string // empty for any
	Region string
	// Folder is the cluster's in its state store, as in s3://BUCKET/CLUSTER.
	Folder string
	// Elsewhere are the URLs of its folders pki and secrets, where they are not in that one.
	Elsewhere map[string]string
	// BackupStores are those of its etcd clusters, as URLs.
	BackupStores []string
	// VerifyBackups lets the role that applies read the backups, which hold all Secrets.
	VerifyBackups bool
	// DiscoveryStore is the URL of its service account issuer's documents, if it has one.
	DiscoveryStore string
	// Images are the names of those that its instances boot from.
	Images []string
	// Topology tells what else the manifests name; empty where there are none yet.
	Topology topology.Topology
	// Lifecycles say which kinds of resource Quorate does not change.
	Lifecycles topology.LifecycleOverrides
}

// each collects what there is of every cluster, or of any if none is named.
func (s Scope) each(of func(Cluster) []string) []string {
	clusters := s.Clusters
	if len(clusters) == 0 {
		clusters = []Cluster{{}}
	}
	var all []string
	for _, c := range clusters {
		all = append(all, of(c)...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func (s Scope) names() []string {
	return slices.DeleteFunc(s.each(func(c Cluster) []string { return []string{c.Name} }), func(name string) bool { return name == "" })
}

func (s Scope) regions() []string {
	return slices.DeleteFunc(s.each(func(c Cluster) []string { return []string{c.Region} }), func(name string) bool { return name == "" })
}

// arn names things of a service in the cluster's region, or of one that knows no regions.
func (s Scope) arn(service string, names func(Cluster) []string) func(Cluster) []string {
	return func(c Cluster) []string {
		region := cmp.Or(c.Region, "*")
		account := cmp.Or(s.Account, "*")
		switch service {
		case "iam":
			region = ""
		case "s3", "route53":
			region = ""
			account = ""
		}
		var arns []string
		for _, name := range names(c) {
			owner := account
			if s.Account != "" && ownerless(service, name) {
				owner = ""
			}
			arns = append(arns, strings.Join([]string{"arn", topology.Partition(c.Region), service, region, owner, name}, ":"))
		}
		return arns
	}
}

// ownerless reports whether AWS leaves the account out of a thing's name: others may have made it.
func ownerless(service, name string) bool {
	return service == "ec2" && (strings.HasPrefix(name, "image/") || strings.HasPrefix(name, "snapshot/")) ||
		service == "ssm" && strings.HasPrefix(name, "parameter/aws/")
}

// having adds to a pattern the names that it does not cover.
func having(pattern string, names ...string) []string {
	head, tail, _ := strings.Cut(pattern, "*")
	covered := func(name string) bool { return strings.HasPrefix(name, head) && strings.HasSuffix(name, tail) }
	return append([]string{pattern}, slices.DeleteFunc(names, covered)...)
}

// roles are the names of the cluster's roles, and mostly of its instance profiles. IAM has no room for long ones, which
// kops cuts.
func (c Cluster) roles() []string {
	if c.Name == "" {
		return []string{"*"}
	}
	var names []string
	for _, of := range []string{"masters", "nodes", "bastions", "apiservers"} {
		names = append(names, topology.IAMName(of+"."+c.Name))
	}
	for _, r := range topology.Of[topology.IAMRole](c.Topology) {
		names = append(names, r.Name)
	}
	return having("*."+c.Name, names...)
}

// given are the AWS ids that the manifests name, of things that are not the cluster's own, by how such ids begin.
// Without manifests it may be any.
func (c Cluster) given(prefix, resourceType string) []string {
	if c.Topology.Len() == 0 {
		return []string{resourceType + "/*"}
	}
	var found []string
	for _, r := range c.Topology.All() {
		for _, ref := range append(topology.Needs(r), r.Ref()) {
			if strings.HasPrefix(ref.Name, prefix+"-") && (ref.Kind == topology.KindGiven || topology.Owner(r) == topology.Shared) {
				found = append(found, resourceType+"/"+ref.Name)
			}
		}
	}
	return found
}

// keys are the KMS keys that volumes are encrypted with. IAM cannot name a key by its alias.
func (c Cluster) keys() []string {
	if c.Topology.Len() == 0 {
		return []string{"key/*"}
	}
	var keys []string
	add := func(key string) {
		_, id, _ := strings.Cut("/"+key, "key/")
		if key != "" {
			keys = append(keys, "key/"+cmp.Or(id, map[bool]string{true: "*", false: key}[strings.Contains(key, "alias/")]))
		}
	}
	for _, v := range topology.Of[topology.Volume](c.Topology) {
		add(v.KMSKey)
	}
	for _, t := range topology.Of[topology.LaunchTemplate](c.Topology) {
		for _, d := range t.BlockDevices {
			add(d.KMSKey)
		}
	}
	return keys
}

// certificates are those of ACM that load balancers show.
func (c Cluster) certificates() []string {
	if c.Topology.Len() == 0 {
		return []string{"certificate/*"}
	}
	var found []string
	add := func(arn string) {
		if _, id, is := strings.Cut(arn, ":certificate/"); is {
			found = append(found, "certificate/"+id)
		}
	}
	for _, l := range topology.Of[topology.Listener](c.Topology) {
		add(l.Certificate)
	}
	for _, b := range topology.Of[topology.ClassicELB](c.Topology) {
		for _, l := range b.Listeners {
			add(l.Certificate)
		}
	}
	return found
}

// logs are the buckets into which load balancers write who called.
func (c Cluster) logs() []string {
	if c.Topology.Len() == 0 {
		return []string{"*"}
	}
	var found []string
	for _, b := range topology.Of[topology.LoadBalancer](c.Topology) {
		found = append(found, b.AccessLog.Bucket)
	}
	for _, b := range topology.Of[topology.ClassicELB](c.Topology) {
		found = append(found, b.AccessLog.Bucket)
	}
	return slices.DeleteFunc(found, func(bucket string) bool { return bucket == "" })
}

// images are the parameters of Systems Manager that have the ids of images: the public ones, and those that the manifests
// name. Any other may be a secret.
func (c Cluster) images() []string {
	found := []string{"parameter/aws/service/*"}
	for _, image := range c.Images {
		if name, is := strings.CutPrefix(image, "ssm:"); is {
			found = append(found, having(found[0], "parameter/"+strings.TrimPrefix(name, "/"))[1:]...)
		}
	}
	return found
}

// store is the cluster's folder as S3 names it, and the one beside it where Quorate keeps what kops does not know.
func (c Cluster) store() (folder, beside string) {
	folder = cmp.Or(strings.Trim(strings.TrimPrefix(c.Folder, "s3://"), "/"), "*/"+cmp.Or(c.Name, "*"))
	return folder, topology.NoteURL(folder, cmp.Or(c.Name, "*"))
}

// secretStores are the patterns of all that is in a keyStore or secretStore outside of the cluster's folder.
func (c Cluster) secretStores() (names []string) {
	for _, url := range c.Elsewhere {
		names = append(names, strings.TrimPrefix(url, "s3://")+"/*")
	}
	return names
}

// elsewhere are the objects that kops keeps outside of the cluster's folder: the documents of an issuer of tokens, and those
// control files of etcd-manager whose names end so.
func (c Cluster) elsewhere(control string) []string {
	names := c.published()
	for _, store := range c.BackupStores {
		if !strings.HasPrefix(store, c.Folder+"/backups/etcd/") {
			names = append(names, path.Join(strings.TrimPrefix(store, "s3://"), "control/etcd-"+control))
		}
	}
	return names
}

// backupObjects are etcd-manager's backups, if they are to be read.
func (c Cluster) backupObjects() (names []string) {
	for _, store := range c.BackupStores {
		if folder := strings.TrimPrefix(store, "s3://"); c.VerifyBackups {
			names = append(names, path.Join(folder, "*/etcd.backup.gz"), path.Join(folder, "*/_etcd_backup.meta"))
		}
	}
	return names
}

// restoreCommands are Quorate's commands for etcd-manager in backup stores outside of the cluster's folder.
func (c Cluster) restoreCommands() (names []string) {
	for _, store := range c.BackupStores {
		if !strings.HasPrefix(store, c.Folder+"/") {
			names = append(names, path.Join(strings.TrimPrefix(store, "s3://"), "control/quorate-restore/*"))
		}
	}
	return names
}

// verifications is the document with the results of verified backups, if there is one.
func (c Cluster) verifications() []string {
	if _, kept := c.store(); c.VerifyBackups {
		return []string{kept + "/backups.json"}
	}
	return nil
}

// published are the documents of an issuer of tokens, if they are in a bucket.
func (c Cluster) published() []string {
	if folder, inS3 := strings.CutPrefix(c.DiscoveryStore, "s3://"); inS3 {
		return []string{path.Join(folder, ".well-known/*"), path.Join(folder, "openid/*")}
	}
	return nil
}

// buckets replaces each object by its bucket.
func buckets(objects []string) []string {
	for i, name := range objects {
		objects[i], _, _ = strings.Cut(name, "/")
	}
	return objects
}
