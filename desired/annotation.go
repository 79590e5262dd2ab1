package desired

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/quorate/quorate/desired/kopsspec"
)

// annotationPrefix marks the annotations that are meant for Quorate. Those of other tools are theirs.
const annotationPrefix = "quorate.dev/"

// An annotation is checked by a function of its value, which answers with a sentence that says what is
// wrong and what to write, or with nothing.
type annotation func(m manifest, value string) string

// clusterAnnotations and groupAnnotations are all annotations that Cluster and InstanceGroup documents
// may have, without the prefix. What each of them does stands where it is read.
var (
	clusterAnnotations = map[string]annotation{
		"bootstrap": isKops,
		"deletion":  isOwnName,
		"paused":    isSentence,
		"prune":     isBool,
		"resume":    isSentence, // any new text changes the digest, which ends a halt
		alarmsTopic: isTopic,

		driftModes:    isDriftPolicy,
		driftSchedule: isDriftSchedule,
		correctDrift:  isSentence,

		rollAt:              isMoment,
		maxInstanceAge:      isAge,
		backWithin:          isRecoveryTime,
		upgradeStepVersions: isUpgradeSteps,
		lost:                isLost,

		allowDowntime:  isBool,
		kopsVersion:    isKopsVersion,
		snapshotMaxAge: isSnapshotAge,
		switchNetwork:  isOwnNetwork,
	}
	groupAnnotations = map[string]annotation{
		cpuTarget:       isCPUTarget,
		drainForceAfter: isDrainTime,
		drainUnmanaged:  isBool,
		scalingSchedule: isScalingSchedule,
		rollAt:          isMoment,
		maxInstanceAge:  isAge,
		backWithin:      isRecoveryTime,
		allowDowntime:   isBool,
	}
)

// renamed maps the former names of annotations, which manifests may still use, to the current ones.
var renamed = map[string]string{"max-machine-age": maxInstanceAge, "hop-versions": upgradeStepVersions}

// annotated returns the value of an annotation. Its current name wins over its former one.
func annotated(annotations map[string]string, name string) string {
	value := annotations[annotationPrefix+name]
	for former, current := range renamed {
		if current == name && value == "" {
			value = annotations[annotationPrefix+former]
		}
	}
	return value
}

// Policy is how a cluster is to be managed, as the annotations of its Cluster document say.
type Policy struct {
	// Deletion orders the end of the cluster: quorate.dev/deletion, whose value must be the
	// cluster's name.
	Deletion bool
	// Prune removes what is the cluster's own and no longer wanted: quorate.dev/prune, true unless it
	// is written "false".
	Prune bool
	// Paused is why nothing more is to be begun: quorate.dev/paused. What is in progress comes to its
	// next safe point.
	Paused string
	// Drift is what is done about differences that appear after the commit was applied:
	// quorate.dev/drift.
	Drift DriftPolicy
	// DriftSchedule is a cron line that says when to check for them, after CRON_TZ=… if it has a time
	// zone: quorate.dev/drift-schedule. Empty means the service's own.
	DriftSchedule string
	// Network is the network plugin that may take the place of another one: quorate.dev/switch-network.
	Network string
	// KopsVersion is the version of kops that the cluster is to come to, as in 1.36.2: quorate.dev/kops-version.
	// Empty means the one that last wrote its state store.
	KopsVersion string
	// Lost are the ids of what is gone for good, so that it may be made anew: etcd volumes, or the VPC of a cluster
	// that is to be founded again: quorate.dev/lost. A volume whose id is unknown goes by its name.
	Lost []string
	// Answer is the number of the drift that is to be put back: quorate.dev/correct-drift, where it is one.
	Answer string
}

// policy reads annotations that the rules have found to be well-formed.
func (m manifest) policy() Policy {
	_, deletion := m.Metadata.Annotations[annotationPrefix+"deletion"]
	return Policy{
		Deletion: deletion,
		Prune:    m.Metadata.Annotations[annotationPrefix+"prune"] != "false",
		Paused:   strings.TrimSpace(m.Metadata.Annotations[annotationPrefix+"paused"]),

		Drift:         DriftPolicy(m.Metadata.Annotations[annotationPrefix+driftModes]),
		DriftSchedule: m.Metadata.Annotations[annotationPrefix+driftSchedule],
		Network:       m.Metadata.Annotations[annotationPrefix+switchNetwork],
		KopsVersion:   m.Metadata.Annotations[annotationPrefix+kopsVersion],
		Lost:          lostIDs(m.Metadata.Annotations[annotationPrefix+lost]),
		Answer:        answer(m.Cluster),
	}
}

