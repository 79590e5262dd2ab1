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

// registry is the state store that kops is given. It reads manifests from there, and everything else from the configBase.
const registry = "s3://" + placeholder

const clusterLabel = "kops.k8s.io/cluster"

// An object is a YAML document.
type object map[string]any

// parseObject returns nil for a text that is no mapping. Numbers keep their digits.
func parseObject(text string) (o object) {
	_ = yaml.Unmarshal([]byte(text), &o, func(d *json.Decoder) *json.Decoder { d.UseNumber(); return d })
	return o
}

// field returns a nested mapping, which it creates if it is missing.
func (o object) field(name string) object {
	child, exists := o[name].(map[string]any)
	if !exists {
		child = map[string]any{}
		if o != nil {
			o[name] = child
		}
	}
	return child
}

func (o object) text(name string) string {
	text, _ := o[name].(string)
	return text
}

func (o object) name() string { return o.field("metadata").text("name") }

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

	configBase string
	elsewhere  map[string]string // see [topology.StoreURL]
}

// normalizeURL puts a store in memory, which kops's own examples have and its binary cannot use, into S3.
func normalizeURL(url string) string {
	return strings.TrimRight(strings.Replace(url, "memfs://", "s3://", 1), "/")
}

func parseDocuments(r Request) (d documents, err error) {
	for _, text := range r.Manifests {
		if r.Sketch {
			text = strings.ReplaceAll(text, "memfs://", "s3://")
		}
		switch o := parseObject(text); {
		case o == nil:
		case !strings.HasPrefix(o.text("apiVersion"), "kops") || o["kind"] != "Cluster" && o["kind"] != "InstanceGroup":
			d.others = append(d.others, o)
		case o["kind"] == "Cluster":
			d.cluster = o
		default:
			d.groups = append(d.groups, o)
		}
	}
	if d.cluster == nil {
		return d, errors.New("no manifest is of a Cluster")
	}
	spec := d.cluster.field("spec")
	spec["configBase"] = cmp.Or(spec.text("configBase"), cmp.Or(normalizeURL(r.StateStore), registry)+"/"+d.cluster.name())
	if !strings.HasPrefix(spec.text("configBase"), "s3://") {
		return d, fmt.Errorf("the state store is %s, and only s3:// can be read by the instances of a cluster on AWS", spec["configBase"])
	}
	d.configBase = normalizeURL(spec.text("configBase"))
	d.elsewhere = map[string]string{"pki": normalizeURL(spec.text("keyStore")), "secrets": normalizeURL(spec.text("secretStore"))}
	for _, o := range slices.Concat(d.groups, d.others) {
		if strings.HasPrefix(o.text("apiVersion"), "kops") {
			o.field("metadata").field("labels")[clusterLabel] = d.cluster.name()
		}
	}
	return d, nil
}

func (d documents) hasRole(role string) bool {
	return slices.ContainsFunc(d.groups, func(g object) bool { return g.field("spec").text("role") == role })
}

// urlOf is where kops reads a path below the cluster's folder.
func (d documents) urlOf(path string) string {
	if path == clusterFile || path == addonsFile || strings.HasPrefix(path, groupsFolder) {
		return registry + "/" + d.cluster.name() + "/" + path
	}
	return topology.StoreURL(d.configBase, d.elsewhere, path)
}

// pathOf reverses urlOf. A URL that is somewhere else stays as it is.
func (d documents) pathOf(url string) string {
	for _, folder := range []string{"pki", "secrets"} {
		if rest, is := strings.CutPrefix(url, d.elsewhere[folder]+"/"); is && d.elsewhere[folder] != "" {
			return folder + "/" + rest
		}
	}
	return strings.TrimPrefix(strings.TrimPrefix(url, d.configBase+"/"), registry+"/"+d.cluster.name()+"/")
}

// created is what `kops create -f` writes to an empty state store: the manifests with the values that kops assigns once, such as
// the ranges of subnets. They have no creation time.
type created struct {
	// Files are by their path below the cluster's folder.
	Files    map[string]string `json:"files,omitempty"`
	Problems []Problem         `json:"problems,omitempty"`
}

func (c created) problems() []Problem { return c.Problems }

