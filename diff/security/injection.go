package security

import (
	"cmp"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode"

	"github.com/quorate/quorate/diff/manifest"
)

// kops pastes many values into the YAML of addons, into flags and into scripts, and does not escape them. So an edit that
// [fieldRules] accept is harmless only if its text is plain: it cannot leave the place where it is pasted. Numbers and
// booleans need no check, because kops rejects text in their fields.

// A textFormat says which texts are plain in a field.
type textFormat struct {
	// punctuation lists the characters that are allowed besides letters and digits.
	punctuation string
	// misplaced, if set, matches allowed characters in a position where they are syntax.
	misplaced *regexp.Regexp
	// allowsAnything is set for text that kops only ever encodes.
	allowsAnything bool
}

var (
	// misplacedInWord matches the start of a flag, the YAML indicators that cannot start a value, and the end of a YAML key.
	misplacedInWord = regexp.MustCompile(`^-(\D|$)|^[#@%,*]|:$`)
	// misplacedInTag matches the end of a YAML key, and spaces that a program may trim to get the key of another tag.
	misplacedInTag = regexp.MustCompile(`:( |$)|^ | $`)
)

// wordFormat is the format of all fields that [formatRules] do not name. It fits durations, quantities, CIDRs, ARNs and lists of
// them. It has no space, because that starts another flag of the kubelet.
var wordFormat = textFormat{punctuation: "-_.+/:=@%#,*", misplaced: misplacedInWord}

// A formatRule gives a format to a set of fields, and to all keys and values below them. kinds and paths are as in a
// [fieldRule].
type formatRule struct {
	kinds  []string
	paths  []string
	format textFormat
}

// formatRules lists the fields whose format is narrower or wider than [wordFormat]. TestPlainValuesStayInPlace checks them
// against kops.
var formatRules = []formatRule{
	// Names become part of paths, and of identifiers in kops's Terraform output.
	{
		kinds: kopsKinds,
		paths: []string{
			"metadata.name",
			"spec.{subnets,etcdClusters}.*.name",
			"spec.etcdClusters.*.etcdMembers.*.{name,instanceGroup}",
		},
		format: textFormat{punctuation: "-_.", misplaced: misplacedInWord},
	},
	// Versions become part of URLs and image names.
	{
		kinds:  kopsKinds,
		paths:  []string{"spec.kubernetesVersion", "spec.{containerd,containerd.runc,networking.*,etcdClusters.*}.version"},
		format: textFormat{punctuation: "-_.+", misplaced: misplacedInWord},
	},
	// Labels and taints are joined with commas, so a comma would add another.
	{
		kinds:  kopsKinds,
		paths:  []string{"spec.{nodeLabels,taints}"},
		format: textFormat{punctuation: "-_./:=", misplaced: misplacedInWord},
	},
	// Thresholds need "<". systemd starts the kubelet without a shell.
	{
		kinds:  kopsKinds,
		paths:  []string{kubeletPaths + ".{evictionHard,evictionSoft}"},
		format: textFormat{punctuation: "-_.<%,", misplaced: misplacedInWord},
	},
	// The cluster's tags are joined with commas, and pasted into one argument in several addons, with or without quotes.
	{
		kinds:  []string{manifest.KindCluster},
		paths:  []string{"spec.cloudLabels"},
		format: textFormat{punctuation: " -_.+/:=@%*&()", misplaced: misplacedInTag},
	},
	// These are only sent to AWS.
	{
		kinds:  []string{manifest.KindCluster},
		paths:  []string{"spec.sshKeyName"},
		format: awsFormat,
	},
	{
		kinds:  []string{manifest.KindGroup},
		paths:  []string{"spec.{cloudLabels,image}", "spec.mixedInstancesPolicy.instanceRequirements.excludedInstanceTypes"},
		format: awsFormat,
	},
	// kops pastes no labels or annotations of a manifest, and parses policies as JSON.
	{
		kinds:  kopsKinds,
		paths:  []string{"metadata.{labels,annotations}", "spec.additionalPolicies"},
		format: textFormat{allowsAnything: true},
	},
}

// awsFormat leaves out what is syntax in a string of kops's Terraform output, from which Quorate reads the AWS resources.
var awsFormat = textFormat{punctuation: " -_.+/:=@%*&()[]#,;?!'"}

// A formatPath is one expanded path of a [formatRule], split into keys.
type formatPath struct {
	keys []string
	rule formatRule
}

