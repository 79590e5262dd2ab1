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

// These messages never quote the document, because it may contain secrets.
const (
	encryptedMessage     = "the document is encrypted with SOPS, which Quorate does not decrypt; to exclude it, " + IgnoreRemedy
	configurationMessage = "the document is a configuration file, not an API object, so it cannot be installed as an addon; " +
		"to exclude it, " + IgnoreRemedy
	encryptionMessage = "the document is a configuration file with encryption keys; remove it from Git, " +
		"and store it with quorate secret encryptionconfig --from FILE; if its keys are not secret, " + IgnoreRemedy
	unnamedMessage = "the document has no metadata.name, so it cannot be installed as an addon; name it, or " + IgnoreRemedy
)

// sopsValue matches what SOPS writes in place of a value. Every document that it has encrypted has at least one: the MAC.
var sopsValue = regexp.MustCompile(`ENC\[AES256_GCM,data:[^,\s]*,iv:`)

// FindEncryptedLine returns the number, counted from 1, of the first line that has a value encrypted by SOPS.
func FindEncryptedLine(data []byte) (line int, found bool) {
	match := sopsValue.FindIndex(data)
	if match == nil {
		return 0, false
	}
	return bytes.Count(data[:match[0]], []byte("\n")) + 1, true
}

// reportEncryptedValue adds an error for the first SOPS-encrypted value in v, and reports whether it found one. It checks the
// values, because a template may have copied one without the top-level key "sops".
func (d *decoder) reportEncryptedValue(v *value) bool {
	if sopsValue.MatchString(v.text) {
		d.errorf(v, "", encryptedMessage)
		return true
	}
	return slices.ContainsFunc(v.items, d.reportEncryptedValue) ||
		slices.ContainsFunc(v.fields, func(f field) bool { return d.reportEncryptedValue(f.value) })
}

// checkAddon reports whether a document can be installed as an addon, and adds errors if not. kops would copy any document to
// the state store, and then fail to apply one that is not an API object.
func (d *decoder) checkAddon(v *value) bool {
	if isSchedulerConfiguration(v) {
		return true
	}

	before := len(d.problems)
	d.checkAPIObject(v)
	return len(d.problems) == before
}

// checkAPIObject adds an error if v is a configuration file or has no name. For a List, it checks each item.
func (d *decoder) checkAPIObject(v *value) {
	kind := v.lookup("kind").text
	if isConfigurationFile(v) {
		if kind == "EncryptionConfiguration" {
			d.errorf(v, "", encryptionMessage)
		} else {
			d.errorf(v, "", configurationMessage)
		}
		return
	}
	if v.lookup("metadata", "name").text != "" {
		return
	}

	// Only a List may have no name.
	list := v.get("items")
	if !strings.HasSuffix(kind, "List") || list == nil {
		d.errorf(v, "", unnamedMessage)
		return
	}
	for _, item := range list.items {
		d.checkAPIObject(item)
	}
}

// isSchedulerConfiguration reports whether v is a KubeSchedulerConfiguration. That is the only configuration file that kops
// accepts: it writes the file to the nodes instead of applying it.
func isSchedulerConfiguration(v *value) bool {
	return readAPIGroup(v) == "kubescheduler.config.k8s.io" && v.lookup("kind").text == "KubeSchedulerConfiguration"
}

// configurationGroups are the API groups that, like their subdomains, only define file formats. Configuration files of other
// tools are detected by their missing metadata.name.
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
	group := readAPIGroup(v)
	return slices.ContainsFunc(configurationGroups, func(known string) bool {
		return group == known || strings.HasSuffix(group, "."+known)
	})
}

func readAPIGroup(v *value) string {
	group, _, _ := strings.Cut(v.lookup("apiVersion").text, "/")
	return group
}
