package desired

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/printable"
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

// kops passes the Cluster's cloudLabels to services and programs that allow less than EC2 does. Which of them a cluster has is known
// only once kops has rendered it. [tagLimitsRule] has the limits that hold for every tag.

// A tagReader receives the Cluster's cloudLabels, and refuses some of them.
type tagReader struct {
	name     string
	isUsedBy func(taggedCluster) bool
	check    func(tags topology.Tags, key string) []tagFault
}

// A tagFault is what a reader refuses about a tag, and how to correct it.
type tagFault struct{ what, remedy string }

// tagReaders lacks SQS and CloudWatch, whose API models have no pattern for tags.
var tagReaders = []tagReader{
	{
		name:     "IAM",
		isUsedBy: hasTagged(topology.KindIAMRole, topology.KindInstanceProfile, topology.KindOIDCProvider),
		check:    checkAWSCharacters,
	},
	{
		name:     "IAM",
		isUsedBy: hasTagged(topology.KindIAMRole),
		check:    checkKeyCase,
	},
	{
		name:     "Elastic Load Balancing",
		isUsedBy: hasTagged(topology.KindLoadBalancer, topology.KindTargetGroup, topology.KindClassicELB),
		check:    checkAWSCharacters,
	},
	{
		name:     "EventBridge",
		isUsedBy: hasTagged(topology.KindEventRule),
		check:    checkAWSCharacters,
	},
	{
		// kops 1.36 sets --eni-tags whatever the IPAM mode is.
		name:     "cilium-operator",
		isUsedBy: func(c taggedCluster) bool { return slices.Contains(c.Plugins(), "cilium") },
		check:    checkENITag,
	},
}

// A taggedCluster is a Cluster document with the resources that belong to it.
type taggedCluster struct {
	kopsspec.Cluster
	resources topology.Topology
}

// hasTagged returns a function that reports whether a cluster has a resource with tags of one of the kinds.
func hasTagged(kinds ...topology.Kind) func(taggedCluster) bool {
	return func(c taggedCluster) bool {
		for _, resource := range c.resources.All() {
			if slices.Contains(kinds, resource.Ref().Kind) && len(topology.TagsOf(resource)) > 0 {
				return true
			}
		}
		return false
	}
}

// CheckTags returns a problem for each fault in the Cluster's cloudLabels that one of their readers would refuse. The cluster must
// have its topology. have is the observed topology, with the files of the state store.
//
// A problem is only a warning if the last update gave the same tag to the same readers, so that no other change waits for it.
func (c Cluster) CheckTags(have topology.Topology) []Problem {
	refusals := c.findRefusedTags()
	if len(refusals) == 0 {
		return nil
	}
	applied := readAppliedCluster(have).findRefusedTags()

	var r report
	for tag, readers := range refusals {
		added := lists.Subtract(readers, applied[tag])
		if len(added) > 0 {
			r.errorf(c.manifest.Source, tag.path(), "%s", tag.describe(added))
		} else {
			r.warnf(c.manifest.Source, tag.path(), "the cluster already runs with this tag, but %s", tag.describe(readers))
		}
	}

	kopsspec.SortProblems(r.problems)
	return r.problems
}

// warnOfRefusedTags is [Cluster.CheckTags] for when it is unknown what the cluster runs with.
func (c Cluster) warnOfRefusedTags(r *report) {
	for tag, readers := range c.findRefusedTags() {
		r.warnf(c.manifest.Source, tag.path(), "%s; the plan is refused unless the cluster already runs with this tag", tag.describe(readers))
	}
}

func (c Cluster) findRefusedTags() map[refusedTag][]string {
	return taggedCluster{Cluster: c.manifest.Cluster, resources: c.Topology}.findRefusedTags()
}

// readAppliedCluster returns the cluster as its last update left it. It has no tags if the completed spec is missing or damaged.
// The stored manifest would not do, because kops create and kops edit write it without applying it.
func readAppliedCluster(have topology.Topology) taggedCluster {
	file, _ := topology.Find[topology.StoreFile](have, topology.StoreFile{Path: topology.CompletedSpec}.Ref())
	documents, _ := kopsspec.Decode(file.Path, []byte(file.Content))
	if len(documents.Clusters) == 0 {
		return taggedCluster{}
	}
	return taggedCluster{Cluster: documents.Clusters[0], resources: have}
}

