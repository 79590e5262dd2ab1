package rendering

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/quorate/quorate/desired/kopsbin"
	"github.com/quorate/quorate/topology"
)

// Paths below a cluster's folder.
const (
	clusterFile  = "config"
	groupsFolder = "instancegroup/"
	addonsFile   = "clusteraddons/default"
	sshFolder    = "pki/ssh/public/"
	specFile     = "cluster-completed.spec"
)

// placeholderStateStore is KOPS_STATE_STORE for kops. kops reads the manifests from there, and everything else from the
// configBase.
const placeholderStateStore = "s3://" + placeholder

const clusterLabel = "kops.k8s.io/cluster"

// An object is a YAML document.
type object map[string]any

// parseObject parses YAML, and returns nil if the text is not a mapping. Numbers stay json.Number, so that their digits are
// kept.
func parseObject(text string) (o object) {
	_ = yaml.Unmarshal([]byte(text), &o, func(d *json.Decoder) *json.Decoder { d.UseNumber(); return d })
	return o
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

// String formats the document as kops does.
func (o object) String() string {
	text, _ := yaml.Marshal(o) // it was parsed from YAML
	return string(text)
}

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
func parseDocuments(request Request) (docs documents, err error) {
	for i, text := range request.Manifests {
		if request.Sketch {
			text = strings.ReplaceAll(text, "memfs://", "s3://")
		}
		switch doc := parseObject(text); {
		case doc == nil: // skipping it could delete an instance group
			return docs, fmt.Errorf("kops cannot read document %d of the manifests; look for a key of over 1,000 characters", i+1)
		case !strings.HasPrefix(doc.stringField("apiVersion"), "kops") || (doc["kind"] != "Cluster" && doc["kind"] != "InstanceGroup"):
			docs.others = append(docs.others, doc)
		case doc["kind"] == "Cluster":
			docs.cluster = doc
		default:
			docs.groups = append(docs.groups, doc)
		}
	}

	if docs.cluster == nil {
		return docs, errors.New("no manifest is of a Cluster")
	}

	spec := docs.cluster.mapField("spec")
	spec["configBase"] = cmp.Or(
		spec.stringField("configBase"),
		cmp.Or(normalizeURL(request.StateStore), placeholderStateStore)+"/"+docs.cluster.name(),
	)
	if !strings.HasPrefix(spec.stringField("configBase"), "s3://") {
		return docs, fmt.Errorf("the state store is %s, and only s3:// can be read by the instances of a cluster on AWS",
			spec["configBase"])
	}
	docs.configBase = normalizeURL(spec.stringField("configBase"))
	docs.externalStores = map[string]string{
		"pki":     normalizeURL(spec.stringField("keyStore")),
		"secrets": normalizeURL(spec.stringField("secretStore")),
	}

	for _, doc := range slices.Concat(docs.groups, docs.others) {
		if strings.HasPrefix(doc.stringField("apiVersion"), "kops") {
			doc.mapField("metadata").mapField("labels")[clusterLabel] = docs.cluster.name()
		}
	}
	return docs, nil
}

func (d documents) hasRole(role string) bool {
	return slices.ContainsFunc(d.groups, func(g object) bool { return g.mapField("spec").stringField("role") == role })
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
		if rest, hasPrefix := strings.CutPrefix(url, d.externalStores[folder]+"/"); hasPrefix && d.externalStores[folder] != "" {
			return folder + "/" + rest
		}
	}
	return strings.TrimPrefix(strings.TrimPrefix(url, d.configBase+"/"), placeholderStateStore+"/"+d.cluster.name()+"/")
}

// createOutput is what `kops create -f` writes to an empty state store: the manifests with the values that kops assigns once,
// such as subnet CIDRs. Creation times are removed.
type createOutput struct {
	// Files are by their path below the cluster's folder.
	Files    map[string]string `json:"files,omitempty"`
	Problems []Problem         `json:"problems,omitempty"`
}

func (c createOutput) problems() []Problem { return c.Problems }

// createManifests returns the output of `kops create -f` for the documents, from the cache if possible.
func (j *job) createManifests(ctx context.Context, docs documents) (createOutput, error) {
	account := j.request.Account
	facts := facts{
		Account:     Account{Region: account.Region, Zones: account.Zones},
		Network:     j.request.Network,
		Environment: j.kopsEnvironment(),
	}

	return loadOrRun(j, "create", []any{docs.cluster, docs.groups, docs.others, facts}, nil, func() (createOutput, error) {
		var output createOutput
		// kops stops at the first invalid group. Run it again with the groups after that one, so that all problems are reported.
		for groups := docs.groups; len(output.Problems) < maxProblems; {
			files, message, err := j.runCreate(ctx, facts, slices.Concat([]object{docs.cluster}, groups, docs.others))
			if err != nil || (message == "" && len(output.Problems) == 0) {
				return createOutput{Files: files}, err
			}

			failed := slices.IndexFunc(groups, func(g object) bool { return files[groupsFolder+g.name()] == "" })
			if files[clusterFile] == "" || failed < 0 {
				return createOutput{Problems: append(output.Problems, j.parseProblems("", message)...)}, nil
			}
			output.Problems = append(output.Problems, j.parseProblems(groups[failed].name(), message)...)
			groups = groups[failed+1:]
		}
		return output, nil
	})
}

