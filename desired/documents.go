package desired

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/kopsbin"
)

// Documents returns the manifests as input for kops, one JSON text per document, with the values that kops would read from the
// files. docs/adr/manifest-parsing.md lists the edits. One is that spec.kubernetesVersion is replaced by
// c.KubernetesVersion, which may be an intermediate version of an upgrade.
func (c Cluster) Documents() []string {
	spec := maps.Clone(c.manifest.Raw)
	if spec == nil {
		spec = map[string]any{}
	}
	spec["kubernetesVersion"] = c.KubernetesVersion

	texts := []string{marshalDocument("Cluster", c.manifest.Source, c.manifest.Metadata, spec)}
	for _, group := range c.manifest.groups {
		texts = append(texts, marshalDocument("InstanceGroup", group.Source, group.Metadata, group.Raw))
	}
	for _, key := range c.manifest.sshKeys {
		texts = append(texts, marshalDocument("SSHCredential", key.Source, key.Metadata, key.Spec))
	}
	for _, addon := range c.manifest.addons {
		texts = append(texts, mustMarshalJSON(addon.Raw))
	}
	return texts
}

// Addons describes each Kubernetes object among the manifests, which kops installs in the cluster, as in "ServiceAccount
// kube-system/ca (addons.yaml:1)".
func (c Cluster) Addons() (names []string) {
	for _, addon := range c.manifest.addons {
		at := addon.Source.At("")
		name := strings.TrimPrefix(addon.Namespace+"/"+addon.Name, "/")
		names = append(names, fmt.Sprintf("%.60s %.320s (%s:%d)", addon.Kind, name, at.File, at.Line))
	}
	return names
}

// Problem converts an error message of another program, such as kops, to an error with a position in the manifests. path is a
// field of the named instance group, or of the Cluster document if group is empty. If path is empty, the position is that of
// the first value that the message quotes.
func (c Cluster) Problem(group, path, message string) Problem {
	source := c.manifest.Source
	if group != "" {
		source = c.manifest.findGroup(group).Source
	}
	if path == "" {
		path = source.FindQuotedPath(message)
	}
	return source.Problem(Error, source.TranslateKopsPath(path), message)
}

// marshalDocument returns a kops document as JSON, which is also valid YAML. It omits Quorate's annotations, so that changing
// only those does not run kops again.
func marshalDocument(kind string, source kopsspec.Source, metadata kopsspec.Metadata, spec any) string {
	metadata.Annotations = maps.Clone(metadata.Annotations)
	maps.DeleteFunc(metadata.Annotations, func(name, _ string) bool { return strings.HasPrefix(name, annotationPrefix) })
	if len(metadata.Annotations) == 0 {
		metadata.Annotations = nil
	}

	fields := source.OtherMetadata()
	fields["name"] = metadata.Name
	fields["labels"] = metadata.Labels
	fields["annotations"] = metadata.Annotations
	return mustMarshalJSON(map[string]any{
		"apiVersion": "kops.k8s.io/v1alpha2",
		"kind":       kind,
		"metadata":   fields,
		"spec":       spec,
	})
}

func mustMarshalJSON(document any) string {
	text, err := json.Marshal(document)
	if err != nil {
		panic("a decoded document is plain data: " + err.Error())
	}
	return string(text)
}

// ChooseKopsVersion returns the kops version to run, given the one that last wrote the state store. That is the newer of stored
// and quorate.dev/kops-version, because kops cannot downgrade; it is empty if both are. The error is a
// [*kopsbin.UnsupportedError] if the version is untested and the manifest does not name it.
func (c Cluster) ChooseKopsVersion(stored string) (string, error) {
	version := rendering.NewerVersion(strings.TrimSpace(stored), c.Policy.KopsVersion)
	if kopsbin.IsUntested(version) && version != c.Policy.KopsVersion {
		return "", &kopsbin.UnsupportedError{Version: version}
	}
	return version, nil
}

// KopsVersionProblem returns an error at the annotation quorate.dev/kops-version, or at the Cluster document if that annotation
// is not set.
func (c Cluster) KopsVersionProblem(message string) Problem {
	path := ""
	if c.Policy.KopsVersion != "" {
		path = annotationPath(kopsVersion)
	}
	return c.manifest.Source.Problem(Error, path, message)
}

// Annotations returns the quorate.dev annotations by instance group name. Those of the Cluster document have the key "".
func (c Cluster) Annotations() map[string]map[string]string {
	all := map[string]map[string]string{}
	add := func(group string, metadata kopsspec.Metadata) {
		own := maps.Clone(metadata.Annotations)
		maps.DeleteFunc(own, func(name, _ string) bool { return !strings.HasPrefix(name, annotationPrefix) })
		if len(own) > 0 {
			all[group] = own
		}
	}

	add("", c.manifest.Metadata)
	for _, g := range c.manifest.groups {
		add(g.Name(), g.Metadata)
	}
	return all
}
