package permissions

import (
	"cmp"
	"path"
	"slices"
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

// roleNames returns a pattern for the cluster's IAM roles, which usually also matches its instance profiles. It adds the names
// that the pattern misses, such as those that kops truncates to IAM's length limit.
func (c Cluster) roleNames() []string {
	if c.Name == "" {
		return []string{"*"}
	}

	var names []string
	for _, prefix := range []string{"masters", "nodes", "bastions", "apiservers"} {
		names = append(names, topology.IAMName(prefix+"."+c.Name))
	}
	for _, r := range topology.Of[topology.IAMRole](c.Topology) {
		names = append(names, r.Name)
	}
	return patternAndUnmatched("*."+c.Name, names...)
}

// iamResources returns patterns for the cluster's instance profiles, roles and OIDC providers.
func (c Cluster) iamResources() []string {
	names := slices.Concat(withPrefix("instance-profile/", c.roleNames()), withPrefix("role/", c.roleNames()))

	providerPattern := "oidc-provider/*"
	if c.Name != "" {
		providerPattern += c.Name + "*"
	}
	names = append(names, providerPattern)

	for _, provider := range topology.Of[topology.OIDCProvider](c.Topology) {
		if !strings.Contains(provider.Issuer, c.Name) {
			issuer := topology.WithWildcardRegion(provider.Issuer)
			names = append(names, "oidc-provider/"+strings.TrimPrefix(issuer, "https://"))
		}
	}
	return names
}

// instanceRoles returns patterns or ARNs for the roles that the cluster's instances run as.
func (c Cluster) instanceRoles() []string {
	names := withPrefix("role/", c.roleNames())
	if c.ProfileRoles != nil {
		return append(names, c.ProfileRoles...)
	}

	// The roles of shared profiles are unknown, but a profile's role usually has the same name.
	for _, profile := range topology.Of[topology.InstanceProfile](c.Topology) {
		if topology.OwnershipOf(profile) == topology.Shared {
			names = append(names, "role/"+profile.Name)
		}
	}
	return names
}

// listeners returns patterns for the listeners of the cluster's network load balancers.
func (c Cluster) listeners() []string {
	if c.Name == "" {
		return []string{"listener/*"}
	}

	names := []string{"listener/net/" + topology.LoadBalancerName("api", c.Name) + "/*"}
	for _, balancer := range topology.Of[topology.LoadBalancer](c.Topology) {
		names = append(names, "listener/net/"+balancer.AWSName+"/*")
	}
	return names
}

// recordNames returns a pattern for the cluster's DNS records, and the names that it misses.
func (c Cluster) recordNames() []string {
	var names []string
	for _, record := range topology.Of[topology.DNSRecord](c.Topology) {
		names = append(names, strings.ToLower(record.Name))
	}
	return patternAndUnmatched("*."+c.Name, names...)
}

// sharedResources returns "resourceType/ID" for each resource that the manifests refer to by ID and that the cluster does not
// own. prefix is the start of such IDs, such as "sg". Without manifests it returns a wildcard.
func (c Cluster) sharedResources(prefix, resourceType string) []string {
	if c.Topology.Len() == 0 {
		return []string{resourceType + "/*"}
	}

	var found []string
	for _, resource := range c.Topology.All() {
		for _, ref := range append(topology.Dependencies(resource), resource.Ref()) {
			isShared := ref.Kind == topology.KindGiven || topology.OwnershipOf(resource) == topology.Shared
			if isShared && strings.HasPrefix(ref.Name, prefix+"-") {
				found = append(found, resourceType+"/"+ref.Name)
			}
		}
	}
	return found
}

// kmsKeys returns the ARN or "key/ID" of each KMS key that encrypts a volume. IAM cannot refer to a key by its alias, so an alias gives
// "key/*". The account's default key counts also for a volume that asks for no encryption, because the account can enforce that any day.
func (c Cluster) kmsKeys() []string {
	if c.Topology.Len() == 0 {
		return []string{"key/*"}
	}

	var keys []string
	add := func(key string) {
		owner, _, isAlias := strings.Cut(key, "alias/")
		switch {
		case isAlias:
			keys = append(keys, owner+"key/*")
		case strings.HasPrefix(key, "arn:"):
			keys = append(keys, key)
		case key != "":
			keys = append(keys, "key/"+key)
		}
	}

	for _, volume := range topology.Of[topology.Volume](c.Topology) {
		add(cmp.Or(volume.KMSKey, c.DefaultEBSKey))
	}
	for _, template := range topology.Of[topology.LaunchTemplate](c.Topology) {
		for _, device := range template.BlockDevices {
			add(cmp.Or(device.KMSKey, c.DefaultEBSKey))
		}
	}
	return keys
}

// acmCertificates returns "certificate/ID" for each ACM certificate of a load balancer listener, or a wildcard without
// manifests.
func (c Cluster) acmCertificates() []string {
	if c.Topology.Len() == 0 {
		return []string{"certificate/*"}
	}

	var found []string
	add := func(arn string) {
		if _, id, isACM := strings.Cut(arn, ":certificate/"); isACM {
			found = append(found, "certificate/"+id)
		}
	}

	for _, listener := range topology.Of[topology.Listener](c.Topology) {
		add(listener.Certificate)
	}
	for _, balancer := range topology.Of[topology.ClassicELB](c.Topology) {
		for _, listener := range balancer.Listeners {
			add(listener.Certificate)
		}
	}
	return found
}

// accessLogBuckets returns the buckets that receive the load balancers' access logs, or a wildcard without manifests.
func (c Cluster) accessLogBuckets() []string {
	if c.Topology.Len() == 0 {
		return []string{"*"}
	}

	var found []string
	for _, balancer := range topology.Of[topology.LoadBalancer](c.Topology) {
		found = append(found, balancer.AccessLog.Bucket)
	}
	for _, balancer := range topology.Of[topology.ClassicELB](c.Topology) {
		found = append(found, balancer.AccessLog.Bucket)
	}
	return slices.DeleteFunc(found, func(bucket string) bool { return bucket == "" })
}

// imageParameters returns the SSM parameters that hold image IDs: AWS's public ones, and those that the manifests name. Other
// parameters are not granted, because they may hold secrets.
func (c Cluster) imageParameters() []string {
	var named []string
	for _, image := range c.Images {
		if name, isParameter := strings.CutPrefix(image, "ssm:"); isParameter {
			named = append(named, parameterResource(name))
		}
	}
	return patternAndUnmatched("parameter/aws/service/*", named...)
}

// parameterResource returns how a policy names a parameter. One that another account shares is given by its ARN. A path and an ARN may
// both end in :VERSION or :LABEL, which is no part of the resource.
func parameterResource(name string) string {
	const arnFields = 6
	fields := strings.Split(name, ":")
	if fields[0] == "arn" && len(fields) >= arnFields {
		return strings.Join(fields[:arnFields], ":")
	}
	return "parameter/" + strings.TrimPrefix(fields[0], "/")
}

// externalTargetGroups returns the target group ARNs in the instance groups' externalLoadBalancers.
func (c Cluster) externalTargetGroups() (arns []string) {
	for _, g := range topology.Of[topology.AutoScalingGroup](c.Topology) {
		for _, ref := range g.TargetGroups {
			if strings.HasPrefix(ref.Name, "arn:") {
				arns = append(arns, ref.Name)
			}
		}
	}
	return arns
}

// patternAndUnmatched returns the pattern, which has one "*", followed by the names that it does not match.
func patternAndUnmatched(pattern string, names ...string) []string {
	head, tail, _ := strings.Cut(pattern, "*")
	covered := func(name string) bool { return strings.HasPrefix(name, head) && strings.HasSuffix(name, tail) }
	return append([]string{pattern}, slices.DeleteFunc(names, covered)...)
}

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
