package permissions

import "github.com/quorate/quorate/internal/topology"

// requireClusterTag returns a condition that the cluster tag names one of the clusters that the role is for (its scope), or just
// exists if the scope names none. key is aws:ResourceTag for existing resources, and aws:RequestTag for new ones.
func requireClusterTag(key string) func(Scope) Conditions {
	key += "/" + topology.TagCluster
	return func(s Scope) Conditions {
		if names := s.clusterNames(); len(names) > 0 {
			return Conditions{"StringEquals": {key: names}}
		}
		return Conditions{"Null": {key: {"false"}}}
	}
}

// requireTagOnCreate returns a condition that allows tagging a resource only while it is created. A role that could add the
// cluster tag to existing resources would gain control over them. createActionKey is the service's condition key, such as
// ec2:CreateAction.
func requireTagOnCreate(createActionKey string) func(Scope) Conditions {
	return func(s Scope) Conditions {
		conditions := requireClusterTag("aws:RequestTag")(s)
		conditions["StringLike"] = map[string]List{createActionKey: {"*"}}
		return conditions
	}
}

// requireBoundary returns a condition that a role has the permissions boundary of one of the clusters.
func requireBoundary(s Scope) Conditions {
	boundaries := s.collectFromClusters(func(c Cluster) []string { return listOfNonEmpty(c.Boundary()) })
	return Conditions{"StringEquals": {"iam:PermissionsBoundary": boundaries}}
}

// requireClusterRegion returns a condition that restricts calls to the clusters' regions, or nil if those are unknown. It is
// for actions that do not support resource-level permissions.
func requireClusterRegion(s Scope) Conditions {
	regions := s.collectFromClusters(func(c Cluster) []string { return listOfNonEmpty(c.Region) })
	if len(regions) > 0 {
		return Conditions{"StringEquals": {"aws:RequestedRegion": regions}}
	}
	return nil
}

// requireClusterRecords returns a condition that restricts changes to the clusters' DNS records, or nil if the scope names no
// cluster.
func requireClusterRecords(s Scope) Conditions {
	if len(s.clusterNames()) == 0 {
		return nil
	}

	names := s.collectFromClusters(Cluster.recordNames)
	return Conditions{"ForAllValues:StringLike": {"route53:ChangeResourceRecordSetsNormalizedRecordNames": names}}
}
