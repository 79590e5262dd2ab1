package kopsspec

import (
	"maps"
	"slices"
	"strings"
)

// kopsNames has the v1alpha2 name of each setting that is better known by another: that of AWS's API, of eksctl, or of kops's own
// messages and internal API. They are too far apart for [SuggestName]. The keys are in lower case.
var kopsNames = map[string]string{
	"ami":                                 "image",
	"associatepublicipaddress":            "associatePublicIp",
	"controlplanekubelet":                 "masterKubelet",
	"imageid":                             "image",
	"instancetype":                        "machineType",
	"instancetypes":                       "instances",
	"isolatecontrolplane":                 "isolateMasters",
	"newinstancesprotectedfromscalein":    "instanceProtection",
	"ondemandbasecapacity":                "onDemandBase",
	"ondemandpercentageabovebasecapacity": "onDemandAboveBase",
	"securitygroupids":                    "additionalSecurityGroups",
	"spotmaxprice":                        "maxPrice",
	"spotprice":                           "maxPrice",
	"vpcid":                               "networkID",
}

var wordSeparators = strings.NewReplacer("_", "", "-", "")

// kopsNameOf returns the entry of [kopsNames] for a key in any case, also in Terraform's snake case.
func kopsNameOf(key string) (string, bool) {
	name, found := kopsNames[wordSeparators.Replace(strings.ToLower(key))]
	return name, found
}

// listSynonyms returns the field beside f that has kops's name for its key, if there is such a name.
func (f Field) listSynonyms() []Field {
	if name, found := kopsNameOf(f.Key()); found {
		return []Field{f.parent().Child(name)}
	}
	return nil
}

// suggestField returns the field of an object that an unknown key was probably meant to be. isSynonym is true if that is certain.
func (s *schema) suggestField(key string) (name string, isSynonym bool) {
	if name, found := kopsNameOf(key); found && s.fields[name] != nil {
		return name, true
	}
	name, _ = SuggestName(key, maps.Keys(s.fields))
	return name, false
}

// findFlattened returns the field that joins the key of an unknown section with one of its own, as rootVolumeSize does for
// rootVolume.size, or "". kops's messages and its internal API have such sections.
func (s *schema) findFlattened(section field) string {
	for _, name := range slices.Sorted(maps.Keys(s.fields)) {
		rest, hasPrefix := strings.CutPrefix(name, section.key)
		if hasPrefix && slices.ContainsFunc(section.value.fields, func(inner field) bool { return strings.EqualFold(inner.key, rest) }) {
			return name
		}
	}
	return ""
}