var formatPaths = sync.OnceValue(func() (paths []formatPath) {
	for _, rule := range formatRules {
		for _, path := range expandAlternatives(rule.paths) {
			paths = append(paths, formatPath{keys: splitRulePath(path), rule: rule})
		}
	}
	return paths
})

func findFormat(kind string, path []string) textFormat {
	for _, candidate := range formatPaths() {
		if slices.Contains(candidate.rule.kinds, kind) && coversPath(candidate.keys, path) {
			return candidate.rule.format
		}
	}
	return wordFormat
}

// findInjections returns a finding for each new key or value, in the field or below it, that is not plain. It skips the fields
// whose location is already reported, because their findings show the whole value.
func (e fieldEdit) findInjections(reported map[string]bool) []Finding {
	if reflect.DeepEqual(e.Old, e.New) {
		return nil
	}

	format := findFormat(e.kind, e.Path)
	parts, isSplit := e.parts()
	if !isSplit {
		if syntax := format.findSyntax(e.addedItems()); syntax != "" {
			return []Finding{e.newInjection(syntax)}
		}
		return nil
	}

	var findings []Finding
	for _, child := range parts {
		if isRemoved := child.New == nil && child.Old != nil; isRemoved || reported[child.location()] {
			continue
		}

		if syntax := format.findSyntaxInKey(child.Path[len(child.Path)-1]); syntax != "" && child.Old == nil {
			findings = append(findings, child.newInjection(syntax))
			continue
		}
		findings = append(findings, child.findInjections(reported)...)
	}
	return findings
}

func (e fieldEdit) newInjection(syntax string) Finding {
	// The reason comes first, because a long summary loses its end.
	finding := e.newFinding(injection, syntax+" could inject settings or code through "+e.subject())

	// Plans leave out a field without a value, but here its key is what the reviewer must see.
	if finding.After == "" {
		finding.After = `""`
	}
	return finding
}

// findSyntax names what keeps a value, or any key or item in it, from being plain: "A line break". It returns "" for a plain
// value.
func (f textFormat) findSyntax(value any) string {
	if f.allowsAnything {
		return ""
	}

	switch value := value.(type) {
	case string:
		return f.findSyntaxInText(value)
	case []any:
		for _, item := range value {
			if syntax := f.findSyntax(item); syntax != "" {
				return syntax
			}
		}
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(value)) {
			if syntax := cmp.Or(f.findSyntaxInKey(key), f.findSyntax(value[key])); syntax != "" {
				return syntax
			}
		}
	case map[any]any:
		return "A key that is not text"
	}
	return ""
}

// findSyntaxInKey is findSyntax for the key of a map. kops writes maps as KEY=VALUE,KEY=VALUE.
func (f textFormat) findSyntaxInKey(key string) string {
	if syntax := f.findSyntax(key); syntax != "" {
		return syntax
	}
	if !f.allowsAnything && strings.ContainsAny(key, "=,") {
		return "A separator in a key"
	}
	return ""
}

func (f textFormat) findSyntaxInText(text string) string {
	var forbidden []rune
	for _, c := range text {
		isAlphanumeric := unicode.In(c, unicode.Letter, unicode.Mark, unicode.Digit)
		if !isAlphanumeric && !strings.ContainsRune(f.punctuation, c) {
			forbidden = append(forbidden, c)
		}
	}
	if len(forbidden) > 0 {
		return nameSyntax(string(forbidden))
	}

	if f.misplaced != nil && f.misplaced.MatchString(text) {
		return nameSyntax(f.misplaced.FindString(text)[:1])
	}
	return ""
}

// nameSyntax names the most dangerous of the characters. It quotes none, because they may be part of a secret.
func nameSyntax(characters string) string {
	switch {
	case strings.ContainsAny(characters, "\n\r\u0085\u2028\u2029"): // YAML 1.1 ends a line at each of these
		return "A line break"
	case strings.ContainsAny(characters, "$`;|&<>"):
		return "Shell syntax"
	case strings.ContainsAny(characters, "{}"):
		return "Template syntax"
	case strings.ContainsAny(characters, `"'\`):
		return "A quote or backslash"
	case strings.ContainsAny(characters, " \t"):
		return "A space"
	case strings.Contains(characters, ","):
		return "A comma"
	case strings.Contains(characters, "/"):
		return "A slash"
	case strings.Contains(characters, ":"):
		return "A colon"
	}
	return "A special character"
}