// runCreate returns what kops wrote, and its error message if it failed.
func (j *job) runCreate(ctx context.Context, facts facts, objects []object) (files map[string]string, message string, err error) {
	var texts []string
	for _, doc := range objects {
		text, err := json.Marshal(doc)
		if err != nil {
			return nil, "", err
		}
		texts = append(texts, string(text))
	}

	p := j.newProxy(facts, nil)
	workspace, err := j.newWorkspace(p)
	if err != nil {
		return nil, "", err
	}
	defer workspace.Close()

	if err := workspace.Write("manifests.yaml", []byte(strings.Join(texts, "\n---\n"))); err != nil {
		return nil, "", err
	}
	err = p.runKops(ctx, workspace, "create", "-f", "manifests.yaml")
	if exit, exited := errors.AsType[kopsbin.ExitError](err); exited {
		message = cmp.Or(exit.Message, "kops failed without a message")
		err = nil
	}

	files = p.writtenFiles()
	for path, text := range files {
		if path == clusterFile || strings.HasPrefix(path, groupsFolder) {
			doc := parseObject(text)
			delete(doc.mapField("metadata"), "creationTimestamp")
			delete(doc.mapField("metadata"), "generation")
			files[path] = doc.String()
		}
	}
	return files, message, err
}

// manifestFiles returns the manifests to write to the state store, by path. A manifest keeps the metadata of its stored version,
// and an unchanged one keeps its exact stored text.
func (j *job) manifestFiles(ctx context.Context, created createOutput) (map[string]string, error) {
	files := maps.Clone(created.Files)
	for path, text := range created.Files {
		stored, exists := j.request.Store[path]
		switch {
		case !exists:
		case strings.HasPrefix(path, sshFolder) && strings.TrimSpace(stored) == strings.TrimSpace(text):
			files[path] = stored
		case path == clusterFile || strings.HasPrefix(path, groupsFolder):
			wanted := parseObject(text)
			old := parseObject(stored)
			unchanged, err := j.isSameSpec(ctx, wanted, old)
			if err != nil {
				return nil, err
			}

			files[path] = mergeStoredMetadata(wanted, old, unchanged).String()
			if files[path] == old.String() {
				files[path] = stored
			}
		}
	}
	return files, nil
}

// isSameSpec reports whether two manifests have the same spec, ignoring the values that kops assigns to a Cluster. After a `kops
// replace` the stored Cluster lacks those values, and Quorate does not add them.
func (j *job) isSameSpec(ctx context.Context, wanted, stored object) (bool, error) {
	if reflect.DeepEqual(wanted["spec"], stored["spec"]) {
		return true, nil
	}
	if wanted["kind"] != "Cluster" || !isSubset(stored["spec"], wanted["spec"]) {
		return false, nil
	}

	// Let kops assign its values to the stored spec, and compare again.
	d := j.documents
	d.cluster = maps.Clone(wanted)
	d.groups = nil
	d.others = nil
	d.cluster["spec"] = stored["spec"]
	assigned, err := j.createManifests(ctx, d)
	return reflect.DeepEqual(parseObject(assigned.Files[clusterFile])["spec"], wanted["spec"]), err
}

// isSubset reports whether whole can be derived from part by adding fields and extending strings. kops's assignments do nothing
// else, so this check saves a run of kops for most changes.
func isSubset(part, whole any) bool {
	switch part := part.(type) {
	case map[string]any:
		fields, _ := whole.(map[string]any)
		for name, value := range part {
			if !isSubset(value, fields[name]) {
				return false
			}
		}
		return true
	case []any:
		items, _ := whole.([]any)
		return slices.EqualFunc(part, items, isSubset)
	case string:
		text, _ := whole.(string)
		return strings.HasPrefix(text, part)
	}
	return part == whole
}

// annotationPrefix is the prefix of Quorate's annotations. The state store has them if a user gave the whole manifest to kops.
// They do not count as a difference.
const annotationPrefix = "quorate.dev/"

// mergeStoredMetadata updates wanted with what only the stored version knows, and returns it: the creation time, the generation,
// and whether it has the cluster label, which depends on the kops command that created it. The generation is incremented unless
// sameSpec is set.
func mergeStoredMetadata(wanted, stored object, sameSpec bool) object {
	metadata := wanted.mapField("metadata")
	old := stored.mapField("metadata")
	copyStoreMetadata(metadata, old)
	if created, has := old["creationTimestamp"]; has { // it may be null
		metadata["creationTimestamp"] = created
	}

	if sameSpec {
		wanted["spec"] = stored["spec"]
	} else {
		number, _ := old["generation"].(json.Number)
		generation, _ := number.Int64()
		metadata["generation"] = generation + 1
	}

	oldLabels, _ := old["labels"].(map[string]any)
	if labels, has := metadata["labels"].(map[string]any); has && oldLabels[clusterLabel] == nil && wanted["kind"] != "Cluster" {
		delete(labels, clusterLabel)
		if len(labels) == 0 {
			delete(metadata, "labels")
		}
	}
	return wanted
}

// copyStoreMetadata copies the creation time, the generation and Quorate's annotations. They are hidden from kops, so that its
// output does not depend on them.
func copyStoreMetadata(to, from object) {
	for _, name := range []string{"creationTimestamp", "generation"} {
		if from[name] != nil {
			to[name] = from[name]
		}
	}

	annotations, _ := from["annotations"].(map[string]any)
	for name, value := range annotations {
		if strings.HasPrefix(name, annotationPrefix) {
			to.mapField("annotations")[name] = value
		}
	}
}

// natInstance matches a route to a NAT instance, in a manifest that kops has formatted.
var natInstance = regexp.MustCompile(`(?m)^([ -]+(?:egress|target): )(i-[0-9a-z]+)$`)

// natInstanceAlias is a prefix that disguises a NAT instance as a transit gateway, because kops's Terraform target fails on a
// route to an instance. The two routes differ only in the ID.
const natInstanceAlias = "tgw-" + placeholder + "-"
