package permissions

import (
	"path"
	"strings"

	"github.com/quorate/quorate/internal/topology"
)

// serviceARNs returns a function that lists the ARNs in a service for all clusters of a scope. names returns the resource part
// of each ARN. A cluster with an empty name stands for any cluster.
func serviceARNs(service string, names func(Cluster) []string) func(Scope) []string {
	return func(s Scope) []string { return s.collectFromClusters(s.arnBuilder(service, names)) }
}

// ofAnyAccount returns the ARNs with a wildcard for the account. AWS checks a shared subnet under its owner's ARN, and its ID is
// unique without that.
func ofAnyAccount(arns func(Scope) []string) func(Scope) []string {
	return func(s Scope) []string {
		s.Account = ""
		return arns(s)
	}
}

// boundedRoleARNs returns patterns for the roles of the clusters that have a permissions boundary.
var boundedRoleARNs = serviceARNs("iam", func(c Cluster) []string {
	if c.Boundary() == "" {
		return nil
	}
	return withPrefix("role/", c.roleNames())
})

// unboundedRoleARNs returns patterns for the roles of the clusters that have no permissions boundary.
var unboundedRoleARNs = serviceARNs("iam", func(c Cluster) []string {
	if c.Boundary() != "" {
		return nil
	}
	return withPrefix("role/", c.roleNames())
})

func withPrefix(prefix string, names []string) []string {
	var prefixed []string
	for _, name := range names {
		prefixed = append(prefixed, prefix+name)
	}
	return prefixed
}

// writtenStateARNs returns patterns for the objects of a cluster that Quorate writes.
var writtenStateARNs = joinARNs(
	stateStoreARNs([]string{"*"}, []string{"*"}),
	serviceARNs("s3", Cluster.secretStores),
	serviceARNs("s3", func(c Cluster) []string { return c.externalObjects("etcd-cluster-spec") }),
)

// serviceStateARNs returns patterns for the objects that the replicas of a service share.
var serviceStateARNs = serviceARNs("s3", func(c Cluster) []string {
	_, quorateFolder := c.stateFolders()
	return []string{path.Join(path.Dir(quorateFolder), "services/*")}
})

// aclARNs returns all that is written with an ACL, for which S3 checks a second action.
func aclARNs(s Scope) []string {
	if !s.WritesACL {
		return nil
	}
	return joinARNs(writtenStateARNs, serviceStateARNs, serviceARNs("s3", Cluster.restoreCommands))(s)
}

// fixedNames returns a function that gives the same resource names for every cluster.
func fixedNames(names ...string) func(Cluster) []string {
	return func(Cluster) []string { return names }
}

// allEC2ARNs returns patterns for all EC2 resources. Snapshot ARNs have no account, so a policy for one account must list them
// separately.
func allEC2ARNs(s Scope) []string {
	if s.Account == "" {
		return serviceARNs("ec2", fixedNames("*"))(s)
	}
	return serviceARNs("ec2", fixedNames("*", "snapshot/*"))(s)
}

// taggedServiceARNs returns patterns for all resources of the services in which access is restricted by tags.
var taggedServiceARNs = joinARNs(
	allEC2ARNs,
	serviceARNs("autoscaling", fixedNames("*")),
	serviceARNs("elasticloadbalancing", fixedNames("*")),
)

// joinARNs returns a function that concatenates the ARNs of all parts.
func joinARNs(parts ...func(Scope) []string) func(Scope) []string {
	return func(s Scope) []string {
		var all []string
		for _, part := range parts {
			all = append(all, part(s)...)
		}
		return all
	}
}

// stateStoreARNs returns a function that lists S3 object ARNs. clusterKeys are relative to the cluster's folder, and
// quorateKeys to the cluster's folder under .quorate.
func stateStoreARNs(clusterKeys, quorateKeys []string) func(Scope) []string {
	return serviceARNs("s3", func(c Cluster) []string {
		folder, quorateFolder := c.stateFolders()
		var names []string
		for _, name := range clusterKeys {
			names = append(names, strings.TrimPrefix(topology.StoreURL(folder, c.CustomStores, name), "s3://"))
		}
		for _, name := range quorateKeys {
			names = append(names, quorateFolder+"/"+name)
		}
		return names
	})
}

// prefixedNames returns a function that gives the pattern for resources of a kind whose names start with a cluster-specific
// prefix.
func prefixedNames(kind string, prefix func(cluster string) string) func(Cluster) []string {
	return func(c Cluster) []string {
		if c.Name == "" {
			return []string{kind + "*"}
		}
		return []string{kind + prefix(c.Name) + "*"}
	}
}
