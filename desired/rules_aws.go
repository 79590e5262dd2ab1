package desired

import (
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/topology"
)

// The limits of AWS for tags (Tagging AWS Resources User Guide, "Tag naming limits and requirements").
const (
	maxTags = 50
	// maxTagKey and maxTagValue count characters.
	maxTagKey   = 128
	maxTagValue = 256
	// awsTagPrefix is reserved for AWS, in any combination of upper and lower case.
	awsTagPrefix = "aws:"
)

// kopsTagKey matches the keys of the tags that kops sets and depends on. kops itself only rejects them on instance groups.
var kopsTagKey = regexp.MustCompile(`^(Name$|KubernetesCluster$|kubernetes\.io/cluster/|k8s\.io/role/|kops\.k8s\.io/)`)

// controlCharacter matches what Auto Scaling's API model refuses in a tag (TagKey, TagValue), and a manifest can contain.
var controlCharacter = regexp.MustCompile(`[\x00-\x08\x0b\x0c\x0e-\x1f]`)

// tagRule rejects kops's own tags on the Cluster. [Cluster.WithTopology] checks the number of tags, because that includes the tags
// that kops adds.
func tagRule(m manifest, r *report) {
	for key := range m.Spec.CloudLabels {
		if kopsTagKey.MatchString(key) {
			r.errorf(m.Source, kopsspec.JoinYAMLPath("spec.cloudLabels", key),
				"kops writes the tag %s itself; remove it from cloudLabels", key)
		}
	}
}

// tagLimitsRule rejects the tags that AWS would refuse, or drop, halfway through a change. No group can have such a tag, so no
// cluster runs with it. [Cluster.CheckTags] finds the tags that only some readers refuse.
func tagLimitsRule(m manifest, r *report) {
	checkTagLimits(m.Source, m.Spec.CloudLabels, r)
	for _, group := range m.groups {
		checkTagLimits(group.Source, group.Spec.CloudLabels, r)
	}
}

func checkTagLimits(source kopsspec.Source, tags map[string]string, r *report) {
	for key, value := range tags {
		path := kopsspec.JoinYAMLPath("spec.cloudLabels", key)
		if key == "" {
			r.errorf(source, path, "the key is empty, which AWS does not allow; give the tag a key")
		}
		if found := controlCharacter.FindString(key + value); found != "" {
			r.errorf(source, path, "Auto Scaling does not allow the control character %q in a tag; remove it", found)
		}
		if strings.HasPrefix(strings.ToLower(key), awsTagPrefix) {
			r.errorf(source, path, "AWS reserves the tags that begin with %s; choose another key", awsTagPrefix)
		}
		if length := utf8.RuneCountInString(key); length > maxTagKey {
			r.errorf(source, path, "the key has %d characters, and AWS allows %d; shorten it", length, maxTagKey)
		}
		if length := utf8.RuneCountInString(value); length > maxTagValue {
			r.errorf(source, path, "the value has %d characters, and AWS allows %d; shorten it", length, maxTagValue)
		}
	}
}

// labelTagRule rejects the keys of node labels and taints that Kubernetes allows, but that are too long for the tags which kops makes
// of them (CloudTagsForInstanceGroup). Their characters are all allowed in a tag.
func labelTagRule(m manifest, r *report) {
	for _, group := range m.groups {
		checkKey := func(path, prefix, key string) {
			if room := maxTagKey - len(prefix); len(key) > room && labelKey.MatchString(key) {
				r.errorf(group.Source, path, "the key has %d characters, and the tag that kops makes of it has room for %d; shorten it",
					len(key), room)
			}
		}

		for key := range group.Spec.NodeLabels {
			checkKey(kopsspec.JoinYAMLPath("spec.nodeLabels", key), topology.TagLabelPrefix, key)
		}
		for i, taint := range group.Spec.Taints {
			label, _, _ := strings.Cut(taint, ":")
			key, _, _ := strings.Cut(label, "=")
			checkKey(itemPath("spec.taints", i), topology.TagTaintPrefix, key)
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
