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
	if setting == "" || !finding.showsValues() {
		return ""
	}
	return describeEdit(object, setting, finding.Have)
}

func describeEdit(object, setting, value string) string {
	if value == "" || value == "null" {
		return fmt.Sprintf("remove %s from %s", setting, object)
	}
	return fmt.Sprintf("set %s: %s in %s", setting, value, object)
}

// findSetting returns the object and the field of the manifests that decide a drifted field. setting is empty if they are unknown.
func findSetting(change diff.Change, finding Finding) (object, setting string) {
	if change.Want == nil || change.Ref.Kind == topology.KindStoreFile { // [KopsEdits] has those of the state store
		return "", ""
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

// adviseKeeping says how the manifests can keep the findings and the edits that were made with kops, and for which findings that is
// not known. It leaves out none of those edits: whoever follows the advice would lose the rest.
func adviseKeeping(findings []Finding, kops KopsEdits, cluster string) string {
	var ofKops, others, unknown []string
	for _, edit := range kops.edits {
		ofKops = append(ofKops, edit.keepingEdit)
	}
	for _, finding := range findings {
		switch {
		case finding.keepingEdit == "" && len(ofKops) > 0 && finding.isGenerated():
			continue
		case finding.keepingEdit == "":
			unknown = append(unknown, finding.shortName(cluster))
		case !slices.Contains(ofKops, finding.keepingEdit) && !slices.Contains(others, finding.keepingEdit):
			others = append(others, finding.keepingEdit)
		}
	}

	advice := "to keep it, "
	if len(findings) > 1 || len(ofKops)+len(others) > 1 {
		advice = "to keep them, "
	}
	if len(ofKops)+len(others) == 0 {
		return advice + "make the same change in the manifests, if kops has a setting for that"
	}

	edits := ofKops
	if len(others) > 0 {
		edits = append(edits, printable.JoinFirst(others, maxListed, ", "))
	}
	advice += strings.Join(edits, ", ")
	if len(unknown) > 0 {
		advice += " (Quorate knows no such line for " + printable.JoinFirst(unknown, maxListed, ", ") + ")"
	}
	if len(ofKops) > 0 && kops.command != "" {
		advice += "; to copy what was edited with kops into your clone, run " + kops.command
	}
	return advice
}

// isGenerated reports whether the finding is in a file that kops writes from the manifests in the state store.
func (f Finding) isGenerated() bool {
	return f.Ref.Kind == topology.KindStoreFile || f.part == diff.TemplatePart || f.Path == "userData"
}
