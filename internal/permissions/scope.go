package permissions

import (
	"cmp"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/topology"
)

// Scope is the account and the clusters that a role is for. An empty field does not restrict the policy: without clusters, the
// role covers all present and future clusters.
type Scope struct {
	Account  string
	Clusters []Cluster
	// WritesACL is set if the state store is written with KOPS_STATE_S3_ACL.
	WritesACL bool
}

// Cluster describes a cluster for which a policy is generated. Fields that are unknown may be empty.
type Cluster struct {
	Name   string // empty for any
	Region string
	// Folder is the URL of the cluster's folder in its state store, as in s3://BUCKET/CLUSTER.
	Folder string
	// CustomStores maps "pki" and "secrets" to their URLs, if they are outside of Folder.
	CustomStores map[string]string
	// BackupStores are the URLs of the etcd clusters' backup stores.
	BackupStores []string
	// ProfileRoles are the ARNs of the roles in the instance profiles that the manifests name. It is nil if they are unknown.
	ProfileRoles []string
	// DefaultEBSKey is the ARN of the account's own KMS key for volumes that name none. It is empty if there is none, or it is unknown.
	DefaultEBSKey string
	// VerifyBackups lets the role that plans read the results of backup verifications.
	VerifyBackups bool
	// DiscoveryStore is the URL of the OIDC discovery documents of the service account issuer, if the cluster has one.
	DiscoveryStore string
	// Images are the image names in the instance groups.
	Images []string
	// Topology has the AWS resources that the manifests define or refer to. It is empty if there are no manifests yet.
	Topology topology.Topology
	// Lifecycles are the kops lifecycle overrides. They say which kinds of resource Quorate does not change.
	Lifecycles topology.LifecycleOverrides
}

// collectFromClusters calls valuesOf for each cluster, and returns all results sorted and without duplicates. A scope without
// clusters uses one empty Cluster, which stands for any cluster.
func (s Scope) collectFromClusters(valuesOf func(Cluster) []string) []string {
	clusters := s.Clusters
	if len(clusters) == 0 {
		clusters = []Cluster{{}}
	}

	var all []string
	for _, c := range clusters {
		all = append(all, valuesOf(c)...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// clusterNames returns the names of the clusters, or none if the scope covers any cluster.
func (s Scope) clusterNames() []string {
	return s.collectFromClusters(func(c Cluster) []string { return listOfNonEmpty(c.Name) })
}

// listOfNonEmpty returns a list of the value, or none if the value is empty.
func listOfNonEmpty(value string) []string {
	if value == "" {
		return nil
	}
	return []string{value}
}

// arnBuilder returns a function that turns a cluster's resource names into ARNs of the service. An unknown region or account
// becomes "*". Both are omitted where the service's ARNs do not have them. A name that is an ARN stays as it is.
func (s Scope) arnBuilder(service string, names func(Cluster) []string) func(Cluster) []string {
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
			if strings.HasPrefix(name, "arn:") {
				arns = append(arns, name)
				continue
			}

			owner := account
			if s.Account != "" && hasNoAccountInARN(service, name) {
				owner = ""
			}
			arns = append(arns, strings.Join([]string{"arn", topology.Partition(c.Region), service, region, owner, name}, ":"))
		}
		return arns
	}
}

// hasNoAccountInARN reports whether the ARN of a resource has an empty account field. That is so for resources that can belong
// to another account: images, snapshots and AWS's public parameters.
func hasNoAccountInARN(service, name string) bool {
	switch service {
	case "ec2":
		return strings.HasPrefix(name, "image/") || strings.HasPrefix(name, "snapshot/")
	case "ssm":
		return strings.HasPrefix(name, "parameter/aws/")
	}
	return false
}

// Boundary returns the ARN of the permissions boundary of the cluster's roles, or "".
func (c Cluster) Boundary() string {
	for _, r := range topology.Of[topology.IAMRole](c.Topology) {
		if r.PermissionsBoundary != "" {
			return r.PermissionsBoundary
		}
	}
	return ""
}
