package kopsspec

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
)

// IgnoreRemedy ends the message about a document that is not meant for Quorate. It does not offer the comment "quorate: ignore",
// because SOPS encrypts comments too.
const IgnoreRemedy = "list the file in .quorateignore"

// These never quote the document: it may hold keys.
const (
	encryptedMessage     = "the document is encrypted with SOPS, which Quorate does not decrypt; to exclude it, " + IgnoreRemedy
	configurationMessage = "the document is a configuration file, not an API object, so it cannot be installed as an addon; to exclude it, " + IgnoreRemedy
	unnamedMessage       = "the document has no metadata.name, so it cannot be installed as an addon; name it, or " + IgnoreRemedy
)

// sopsValue matches what SOPS writes in place of a value. Every document that it has encrypted has at least one: the MAC.
var sopsValue = regexp.MustCompile(`ENC\[AES256_GCM,data:[^,\s]*,iv:`)

// FindEncryptedLine returns the first line of a text that has a value encrypted by SOPS.
func FindEncryptedLine(data []byte) (line int, found bool) {
	match := sopsValue.FindIndex(data)
	if match == nil {
		return 0, false
	}
	return bytes.Count(data[:match[0]], []byte("\n")) + 1, true
}

// refuseEncrypted reports the first encrypted value of a document. A template may have copied it there without the key "sops".
func (d *decoder) refuseEncrypted(v *value) bool {
	if sopsValue.MatchString(v.text) {
		d.problem(v, "", encryptedMessage)
		return true
	}
	return slices.ContainsFunc(v.items, d.refuseEncrypted) ||
		slices.ContainsFunc(v.fields, func(f field) bool { return d.refuseEncrypted(f.value) })
}

// checkAddon refuses what no API server stores. kops would copy it to the state store, and fail to apply it.
func (d *decoder) checkAddon(v *value) bool {
	if isSchedulerConfiguration(v) {
		return true
	}
	before := len(d.found)
	d.checkAPIObject(v)
	return len(d.found) == before
}

func (d *decoder) checkAPIObject(v *value) {
	hasName := v.lookup("metadata", "name").text != ""
	switch {
	case isConfigurationFile(v):
		d.problem(v, "", configurationMessage)
	case hasName:
	case strings.HasSuffix(v.lookup("kind").text, "List") && v.get("items") != nil:
		for _, item := range v.get("items").items {
			d.checkAPIObject(item)
		}
	default:
		d.problem(v, "", unnamedMessage)
	}
}

// isSchedulerConfiguration finds the one configuration file that kops writes to the nodes instead of applying it.
func isSchedulerConfiguration(v *value) bool {
	return readGroup(v) == "kubescheduler.config.k8s.io" && v.lookup("kind").text == "KubeSchedulerConfiguration"
}

// configurationGroups and their subdomains only have file formats. Those of other tools are found by their missing name.
var configurationGroups = []string{
	"abac.authorization.kubernetes.io",
	"admission.k8s.io",
	"audit.k8s.io",
	"client.authentication.k8s.io",
	"config.k8s.io",
	"config.kubernetes.io",
	"eksctl.io",
	"kubeadm.k8s.io",
}

// coreConfigurationKinds are file formats with apiVersion v1: a kubeconfig, and the old form of an EncryptionConfiguration.
var coreConfigurationKinds = []string{"Config", "EncryptionConfig"}

func isConfigurationFile(v *value) bool {
	if v.lookup("apiVersion").text == "v1" {
		return slices.Contains(coreConfigurationKinds, v.lookup("kind").text)
	}
	group := readGroup(v)
	return slices.ContainsFunc(configurationGroups, func(known string) bool { return group == known || strings.HasSuffix(group, "."+known) })
}

func readGroup(v *value) string {
	group, _, _ := strings.Cut(v.lookup("apiVersion").text, "/")
	return group
}
