package rendering

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/mod/semver"

	"github.com/quorate/quorate/desired/kopsbin"
)

// These bound the runs of kops that search for more mistakes after the first.
const (
	maxProblems        = 20
	maxValidatedGroups = 100
)

// explainFailure finds all that kops has against the manifests. kops checks the groups when the cluster is right, stops at the
// first that is wrong, and does not say which one that is. So each is validated on its own, which takes a fifth of a second.
func (j *job) explainFailure(ctx context.Context, in updateInput, message string) ([]Problem, error) {
	if alone, err := j.validateGroups(ctx, in, nil); err != nil || alone == message || len(j.documents.groups) == 0 {
		return j.parseProblems("", message), err
	}
	companions := j.plainGroups()
	in.Facts.Images = merge(in.Facts.Images, map[string]Image{plainImage: placeholderImage(plainImage, "x86_64")})
	baseline, err := j.validateGroups(ctx, in, companions)
	if err != nil {
		return nil, err
	}
	var problems []Problem
	explained := false
	for _, g := range j.documents.groups[:min(len(j.documents.groups), maxValidatedGroups)] {
		path := groupsFolder + g.name()
		own, err := j.validateGroups(ctx, in, merge(companions, map[string]string{path: in.Files[path]}))
		if err != nil {
			return nil, err
		}
		if own != baseline || companions[path] != "" {
			problems = append(problems, j.parseProblems(g.name(), own)...)
			explained = explained || own == message
		}
	}
	if !explained {
		problems = append(j.parseProblems("", message), problems...)
	}
	return problems, nil
}

const plainImage = placeholder

// plainGroups are a control-plane group and a worker group with nothing wrong, by their paths: kops validates no group without
// one of each. The first has the name of a real one, because it must have etcd members.
func (j *job) plainGroups() map[string]string {
	first := j.documents.firstControlPlane()
	groups := map[string]string{}
	for name, role := range map[string]string{first.name(): "Master", placeholder: "Node"} {
		groups[groupsFolder+name] = newPlainGroup(name, role, j.documents.firstSubnet()).String()
	}
	return groups
}

func (d documents) firstSubnet() []any {
	subnets, _ := d.cluster.field("spec")["subnets"].([]any)
	for _, subnet := range subnets {
		if fields, is := subnet.(map[string]any); is {
			return []any{fields["name"]}
		}
	}
	return nil
}

// firstControlPlane is any group if there is no control plane. There must be one.
func (d documents) firstControlPlane() object {
	return d.groups[max(0, slices.IndexFunc(d.groups, func(g object) bool { return g.field("spec").text("role") == "Master" }))]
}

// ownFields are those of an instance group that are wrong whatever else the cluster has.
var ownFields = regexp.MustCompile(`^spec\.(machineType|mixedInstancesPolicy\.instances|(networking\.)?subnets\[)`)

// addGroupProblems finds the common mistakes in groups that kops did not get to, because it stopped at a problem of the cluster or of
// another group. It validates them as workers of a plain cluster.
func (j *job) addGroupProblems(ctx context.Context, problems []Problem, channelImages string) []Problem {
	if len(problems) == 0 || !j.request.Sketch || len(j.request.Account.Zones) == 0 {
		return problems
	}
	plain := *j
	plain.entries, plain.request.Network, plain.documents = nil, Network{}, j.plainDocuments(problems)
	c, err := plain.createManifests(ctx, plain.documents)
	if err != nil || len(c.Problems) > 0 {
		return problems
	}
	in, _, _ := plain.newUpdateInput(c, channelImages) // a sketch has no store that could fail to parse
	message, _ := plain.validateGroups(ctx, in, in.Files)
	if message == "" {
		return problems
	}
	more, _ := plain.explainFailure(ctx, in, message)
	return slices.Concat(problems, slices.DeleteFunc(more, func(p Problem) bool { return p.Group == "" || !ownFields.MatchString(p.Path) }))
}

