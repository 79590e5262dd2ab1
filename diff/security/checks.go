package security

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/diff/manifest"
	"github.com/quorate/quorate/internal/cidr"
	"github.com/quorate/quorate/internal/iampolicy"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/redact"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/internal/yamldoc"
)

// This file has the checks that [fieldRules] refers to. Each returns the summary of a finding, or "" if an edit is safe.

// unlessOneOf returns a check that reports every edit unless the new value is one of the safe ones. nil stands for a removed
// field.
func unlessOneOf(safe ...any) func(fieldEdit) string {
	return func(e fieldEdit) string {
		if yamldoc.Contains(safe, e.New) {
			return ""
		}
		return e.describe()
	}
}

// addsItems returns a summary if the list gains an item, and "" otherwise.
func addsItems(e fieldEdit) string {
	added := e.addedItems()
	if len(added) == 0 {
		return ""
	}
	if name, ok := added[0].(string); ok && len(added) == 1 {
		return strings.TrimPrefix(joinPath(e.Path), "spec.") + " gains " + redact.Text(e.Path, name)
	}
	return e.describe()
}

// addsEntries returns a summary if a comma-separated string gains an entry, and "" otherwise.
func addsEntries(e fieldEdit) string {
	entries := func(value any) []string {
		text, _ := value.(string)
		return strings.Fields(strings.ReplaceAll(text, ",", " "))
	}

	if added := lists.Subtract(entries(e.New), entries(e.Old)); len(added) > 0 {
		return e.describe()
	}
	return ""
}

// opensToNewSources returns a check for a list of CIDRs and prefix lists. The check reports the sources that were not allowed
// before. subject starts the summary, as in "SSH is".
func opensToNewSources(subject string) func(fieldEdit) string {
	return func(e fieldEdit) string {
		var sources []string
		for _, item := range e.addedItems() {
			if source := fmt.Sprint(item); !isWithinAny(source, yamldoc.AsList(e.Old)) {
				sources = append(sources, source)
			}
		}
		if len(sources) == 0 {
			return ""
		}

		// List the widest ranges first, because the summary may be truncated.
		slices.SortStableFunc(sources, func(a, b string) int { return cidr.Parse(a).Bits() - cidr.Parse(b).Bits() })
		return subject + " opened to " + strings.Join(sources, ", ")
	}
}

// isWithinAny reports whether source is a CIDR that one of the ranges contains. It is false for a prefix list.
func isWithinAny(source string, ranges []any) bool {
	narrow, err := netip.ParsePrefix(source)
	if err != nil {
		return false
	}
	return slices.ContainsFunc(ranges, func(wide any) bool { return cidr.Contains(cidr.Parse(fmt.Sprint(wide)), narrow) })
}

// makesSubnetPublic returns a summary if an existing subnet changes to any type but Private. New subnets are not reported,
// because joinsPublicSubnet reports the groups that use them.
func makesSubnetPublic(e fieldEdit) string {
	if e.Old == nil || e.New == "Private" {
		return ""
	}
	return e.describe()
}

// joinsPublicSubnet returns a summary if a group is placed in a public subnet. It returns "" if the group was already in a
// public subnet, or copies a group that is.
func joinsPublicSubnet(e fieldEdit) string {
	findPublicSubnet := func(m manifest.Parsed, names any) string {
		for _, subnet := range yamldoc.AsList(yamldoc.Value(m.Cluster, "spec", "subnets")) {
			subnetType := yamldoc.String(subnet, "type")
			isPublic := subnetType != "Private" && subnetType != "DualStack"
			if isPublic && yamldoc.Contains(yamldoc.AsList(names), yamldoc.String(subnet, "name")) {
				return yamldoc.String(subnet, "name")
			}
		}
		return ""
	}

	if subnet := findPublicSubnet(e.want, e.New); subnet != "" && findPublicSubnet(e.have, e.Old) == "" {
		return "Nodes of " + e.owner + " are placed in the public subnet " + subnet
	}
	return ""
}

// disablesRBAC returns a summary unless spec.authorization becomes exactly RBAC. Without spec.authorization, kops allows every
// request.
func disablesRBAC(e fieldEdit) string {
	if reflect.DeepEqual(e.New, map[string]any{"rbac": map[string]any{}}) {
		return ""
	}
	return "RBAC is switched off: every authenticated user may do everything"
}