func (j *job) createManifests(ctx context.Context, d documents) (created, error) {
	account := j.request.Account
	facts := facts{Account: Account{Region: account.Region, Zones: account.Zones}, Network: j.request.Network, Environment: j.environment()}
	return loadOrRun(j, "create", []any{d.cluster, d.groups, d.others, facts}, nil, func() (created, error) {
		var c created
		// kops stops at the first document that is wrong. It is run again without that one, so that all are reported.
		for groups := d.groups; len(c.Problems) < maxProblems; {
			files, message, err := j.runCreate(ctx, facts, slices.Concat([]object{d.cluster}, groups, d.others))
			if err != nil || message == "" && len(c.Problems) == 0 {
				return created{Files: files}, err
			}
			failed := slices.IndexFunc(groups, func(g object) bool { return files[groupsFolder+g.name()] == "" })
			if files[clusterFile] == "" || failed < 0 {
				return created{Problems: append(c.Problems, j.parseProblems("", message)...)}, nil
			}
			c.Problems = append(c.Problems, j.parseProblems(groups[failed].name(), message)...)
			groups = groups[failed+1:]
		}
		return c, nil
	})
}

// runCreate returns what kops wrote, and its error message if it failed.
func (j *job) runCreate(ctx context.Context, facts facts, objects []object) (files map[string]string, message string, err error) {
	var texts []string
	for _, o := range objects {
		text, err := json.Marshal(o)
		if err != nil {
			return nil, "", err
		}
		texts = append(texts, string(text))
	}
	p := j.newProxy(facts, nil)
	w, err := j.newWorkspace(p)
	if err != nil {
		return nil, "", err
	}
	defer w.Close()
	if err := w.Write("manifests.yaml", []byte(strings.Join(texts, "\n---\n"))); err != nil {
		return nil, "", err
	}
	err = p.run(ctx, w, "create", "-f", "manifests.yaml")
	if exit, is := errors.AsType[kopsbin.ExitError](err); is {
		message = cmp.Or(exit.Message, "kops failed without a message")
		err = nil
	}
	files = p.writtenFiles()
	for path, text := range files {
		if path == clusterFile || strings.HasPrefix(path, groupsFolder) {
			o := parseObject(text)
			delete(o.field("metadata"), "creationTimestamp")
			delete(o.field("metadata"), "generation")
			files[path] = o.String()
		}
	}
	return files, message, err
}

// manifestFiles are the manifests as the state store is to have them.
func (j *job) manifestFiles(ctx context.Context, c created) (map[string]string, error) {
	files := maps.Clone(c.Files)
	for path, text := range c.Files {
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
			if files[path] = nextRevision(wanted, old, unchanged).String(); files[path] == old.String() {
				files[path] = stored
			}
		}
	}
	return files, nil
}

// isSameSpec ignores the values that kops assigns to a Cluster. The store lacks them after a `kops replace`, and stays so.
func (j *job) isSameSpec(ctx context.Context, wanted, stored object) (bool, error) {
	if same := reflect.DeepEqual(wanted["spec"], stored["spec"]); same || wanted["kind"] != "Cluster" || !isSubset(stored["spec"], wanted["spec"]) {
		return same, nil
	}
	d := j.documents
	d.cluster = maps.Clone(wanted)
	d.groups = nil
	d.others = nil
	d.cluster["spec"] = stored["spec"]
	assigned, err := j.createManifests(ctx, d)
	return reflect.DeepEqual(parseObject(assigned.Files[clusterFile])["spec"], wanted["spec"]), err
}

// isSubset reports whether whole can be made of part by adding fields and extending strings, which is all that kops's
// assignments do. It saves a run of kops for most changes.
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

// annotationPrefix begins Quorate's annotations. A store has them if a user gave kops the whole manifest; that is no difference.
const annotationPrefix = "quorate.dev/"

// nextRevision gives a document what only the store knows: its creation time and generation, and whether it names its cluster,
// which depends on the command that created it.
func nextRevision(wanted, stored object, sameSpec bool) object {
	metadata := wanted.field("metadata")
	old := stored.field("metadata")
	copyHistory(metadata, old)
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
		if delete(labels, clusterLabel); len(labels) == 0 {
			delete(metadata, "labels")
		}
	}
	return wanted
}

// copyHistory copies the metadata that kops was not shown, so that its output does not depend on them.
func copyHistory(to, from object) {
	for _, name := range []string{"creationTimestamp", "generation"} {
		if from[name] != nil {
			to[name] = from[name]
		}
	}
	annotations, _ := from["annotations"].(map[string]any)
	for name, value := range annotations {
		if strings.HasPrefix(name, annotationPrefix) {
			to.field("annotations")[name] = value
		}
	}
}

// natInstance matches a route to a NAT instance, in a manifest that kops has formatted.
var natInstance = regexp.MustCompile(`(?m)^([ -]+(?:egress|target): )(i-[0-9a-z]+)$`)

// natInstanceAlias turns a NAT instance into a transit gateway for kops, whose Terraform target fails on a route to an instance.
// Routes to both are the same but for the id.
const natInstanceAlias = "tgw-" + placeholder + "-"
