package desired

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"strings"

	"github.com/quorate/quorate/desired/kopsspec"
)

// Documents are the manifests as kops reads them, one text for each document: what was written, at the
// Kubernetes version of the cluster ([Cluster.At]).
func (c Cluster) Documents() []string {
	spec := maps.Clone(c.manifest.Raw)
	if spec == nil {
		spec = map[string]any{}
	}
	spec["kubernetesVersion"] = c.KubernetesVersion
	texts := []string{manifestDocument("Cluster", c.manifest.Metadata, spec)}
	for _, g := range c.manifest.groups {
		texts = append(texts, manifestDocument("InstanceGroup", g.Metadata, g.Raw))
	}
	for _, k := range c.manifest.keys {
		texts = append(texts, manifestDocument("SSHCredential", k.Metadata, k.Spec))
	}
	for _, o := range c.manifest.brought {
		texts = append(texts, plainJSON(o.Raw))
	}
	return texts
}

// Addons names the Kubernetes objects among the manifests, which kops installs in the cluster, as in
// "ServiceAccount kube-system/ca (addons.yaml:1)".
func (c Cluster) Addons() (names []string) {
	for _, o := range c.manifest.brought {
		at := o.Source.At("")
		name := strings.TrimPrefix(o.Namespace+"/"+o.Name, "/")
		names = append(names, fmt.Sprintf("%.60s %.320s (%s:%d)", o.Kind, name, at.File, at.Line))
	}
	return names
}

// Problem finds the place in the manifests for what another program, such as kops, has against a field of an instance
// group, or of the Cluster document if group is empty. Without a path, the place is that of the first value that the
// message quotes.
func (c Cluster) Problem(group, path, message string) Problem {
	source := c.manifest.Source
	if group != "" {
		source = c.manifest.group(group).Source
	}
	return source.Problem(Error, source.Find(cmp.Or(path, source.Quoted(message))), message)
}

// manifestDocument is JSON, which every reader of YAML reads. It has none of Quorate's annotations, so that a change of
// these alone does not run kops again.
func manifestDocument(kind string, metadata kopsspec.Metadata, spec any) string {
	metadata.Annotations = maps.Clone(metadata.Annotations)
	if maps.DeleteFunc(metadata.Annotations, func(name, _ string) bool { return strings.HasPrefix(name, annotationPrefix) }); len(metadata.Annotations) == 0 {
		metadata.Annotations = nil
	}
	return plainJSON(map[string]any{"apiVersion": "kops.k8s.io/v1alpha2", "kind": kind, "metadata": metadata, "spec": spec})
}

func plainJSON(document any) string {
	text, err := json.Marshal(document)
	if err != nil {
		panic("a decoded document is plain data: " + err.Error())
	}
	return string(text)
}

// KopsVersionProblem is located at the annotation quorate.dev/kops-version, or at the Cluster document if it has none.
func (c Cluster) KopsVersionProblem(message string) Problem {
	path := ""
	if c.Policy.KopsVersion != "" {
		path = annotationPath(kopsVersion)
	}
	return c.manifest.Source.Problem(Error, path, message)
}

// Annotations are those of quorate.dev, by instance group. The Cluster's are under "".
func (c Cluster) Annotations() map[string]map[string]string {
	all := map[string]map[string]string{}
	add := func(group string, metadata kopsspec.Metadata) {
		own := maps.Clone(metadata.Annotations)
		if maps.DeleteFunc(own, func(name, _ string) bool { return !strings.HasPrefix(name, annotationPrefix) }); len(own) > 0 {
			all[group] = own
		}
	}
	add("", c.manifest.Metadata)
	for _, g := range c.manifest.groups {
		add(g.Name(), g.Metadata)
	}
	return all
}