// addsUnencryptedVolume returns a summary if a group gains an additional volume that is unencrypted or names its own KMS key. A
// device whose encryption settings have not changed is not reported.
func addsUnencryptedVolume(e fieldEdit) string {
	for _, volume := range e.addedItems() {
		key := yamldoc.Value(volume, "key")
		encrypted := yamldoc.Value(volume, "encrypted")
		sameEncryption := slices.ContainsFunc(yamldoc.AsList(e.Old), func(old any) bool {
			isSameDevice := yamldoc.String(old, "device") == yamldoc.String(volume, "device")
			hasSameKey := reflect.DeepEqual(yamldoc.Value(old, "key"), key)
			return isSameDevice && hasSameKey && reflect.DeepEqual(yamldoc.Value(old, "encrypted"), encrypted)
		})

		usesDefaultKey := key == nil && encrypted == true
		if !sameEncryption && !usesDefaultKey {
			return "Volume " + yamldoc.String(volume, "device") + " of " + e.owner + " is not encrypted, or uses another key"
		}
	}
	return ""
}

// usesNewImage returns a summary of an image change.
func usesNewImage(e fieldEdit) string {
	if e.New == nil {
		return e.describe()
	}

	// The summary leaves out the group, so that one image in several groups is one warning. A long image name loses its
	// middle, because it begins with the owner and ends with the version.
	const head, tail = 20, 52
	image := []rune(fmt.Sprint(e.New))
	if len(image) > head+tail+1 {
		image = slices.Concat(image[:head], []rune{'…'}, image[len(image)-tail:])
	}
	return "Nodes boot another image: " + string(image)
}

// changesRestrictedLabel returns a summary of any edit of a node label, or of the tag that stands for it.
func changesRestrictedLabel(e fieldEdit) string {
	label := strings.TrimPrefix(e.Path[len(e.Path)-1], topology.TagLabelPrefix)
	nodes := "All nodes"
	if e.owner != "" {
		nodes = "Nodes of " + e.owner
	}

	if e.New == nil {
		return nodes + " lose the label " + label
	}
	return fmt.Sprintf("%s get the label %s=%v", nodes, label, e.New)
}

// etcdTuning matches the environment variables that only tune etcd or its backups.
var etcdTuning = regexp.MustCompile(`^ETCD_(QUOTA_BACKEND_BYTES|AUTO_COMPACTION_(MODE|RETENTION)|SNAPSHOT_COUNT|MAX_REQUEST_BYTES|` +
	`HEARTBEAT_INTERVAL|ELECTION_TIMEOUT|MANAGER_(HOURLY|DAILY)_BACKUPS_RETENTION)$`)

// setsUnknownEtcdVariable returns a summary if an environment variable changes that is not known to only tune etcd. Other
// variables can disable etcd's client authentication.
func setsUnknownEtcdVariable(e fieldEdit) string {
	reversed := fieldEdit{Edit: manifest.Edit{Old: e.New, New: e.Old}}
	edited := slices.Concat(e.addedItems(), reversed.addedItems())

	onlyTunes := func(variable any) bool { return etcdTuning.MatchString(yamldoc.String(variable, "name")) }
	if lists.Every(edited, onlyTunes) {
		return ""
	}
	return e.describe()
}

// widensPolicy returns a summary if the IAM statements of a role allow something new, no longer deny something, or cannot be
// analyzed. Otherwise it returns "".
func widensPolicy(e fieldEdit) string {
	role := "The IAM role " + e.Path[len(e.Path)-1]
	have, haveOK := readStatements(e.Old)
	want, wantOK := readStatements(e.New)
	if !wantOK || (!haveOK && e.New != nil) {
		return role + " gets other policy statements"
	}

	var gained []string
	for _, g := range want {
		if !g.Deny && !g.IsCoveredBy(have) {
			gained = append(gained, g.Action+" on "+g.Resource)
		}
	}
	if len(gained) > 0 {
		slices.Sort(gained) // wildcards sort first
		return role + " is allowed " + strings.Join(slices.Compact(gained), ", ")
	}

	for _, g := range have {
		if g.Deny && !g.IsCoveredBy(want) {
			return role + " is no longer denied " + g.Action
		}
	}
	if !haveOK {
		return role + " loses its policy statements"
	}
	return ""
}

// readStatements parses a JSON list of IAM statements into grants. ok is false for invalid JSON, and for a statement with a key
// that a grant cannot represent. That includes other spellings: kops ignores the case of keys, so "effect" would override
// "Effect".
func readStatements(value any) (grants []iampolicy.Grant, ok bool) {
	if value == nil {
		return nil, true
	}

	var statements []map[string]any
	document := fmt.Sprint(value)
	if err := json.Unmarshal([]byte(document), &statements); err != nil {
		return nil, false
	}

	for _, s := range statements {
		for key := range s {
			if !slices.Contains([]string{"Sid", "Effect", "Action", "Resource", "Condition"}, key) {
				return nil, false
			}
		}
	}
	return iampolicy.Parse(`{"Statement":` + document + `}`), true
}