// plainDocuments are a valid cluster with subnets of the same names, and the ownFields of the groups that have no problem with them yet.
func (j *job) plainDocuments(problems []Problem) documents {
	d := documents{configBase: j.documents.configBase}
	var subnets []any
	listed, _ := j.documents.cluster.field("spec")["subnets"].([]any)
	for i, subnet := range listed {
		fields, _ := subnet.(map[string]any)
		subnets = append(subnets, map[string]any{"name": fields["name"], "zone": j.plainZone(), "type": "Public", "cidr": fmt.Sprintf("10.0.%d.0/24", i)})
	}
	const controlPlane = placeholder + "-control-plane"
	members := []object{{"name": "a", "instanceGroup": controlPlane}}
	d.cluster = newDocument("Cluster", placeholder+".invalid", map[string]any{
		"cloudProvider": "aws", "configBase": d.configBase, "kubernetesVersion": semver.MajorMinor("v"+j.kops.Version) + ".0",
		"networkCIDR": "10.0.0.0/16", "subnets": subnets, "networking": object{"cni": object{}}, "topology": object{"dns": object{"type": "None"}},
		"api":          object{"loadBalancer": object{"class": "Network", "type": "Public"}},
		"etcdClusters": []object{{"name": "main", "etcdMembers": members}, {"name": "events", "etcdMembers": members}},
	})
	d.groups = []object{newPlainGroup(controlPlane, "Master", d.firstSubnet())}
	for _, g := range j.documents.groups {
		if !slices.ContainsFunc(problems, func(p Problem) bool { return p.Group == g.name() && ownFields.MatchString(p.Path) }) {
			spec := g.field("spec")
			d.groups = append(d.groups, newDocument("InstanceGroup", g.name(), map[string]any{
				"role": "Node", "image": spec["image"], "machineType": spec["machineType"], "subnets": spec["subnets"], "mixedInstancesPolicy": spec["mixedInstancesPolicy"],
			}))
		}
	}
	for _, g := range d.groups {
		g.field("metadata").field("labels")[clusterLabel] = d.cluster.name()
	}
	return d
}

// plainZone is one of the cluster's region.
func (j *job) plainZone() string {
	zones := j.request.Account.Zones
	return zones[max(0, slices.IndexFunc(zones, func(zone string) bool { return strings.HasPrefix(zone, j.request.Account.Region) }))]
}

func newDocument(kind, name string, spec map[string]any) object {
	return object{"apiVersion": "kops.k8s.io/v1alpha2", "kind": kind, "metadata": map[string]any{"name": name}, "spec": spec}
}

func newPlainGroup(name, role string, subnets []any) object {
	return newDocument("InstanceGroup", name, map[string]any{
		"role": role, "image": plainImage, "machineType": "t3.medium", "minSize": 1, "maxSize": 1, "subnets": subnets,
	})
}

// errValidated stops kops when it has validated the manifests.
var errValidated = errors.New("kops has validated the manifests")

// validateGroups returns kops's error for the cluster with only these groups, or "" if it is valid.
func (j *job) validateGroups(ctx context.Context, in updateInput, groups map[string]string) (string, error) {
	files := maps.Clone(in.Files)
	maps.DeleteFunc(files, func(path, _ string) bool { return strings.HasPrefix(path, groupsFolder) })
	maps.Copy(files, groups)
	p := j.newProxy(in.Facts, files)
	p.validatesOnly = true
	_, err := j.runUpdate(ctx, p)
	if exit, is := errors.AsType[kopsbin.ExitError](err); is {
		if strings.Contains(exit.Message, "could not find") && strings.HasSuffix(exit.Message, " secret") { // it comes after the validation
			return "", nil
		}
		return exit.Message, nil
	}
	if errors.Is(err, errValidated) {
		return "", nil
	}
	return "", err
}