// A refusedTag is one fault of one tag.
type refusedTag struct {
	key, value string
	fault      tagFault
}

func (t refusedTag) path() string { return kopsspec.JoinYAMLPath("spec.cloudLabels", t.key) }

func (t refusedTag) describe(readers []string) string {
	return fmt.Sprintf("%s would refuse %s; %s", printable.JoinWithAnd(readers), t.fault.what, t.fault.remedy)
}

// findRefusedTags returns the faults of the cluster's tags, each with the names of the readers that refuse it.
func (c taggedCluster) findRefusedTags() map[refusedTag][]string {
	refusals := map[refusedTag][]string{}
	for _, reader := range tagReaders {
		if len(c.Spec.CloudLabels) == 0 || !reader.isUsedBy(c) {
			continue
		}

		for key, value := range c.Spec.CloudLabels {
			for _, fault := range reader.check(c.Spec.CloudLabels, key) {
				tag := refusedTag{key: key, value: value, fault: fault}
				refusals[tag] = append(refusals[tag], reader.name)
			}
		}
	}
	return refusals
}

// A characterSet says which characters a reader allows in a key or a value.
type characterSet struct {
	// refused matches one character that is not allowed.
	refused *regexp.Regexp
	// allowed names the others.
	allowed string
}

// awsCharacters is from the API models of IAM (tagKeyType, tagValueType) and of both versions of Elastic Load Balancing (TagKey,
// TagValue). EventBridge's model has no pattern, but its user guide lists the same characters ("Amazon EventBridge tags").
var awsCharacters = characterSet{
	refused: regexp.MustCompile(`[^\pL\pZ\pN_.:/=+@-]`),
	allowed: "letters, digits, spaces and _.:/=+-@",
}

// eniKeyCharacters and eniValueCharacters are what cilium-operator 1.18 can parse in --eni-tags (pkg/command/map_string.go). It
// exits at its start on anything else. Its pattern allows a comma in a value, but the flag has by then split the tag there.
var (
	eniKeyCharacters = characterSet{
		refused: regexp.MustCompile(`[^\w.:;/@-]`),
		allowed: "ASCII letters, digits and _.:;/-@",
	}
	eniValueCharacters = characterSet{
		refused: regexp.MustCompile(`[^\w.:;/@ -]`),
		allowed: "ASCII letters, digits, spaces and _.:;/-@",
	}
)

// check returns one fault for all refused characters of the text. part is "key" or "value".
func (s characterSet) check(part, text string) []tagFault {
	var refused []string
	for _, character := range s.refused.FindAllString(text, -1) {
		if quoted := fmt.Sprintf("%q", character); !slices.Contains(refused, quoted) {
			refused = append(refused, quoted)
		}
	}
	if len(refused) == 0 {
		return nil
	}

	return []tagFault{{
		what:   fmt.Sprintf("%s in the %s", printable.JoinWithAnd(refused), part),
		remedy: "use only " + s.allowed,
	}}
}

func checkAWSCharacters(tags topology.Tags, key string) []tagFault {
	return slices.Concat(awsCharacters.check("key", key), awsCharacters.check("value", tags[key]))
}

// checkKeyCase finds a key that differs only in case from another, or from one that kops adds. The keys of a role are not case
// sensitive (IAM User Guide, "Tagging IAM resources"), and IAM refuses a request with both.
func checkKeyCase(tags topology.Tags, key string) []tagFault {
	others := append(slices.Sorted(maps.Keys(tags)), topology.TagName, topology.TagCluster)
	for _, other := range others {
		if other != key && strings.EqualFold(other, key) {
			return []tagFault{{
				what:   fmt.Sprintf("a key that differs from %q only in case", other),
				remedy: "choose another key",
			}}
		}
	}
	return nil
}

// checkENITag finds what cilium-operator cannot parse. An empty value stops it only when that tag comes last, but the flag puts the
// tags in a random order at each start (pkg/option/map_options.go).
func checkENITag(tags topology.Tags, key string) []tagFault {
	value := tags[key]
	faults := slices.Concat(eniKeyCharacters.check("key", key), eniValueCharacters.check("value", value))

	if value == "" {
		faults = append(faults, tagFault{what: "an empty value", remedy: "give the tag a value, or move it to the instance groups"})
	}
	if strings.Trim(value, " ") != value {
		faults = append(faults, tagFault{what: "a space at the start or end of the value", remedy: "remove it"})
	}
	return faults
}
