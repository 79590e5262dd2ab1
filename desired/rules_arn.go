package desired

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/topology"
)

// arnParts are the parts of arn:PARTITION:SERVICE:REGION:ACCOUNT:RESOURCE that the rules check.
type arnParts struct{ partition, service, region, resource string }

// splitARN returns the parts of an ARN. For any other text they are empty, and match no [arnType].
func splitARN(text string) arnParts {
	const partCount = 6

	parts := strings.SplitN(text, ":", partCount)
	if len(parts) != partCount || parts[0] != "arn" {
		return arnParts{}
	}
	return arnParts{partition: parts[1], service: parts[2], region: parts[3], resource: parts[5]}
}

// An arnType describes the ARNs of one type of AWS resource.
type arnType struct {
	description    string
	service        string
	resourcePrefix string // the start of the ARN's resource part
	regional       bool   // false for a global service, whose ARNs have no region
}

var (
	acmCertificate = arnType{description: "ACM certificate", service: "acm", resourcePrefix: "certificate/", regional: true}
	iamCertificate = arnType{description: "IAM certificate", service: "iam", resourcePrefix: "server-certificate/"}
	kmsKey         = arnType{description: "KMS key", service: "kms", resourcePrefix: "key/", regional: true}
	kmsAlias       = arnType{description: "KMS alias", service: "kms", resourcePrefix: "alias/", regional: true}
	targetGroup    = arnType{description: "target group", service: "elasticloadbalancing", resourcePrefix: "targetgroup/", regional: true}
	iamPolicy      = arnType{description: "IAM policy", service: "iam", resourcePrefix: "policy/"}
	iamProfile     = arnType{description: "instance profile", service: "iam", resourcePrefix: "instance-profile/"}
)

// example returns a sample ARN of this type in the cluster's partition and region, for error messages.
func (a arnType) example(m manifest) string {
	region := ""
	if a.regional {
		region = m.region
	}
	return fmt.Sprintf("arn:%s:%s:%s:ACCOUNT:%s…", m.partition(), a.service, region, a.resourcePrefix)
}

// matches reports whether an ARN names a resource of this type.
func (a arnType) matches(arn arnParts) bool {
	if arn.service != a.service {
		return false
	}
	name, hasPrefix := strings.CutPrefix(arn.resource, a.resourcePrefix)
	return hasPrefix && name != ""
}

// checkARN reports a value that is not an ARN of one of the given types, or that the cluster cannot use. No resource can be
// used across partitions, and a regional resource only in its own region. An empty value is accepted.
func checkARN(r *report, m manifest, source kopsspec.Source, path, text string, types ...arnType) {
	if text == "" {
		return
	}

	arn := splitARN(text)
	i := slices.IndexFunc(types, func(a arnType) bool { return a.matches(arn) })
	if i < 0 {
		r.errorf(source, path, "%q is not a valid %s ARN; write one such as %s", text, types[0].description, types[0].example(m))
		return
	}

	if m.partition() == topology.TestPartition {
		return // the cluster's region is made up, so there is nothing to compare with
	}

	matched := types[i]
	isInOtherRegion := matched.regional && arn.region != m.region
	if arn.partition == m.partition() && !isInOtherRegion {
		return
	}

	place := arn.partition
	if arn.region != "" {
		place = arn.region + " of " + arn.partition
	}
	r.errorf(source, path, "the %s is in %s, and cannot be reached from %s of %s, where the cluster is; write one such as %s",
		matched.description, place, m.region, m.partition(), matched.example(m))
}

// arnRule checks the ARNs of certificates, IAM policies, instance profiles and target groups.
func arnRule(m manifest, r *report) {
	if lb := m.Spec.API.LoadBalancer; lb != nil {
		checkARN(r, m, m.Source, "spec.api.loadBalancer.sslCertificate", lb.SSLCertificate, acmCertificate, iamCertificate)
	}
	checkARN(r, m, m.Source, "spec.iam.permissionsBoundary", m.Spec.IAM.PermissionsBoundary, iamPolicy)

	policies := map[string][]string{}
	for role, arns := range m.Spec.ExternalPolicies {
		policies[kopsspec.JoinYAMLPath("spec.externalPolicies", role)] = arns
	}
	for i, permission := range m.Spec.IAM.ServiceAccountExternalPermissions {
		policies[itemPath("spec.iam.serviceAccountExternalPermissions", i)+".aws.policyARNs"] = permission.AWS.PolicyARNs
	}
	for path, arns := range policies {
		for i, arn := range arns {
			checkARN(r, m, m.Source, itemPath(path, i), arn, iamPolicy)
		}
	}

	for _, group := range m.groups {
		checkARN(r, m, group.Source, "spec.iam.profile", group.Spec.IAM.Profile, iamProfile)
		for i, lb := range group.Spec.ExternalLoadBalancers {
			checkARN(r, m, group.Source, itemPath("spec.externalLoadBalancers", i)+".targetGroupArn", lb.TargetGroupARN, targetGroup)
		}
	}
}

// kmsKeyID matches a bare KMS key ID, which AWS resolves in the cluster's region. IDs of multi-Region keys start with mrk-.
var kmsKeyID = regexp.MustCompile(`^(mrk-[0-9a-f]{32}|[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12})$`)

// kmsKeyRule checks the KMS keys of volumes. EC2 accepts a volume with a key that does not exist, and deletes it later.
func kmsKeyRule(m manifest, r *report) {
	check := func(source kopsspec.Source, path, key string) {
		if !kmsKeyID.MatchString(key) && !strings.HasPrefix(key, "alias/") {
			checkARN(r, m, source, path, key, kmsKey, kmsAlias)
		}
	}

	for i, etcd := range m.Spec.EtcdClusters {
		for j, member := range etcd.Members {
			check(m.Source, memberPath(i, j, "kmsKeyId"), member.KMSKeyID)
			if member.KMSKeyID != "" && !member.EncryptedVolume {
				r.errorf(m.Source, memberPath(i, j, "kmsKeyId"), "the key is used only on an encrypted volume; set encryptedVolume: true")
			}
		}
	}

	for _, group := range m.groups {
		check(group.Source, "spec.rootVolumeEncryptionKey", group.Spec.RootVolumeEncryptionKey)
		for i, volume := range group.Spec.Volumes {
			check(group.Source, itemPath("spec.volumes", i)+".key", volume.Key)
		}
	}
}