// fieldError matches the beginning of one of Kubernetes's field errors: PATH: TYPE.
var fieldError = regexp.MustCompile(`(?:^\[?|: \[?|, )((?:[\w.-]|\[[^]]*\])+): (Invalid value|Required value|Forbidden|Unsupported value|Duplicate value|Not found|Too long|Too many)(?:: )?`)

// rewordings turn the errors of the proxy, which kops repeats, into what they mean.
var rewordings = []struct {
	pattern     *regexp.Regexp
	replacement string
}{
	{regexp.MustCompile(`(instance type "[^"]*") not found in region "[^"]*"`), "$1 is not known"},
	{regexp.MustCompile(`operation error [^,]*, https response error [^,]*, RequestID: [^,]*, (api error )?\w+: `), ""},
	{
		regexp.MustCompile(`("[^"]*": specified image "[^"]*" is invalid: )?(could not find Image for "([^"]*)"|failed to get value for SSM parameter: there is no parameter ([^\s,\]]*))`),
		`image "$3$4" was not found in {region}`,
	},
	{regexp.MustCompile(`^(error (creating (cluster|instanceGroup)|populating configuration)|error parsing file "manifests.yaml"): `), ""},
	{regexp.MustCompile(natInstanceAlias), ""},
	{regexp.MustCompile(`.*unable to determine default image.*`), "the group has no spec.image, and the channel has no default for it; set spec.image"},
}

// knownErrors are those for which kops prints a remedy of its own, and names no field.
var knownErrors = map[string]Problem{
	"kops upgrade is required": {
		Path: "spec.kubernetesVersion", Message: "this Kubernetes needs a newer kops; set one in the annotation quorate.dev/kops-version, or use an older Kubernetes",
	},
	"kubernetes upgrade is required": {
		Path: "spec.kubernetesVersion", Message: "this Kubernetes is no longer supported; write a newer one, or name an older kops in the annotation quorate.dev/kops-version",
	},
	"could not find ciliumpassword secret": {
		Path: "spec.networking.cilium.enableEncryption", Message: "IPsec has no keys; create them: quorate secret ciliumpassword --from FILE MANIFEST",
	},
	"could not find encryptionconfig secret": {
		Path: "spec.encryptionConfig", Message: "there is no secret to encrypt with; create it: quorate secret encryptionconfig --from FILE MANIFEST",
	},
}

// parseProblems splits kops's error message, which is prose around a field error or a list of them: [PATH: TYPE: …, PATH: TYPE: …].
func (j *job) parseProblems(group, message string) (problems []Problem) {
	if p, is := knownErrors[message]; is {
		return []Problem{p}
	}
	for _, r := range rewordings {
		message = r.pattern.ReplaceAllString(message, strings.ReplaceAll(r.replacement, "{region}", j.request.Account.Region))
	}
	found := fieldError.FindAllStringSubmatchIndex(message, -1)
	if len(found) == 0 && message != "" {
		return []Problem{{Group: group, Message: message}}
	}
	if len(found) > 1 {
		message = strings.TrimSuffix(message, "]")
	}
	for i, at := range found {
		end := len(message)
		if i+1 < len(found) {
			end = found[i+1][0]
		}
		p := Problem{Group: group, Path: message[at[2]:at[3]], Message: describeFieldError(message[at[4]:at[5]], message[min(at[1], end):end])}
		if p.Path = strings.TrimPrefix(p.Path, group+"."); !slices.Contains(problems, p) {
			problems = append(problems, p)
		}
	}
	return problems
}

// describeFieldError says what is wrong with a field, in words that do not depend on how kops checks it.
func describeFieldError(kind, detail string) string {
	switch kind {
	case "Required value":
		return strings.TrimSuffix("it is missing: "+detail, ": ")
	case "Unsupported value":
		return strings.Replace(detail, ": supported values: ", " is not known here; use ", 1)
	case "Duplicate value":
		return detail + " is listed twice; keep one"
	case "Not found":
		return detail + " is not there"
	}
	return detail
}
