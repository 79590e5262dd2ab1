package drift

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// groupSettings has the InstanceGroup field for each field in AWS that takes its value unchanged.
var groupSettings = map[topology.Kind]map[string]string{
	topology.KindAutoScalingGroup: {
		"min":                "spec.minSize",
		"max":                "spec.maxSize",
		"capacityRebalance":  "spec.capacityRebalance",
		"protectFromScaleIn": "spec.instanceProtection",
		"suspendedProcesses": "spec.suspendProcesses",
	},
	topology.KindLaunchTemplate: {
		"image":        "spec.image",
		"instanceType": "spec.machineType",
		"httpTokens":   "spec.instanceMetadata.httpTokens",
		"httpHopLimit": "spec.instanceMetadata.httpPutResponseHopLimit",
		"monitoring":   "spec.detailedInstanceMonitoring",
		"cpuCredits":   "spec.cpuCredits",
		"tenancy":      "spec.tenancy",
	},
}

// findKeepingEdit returns the edit of the manifests after which a finding of the change is no drift, as in "set spec.maxSize: 9 in
// InstanceGroup nodes". It returns "" if none is known, or if that would show a secret.
func findKeepingEdit(change diff.Change, finding Finding) string {
	object, setting := findSetting(change, finding)
	switch {
	case setting == "" || !finding.showsValues():
		return ""
	case finding.Have == "" || finding.Have == "null":
		return fmt.Sprintf("remove %s from %s", setting, object)
	}
	return fmt.Sprintf("set %s: %s in %s", setting, finding.Have, object)
}

// findSetting returns the object and the field of the manifests that decide a drifted field. setting is empty if they are unknown.
func findSetting(change diff.Change, finding Finding) (object, setting string) {
	if change.Want == nil {
		return "", ""
	}

	if settings := change.Settings(); len(settings) > 0 { // someone has edited the manifest's copy in the state store
		if !strings.HasPrefix(finding.setting, "spec.") {
			return "", ""
		}
		return nameObject(settings[0].Group), finding.setting
	}

	group := topology.TagsOf(change.Want)[topology.TagGroup]
	if key, isTag := strings.CutPrefix(finding.Path, "tags["); isTag {
		key = strings.TrimSuffix(key, "]")
		if isTagOfKops(key) {
			return "", ""
		}
		if finding.Have == "" {
			return "the manifest that has it", "spec.cloudLabels." + key
		}
		return nameObject(group), "spec.cloudLabels." + key
	}

	resizesControlPlane := diff.HostsEtcdMember(change.Want) && (finding.Path == "min" || finding.Path == "max")
	if group == "" || resizesControlPlane { // such a group must have one instance
		return "", ""
	}
	return nameObject(group), groupSettings[change.Ref.Kind][finding.Path]
}

func nameObject(group string) string {
	if group == "" {
		return "the Cluster"
	}
	return "InstanceGroup " + group
}

// isTagOfKops reports whether kops derives a tag from something other than cloudLabels.
func isTagOfKops(key string) bool {
	prefixes := []string{"k8s.io/", "kops.k8s.io/", "kubernetes.io/", "aws-node-termination-handler/", "quorate.dev/"}
	hasPrefix := func(prefix string) bool { return strings.HasPrefix(key, prefix) }
	return key == "Name" || key == "KubernetesCluster" || slices.ContainsFunc(prefixes, hasPrefix)
}

// adviseKeeping says how the manifests can keep the findings, and for which of them that is not known.
func adviseKeeping(findings []Finding, cluster string) string {
	var edits, unknown []string
	for _, finding := range findings {
		if finding.keepingEdit == "" {
			unknown = append(unknown, finding.shortName(cluster))
		} else if !slices.Contains(edits, finding.keepingEdit) {
			edits = append(edits, finding.keepingEdit)
		}
	}

	advice := "to keep it, "
	if len(findings) > 1 {
		advice = "to keep them, "
	}
	if len(edits) == 0 {
		return advice + "make the same change in the manifests, if kops has a setting for that"
	}

	advice += printable.JoinFirst(edits, maxListed, ", ")
	if len(unknown) > 0 {
		advice += " (Quorate knows no such line for " + printable.JoinFirst(unknown, maxListed, ", ") + ")"
	}
	return advice
}
