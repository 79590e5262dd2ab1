package desired

import (
	"regexp"
	"strconv"

	"github.com/quorate/quorate/desired/kopsspec"
)

// awsRules have only what AWS would refuse too late: when an instance is already terminated, or an etcd volume retired.
var awsRules = []rule{
	{name: "cloudLabels do not override kops's tags", check: tagRule},
	{name: "ARNs are valid in the cluster's partition and region", check: arnRule},
	{name: "KMS keys are in the cluster's region", check: kmsKeyRule},
	{name: "volumes are within the limits of EBS", check: diskRule},
	{name: "additional volumes have valid, unique device names", check: deviceRule},
	{name: "maxPrice is a positive number", check: maxPriceRule},
	{name: "sizes are not negative", check: minSizeRule},
}

// The limits of AWS for tags (Tagging AWS Resources User Guide, "Tag naming limits and requirements").
const (
	maxTags   = 50
	maxTagKey = 128
)

// kopsTagKey matches the keys of the tags that kops sets and depends on. kops itself only rejects them on instance groups.
var kopsTagKey = regexp.MustCompile(`^(Name$|KubernetesCluster$|kubernetes\.io/cluster/|k8s\.io/role/|kops\.k8s\.io/)`)

// tagRule rejects kops's own tags on the Cluster. [Cluster.WithTopology]
// checks the number of tags, because that includes the tags that kops adds.
func tagRule(m manifest, r *report) {
	for key := range m.Spec.CloudLabels {
		if kopsTagKey.MatchString(key) {
			r.errorf(m.Source, kopsspec.JoinYAMLPath("spec.cloudLabels", key),
				"kops writes the tag %s itself; remove it from cloudLabels", key)
		}
	}
}

// maxPriceRule checks the spot price, which EC2 only rejects when it launches an instance.
func maxPriceRule(m manifest, r *report) {
	for _, group := range m.groups {
		if group.Spec.MaxPrice == "" || group.UsesKarpenter() {
			continue
		}
		if !isPrice(group.Spec.MaxPrice) {
			r.errorf(group.Source, "spec.maxPrice", `%q is not a price; write US dollars per hour, such as "0.10"`, group.Spec.MaxPrice)
		}
	}
}

func isPrice(text string) bool {
	price, err := strconv.ParseFloat(text, 64)
	if err != nil {
		return false
	}
	return price > 0
}

// minSizeRule rejects a negative size, towards which Quorate would drain nodes before AWS sees it.
func minSizeRule(m manifest, r *report) {
	for _, g := range m.groups {
		if minSize := intOrDefault(g.Spec.MinSize, 0); minSize < 0 {
			r.errorf(g.Source, "spec.minSize", "group %s has minSize %d; use 0 or more", g.Name(), minSize)
		}
	}
}