// isOwnName asks for the whole name: what ends a cluster must not be copied along with a manifest.
func isOwnName(m manifest, value string) string {
	if value == m.Name() {
		return ""
	}
	return strconv.Quote(value) + " is not the name of this cluster; to delete the cluster and all that it owns write " + strconv.Quote(m.Name()) + ", to keep it remove the annotation"
}

const switchNetwork = "switch-network"

// isOwnNetwork asks for the name, so that a consent that is left over does not stand for the next switch.
func isOwnNetwork(m manifest, value string) string {
	if plugin := m.plugin(); value != plugin {
		return fmt.Sprintf("%q is not the network plugin of this cluster; write %q, or remove the annotation", value, plugin)
	}
	return ""
}

const lost = "lost"

func lostIDs(value string) []string {
	return append([]string(nil), strings.FieldsFunc(value, func(c rune) bool { return c == ',' || unicode.IsSpace(c) })...)
}

var lostID = regexp.MustCompile(`^((vpc|vol)-[0-9a-f]+|[^.]+\.etcd-[^.]+\..+)$`)

func isLost(_ manifest, value string) string {
	all := lostIDs(value)
	if wrong := slices.IndexFunc(all, func(id string) bool { return !lostID.MatchString(id) }); wrong >= 0 {
		return strconv.Quote(all[wrong]) + " is neither the id of a VPC or a volume nor the name of an etcd volume; write what the refusal names"
	}
	if len(all) == 0 {
		return "it names nothing; write what the refusal names, or remove the annotation"
	}
	return ""
}

const kopsVersion = "kops-version"

var releaseOfKops = regexp.MustCompile(`^1\.\d+\.\d+$`)

func isKopsVersion(_ manifest, value string) string {
	if releaseOfKops.MatchString(value) {
		return ""
	}
	return strconv.Quote(value) + " is no version of kops; write one such as 1.36.2"
}

func isBool(_ manifest, value string) string {
	if value == "true" || value == "false" {
		return ""
	}
	return strconv.Quote(value) + ` is neither "true" nor "false"`
}

// isSentence asks for words: who finds the annotation a week later wants to know why.
func isSentence(_ manifest, value string) string {
	if strings.TrimSpace(value) == "" {
		return "it says nothing; write why, or remove the annotation"
	}
	return ""
}

var annotationRules = []rule{
	{"annotations for Quorate are known and well-formed", annotationRule},
}

func annotationRule(m manifest, r *report) {
	checkAnnotations(m, m.Source, m.Metadata.Annotations, clusterAnnotations, r)
	for _, g := range m.groups {
		checkAnnotations(m, g.Source, g.Metadata.Annotations, groupAnnotations, r)
	}
}

func checkAnnotations(m manifest, s kopsspec.Source, written map[string]string, known map[string]annotation, r *report) {
	for _, name := range slices.Sorted(maps.Keys(written)) {
		ours, isOurs := strings.CutPrefix(name, annotationPrefix)
		if !isOurs {
			continue
		}
		path := annotationPath(ours)
		check, found := known[cmp.Or(renamed[ours], ours)]
		if !found {
			r.errorf(s, path, "%s", unknownAnnotation(ours, known))
		} else if complaint := check(m, written[name]); complaint != "" {
			r.errorf(s, path, "%s", complaint)
		}
	}
}

func annotationPath(name string) string {
	return `metadata.annotations["` + annotationPrefix + name + `"]`
}

// unknownAnnotation refuses rather than ignores: a policy that was misspelt is a policy that is missing.
func unknownAnnotation(name string, known map[string]annotation) string {
	if meant, ok := kopsspec.Nearest(name, maps.Keys(known)); ok {
		return "there is no such annotation; did you mean " + annotationPrefix + meant + "?"
	}
	if len(known) == 0 {
		return "there is no such annotation on this kind of document; remove it"
	}
	names := slices.Sorted(maps.Keys(known))
	return "there is no such annotation; write one of " + annotationPrefix + strings.Join(names, ", "+annotationPrefix)
}

// isKops takes an annotation that manifests have from a time when there was something to choose.
func isKops(_ manifest, value string) string {
	if value == "kops" {
		return ""
	}
	return "instances boot as kops has them boot, and there is nothing else to choose; remove the annotation"
}
