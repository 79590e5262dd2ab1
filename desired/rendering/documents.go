package rendering

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/topology"
)

// Paths below a cluster's folder.
const (
	clusterFile  = "config"
	groupsFolder = "instancegroup/"
	addonsFile   = "clusteraddons/default"
	sshFolder    = "pki/ssh/public/"
)

// placeholderStateStore is KOPS_STATE_STORE for kops. kops reads the manifests from there, and everything else from the
// configBase.
const placeholderStateStore = "s3://" + placeholder

// documents are the manifests of one cluster, ready for `kops create -f`.
type documents struct {
	cluster object
	groups  []object
	// others are SSHCredentials, and objects that kops installs as addons.
	others []object

	configBase     string
	externalStores map[string]string // URLs of a separate keyStore and secretStore, under "pki" and "secrets"
}

// normalizeURL removes trailing slashes, and turns memfs:// into s3://. kops's own examples use memfs://, but its binary cannot.
func normalizeURL(url string) string {
	return strings.TrimRight(strings.Replace(url, "memfs://", "s3://", 1), "/")
}

// parseDocuments sorts the request's manifests by kind. It sets the Cluster's configBase, and labels the other kops objects with
// the cluster's name.
func parseDocuments(request Request) (documents, error) {
	var docs documents
	for i, text := range request.Manifests {
		if request.Sketch {
			text = strings.ReplaceAll(text, "memfs://", "s3://")
		}

		doc := parseObject(text)
		switch {
		case doc == nil: // skipping it could delete an instance group
			return documents{}, fmt.Errorf("kops cannot read document %d of the manifests; look for a key of over 1,000 characters", i+1)
		case doc.isKops() && doc["kind"] == "Cluster":
			docs.cluster = doc
		case doc.isKops() && doc["kind"] == "InstanceGroup":
			docs.groups = append(docs.groups, doc)
		default:
			docs.others = append(docs.others, doc)
		}
	}
	if docs.cluster == nil {
		return documents{}, errors.New("the manifests have no Cluster")
	}

	spec := docs.cluster.mapField("spec")
	configBase := spec.stringField("configBase")
	if configBase == "" {
		store := cmp.Or(normalizeURL(request.StateStore), placeholderStateStore)
		configBase = store + "/" + docs.cluster.name()
		spec["configBase"] = configBase
	}
	if !strings.HasPrefix(configBase, "s3://") {
		return documents{}, fmt.Errorf("the state store is %s, and only s3:// can be read by the instances of a cluster on AWS", configBase)
	}

	docs.configBase = normalizeURL(configBase)
	docs.externalStores = map[string]string{
		"pki":     normalizeURL(spec.stringField("keyStore")),
		"secrets": normalizeURL(spec.stringField("secretStore")),
	}

	for _, doc := range slices.Concat(docs.groups, docs.others) {
		if doc.isKops() {
			doc.mapField("metadata").mapField("labels")[kopsspec.ClusterLabel] = docs.cluster.name()
		}
	}
	return docs, nil
}

func (d documents) hasRole(role string) bool {
	return slices.ContainsFunc(d.groups, func(g object) bool { return g.mapField("spec").stringField("role") == role })
}

// firstSubnet returns a list with the name of the cluster's first subnet, for use as a group's spec.subnets.
func (d documents) firstSubnet() []any {
	subnets, _ := d.cluster.mapField("spec")["subnets"].([]any)
	for _, subnet := range subnets {
		if fields, ok := subnet.(map[string]any); ok {
			return []any{fields["name"]}
		}
	}
	return nil
}

// firstControlPlane returns the first control-plane group, or the first group if there is none. d.groups must not be empty.
func (d documents) firstControlPlane() object {
	for _, group := range d.groups {
		if role := group.mapField("spec").stringField("role"); kopsspec.ParseRole(role) == kopsspec.ControlPlane {
			return group
		}
	}
	return d.groups[0]
}

// urlOf returns the S3 URL from which kops reads a path below the cluster's folder.
func (d documents) urlOf(path string) string {
	if path == clusterFile || path == addonsFile || strings.HasPrefix(path, groupsFolder) {
		return placeholderStateStore + "/" + d.cluster.name() + "/" + path
	}
	return topology.StoreURL(d.configBase, d.externalStores, path)
}

// pathOf is the inverse of urlOf. It returns a URL outside the cluster's stores unchanged.
func (d documents) pathOf(url string) string {
	for _, folder := range []string{"pki", "secrets"} {
		store := d.externalStores[folder]
		if store == "" {
			continue
		}
		if rest, isInStore := strings.CutPrefix(url, store+"/"); isInStore {
			return folder + "/" + rest
		}
	}

	path := strings.TrimPrefix(url, d.configBase+"/")
	return strings.TrimPrefix(path, placeholderStateStore+"/"+d.cluster.name()+"/")
}

// An object is a YAML document.
type object map[string]any

// parseObject parses YAML, and returns nil if the text is not a mapping. Numbers stay json.Number, so that their digits are
// kept.
func parseObject(text string) object {
	useNumber := func(decoder *json.Decoder) *json.Decoder {
		decoder.UseNumber()
		return decoder
	}

	var parsed object
	if err := yaml.Unmarshal([]byte(text), &parsed, useNumber); err != nil {
		return nil
	}
	return parsed
}

// mapField returns a nested mapping. If the mapping is missing, it is added to o.
func (o object) mapField(name string) object {
	child, exists := o[name].(map[string]any)
	if !exists {
		child = map[string]any{}
		if o != nil {
			o[name] = child
		}
	}
	return child
}

func (o object) stringField(name string) string {
	text, _ := o[name].(string)
	return text
}

func (o object) name() string { return o.mapField("metadata").stringField("name") }

// isKops reports whether the document is in kops's API group. Any other is an addon.
func (o object) isKops() bool { return strings.HasPrefix(o.stringField("apiVersion"), "kops") }

// String formats the document as kops does.
func (o object) String() string {
	text, _ := yaml.Marshal(o) // it was parsed from YAML
	return string(text)
}
