package addons

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/topology"
)

// kops does not delete a role binding or an identity mapping that has left the manifests. So the addon's entry in the bootstrap
// channel gets a prune rule for that one object, until the control plane has applied it. The control plane prunes after it has
// applied the new objects, so a binding that is only renamed leaves no gap. Quorate needs no permission in Kubernetes for that.

// The addons whose objects the manifests name.
const (
	OwnObjects    = "cluster-addons.kops.k8s.io"
	Authenticator = "authentication.aws"
)

// NewRevocation returns the rule that deletes one object. namespace is empty for a kind that has none.
func NewRevocation(groupKind, namespace, name string) PruneRule {
	rule := PruneRule{FieldSelector: selectName(name)}
	rule.Group, rule.Kind, _ = strings.Cut(groupKind, "/")
	if namespace != "" {
		rule.Namespaces = []string{namespace}
	}
	return rule
}

// selectName returns a field selector for a name. Without the escapes, a name could add a term.
func selectName(name string) string {
	return "metadata.name=" + strings.NewReplacer(`\`, `\\`, `,`, `\,`, `=`, `\=`).Replace(name)
}

// Revocations returns the rules that [Revoke] has added to the entry. kops itself writes no field selector.
func (e Entry) Revocations() []PruneRule {
	return slices.DeleteFunc(slices.Clone(e.Prune.Kinds), func(rule PruneRule) bool { return rule.FieldSelector == "" })
}

// pruneHeader begins the rules of an entry. kops sorts the keys, so they follow its name.
const pruneHeader = "    prune:\n      kinds:\n"

// Revoke returns want with more prune rules in an addon's entry of the bootstrap channel.
func Revoke(want topology.Topology, addon string, rules []PruneRule) topology.Topology {
	var lines []string
	for _, rule := range rules {
		text, _ := json.Marshal(rule) // strings can always be encoded
		lines = append(lines, "      - "+string(text)+"\n")
	}
	if len(lines) == 0 {
		return want
	}
	slices.Sort(lines)
	added := pruneHeader + strings.Join(slices.Compact(lines), "")

	entry := regexp.MustCompile(`(?m)^    name: ` + regexp.QuoteMeta(addon) + `\n(?:    .*\n)*`)
	return editChannel(want, func(channel string) string {
		return entry.ReplaceAllStringFunc(channel, func(rest string) string {
			if strings.Contains(rest, pruneHeader) {
				return strings.Replace(rest, pruneHeader, added, 1)
			}
			return rest + added
		})
	})
}

// addedRules matches the rules of one call of [Revoke], and the start of a rule of kops after them.
var addedRules = regexp.MustCompile(pruneHeader + `(?:      - \{.*\n)+(      - )?`)

// DropRevocations returns the text of a bootstrap channel without what [Revoke] has added.
func DropRevocations(channel string) string {
	const ruleStart = "      - "

	return addedRules.ReplaceAllStringFunc(channel, func(rules string) string {
		if strings.HasSuffix(rules, ruleStart) {
			return pruneHeader + ruleStart
		}
		return ""
	})
}

// MayEndRevocations reports whether the next plan will remove rules that [Revoke] has added to want. installed has the hash of each
// addon that the control plane has applied.
func MayEndRevocations(want topology.Topology, installed map[string]string) bool {
	channel, _ := want.Get(ChannelRef)
	return slices.ContainsFunc(ParseChannel(channel), func(entry Entry) bool {
		return len(entry.Revocations()) > 0 && installed[entry.Name] == entry.ManifestHash
	})
}
