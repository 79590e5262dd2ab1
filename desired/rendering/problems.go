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

// These limit the extra runs of kops that search for more problems after the first.
const (
	maxProblems        = 20
	maxValidatedGroups = 100
)

// explainFailure turns the error message of `kops update` into problems, and attributes them to groups. kops validates the
// groups only if the Cluster is valid, stops at the first invalid group, and does not name it. Each group is therefore validated
// separately, which takes about 0.2 seconds.
func (j *job) explainFailure(ctx context.Context, in updateInput, message string) ([]Problem, error) {
	if clusterError, err := j.validateGroups(ctx, in, nil); err != nil || clusterError == message || len(j.documents.groups) == 0 {
		return j.parseProblems("", message), err
	}

	// An error that the minimal groups cause by themselves must not be blamed on the groups that are validated with them.
	companions := j.minimalGroups()
	in.Facts.Images = mergeMaps(in.Facts.Images, map[string]Image{minimalImage: placeholderImage(minimalImage, "x86_64")})
	baseline, err := j.validateGroups(ctx, in, companions)
	if err != nil {
		return nil, err
	}

	var problems []Problem
	explained := false
	for _, g := range j.documents.groups[:min(len(j.documents.groups), maxValidatedGroups)] {
		path := groupsFolder + g.name()
		groupError, err := j.validateGroups(ctx, in, mergeMaps(companions, map[string]string{path: in.Files[path]}))
		if err != nil {
			return nil, err
		}
		if groupError != baseline || companions[path] != "" {
			problems = append(problems, j.parseProblems(g.name(), groupError)...)
			explained = explained || groupError == message
		}
	}

	if !explained {
		problems = append(j.parseProblems("", message), problems...)
	}
	return problems, nil
}

const minimalImage = placeholder

// minimalGroups returns the manifests of a valid control-plane group and a valid worker group, by path. kops validates no group
// unless the cluster has one of each. The control-plane group has the name of a real one, because it must have etcd members.
func (j *job) minimalGroups() map[string]string {
	first := j.documents.firstControlPlane()
	groups := map[string]string{}
	for name, role := range map[string]string{first.name(): "Master", placeholder: "Node"} {
		groups[groupsFolder+name] = newMinimalGroup(name, role, j.documents.firstSubnet()).String()
	}
	return groups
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
	return d.groups[max(0, slices.IndexFunc(d.groups, func(g object) bool {
		return g.mapField("spec").stringField("role") == "Master"
	}))]
}

// selfContainedFields matches the instance group fields whose errors do not depend on the cluster's other settings.
var selfContainedFields = regexp.MustCompile(`^spec\.(machineType|mixedInstancesPolicy\.instances|(networking\.)?subnets\[)`)

// addGroupProblems appends the common mistakes in groups that kops did not reach, because it stopped at a problem in the Cluster
// or in another group. It validates them as worker groups of a minimal cluster. It does so only if the request has Sketch set, as
// it has when manifests are validated.
func (j *job) addGroupProblems(ctx context.Context, problems []Problem, channelImages string) []Problem {
	if len(problems) == 0 || !j.request.Sketch || len(j.request.Account.Zones) == 0 {
		return problems
	}

	minimal := *j
	minimal.entries = nil
	minimal.request.Network = Network{}
	minimal.documents = j.minimalDocuments(problems)
	created, err := minimal.createManifests(ctx, minimal.documents)
	if err != nil || len(created.Problems) > 0 {
		return problems
	}

	in, _, _ := minimal.newUpdateInput(created, channelImages) // with Sketch, there are no stored files that could fail to parse
	message, _ := minimal.validateGroups(ctx, in, in.Files)
	if message == "" {
		return problems
	}

	more, _ := minimal.explainFailure(ctx, in, message)
	return slices.Concat(problems, slices.DeleteFunc(more, func(p Problem) bool {
		return p.Group == "" || !selfContainedFields.MatchString(p.Path)
	}))
}

// minimalDocuments returns a minimal valid cluster with the real subnet names. It has a worker group with the image and the
// selfContainedFields of each real group, except for groups that already have a problem in those fields.
func (j *job) minimalDocuments(problems []Problem) documents {
	docs := documents{configBase: j.documents.configBase}
	var subnets []any
	listed, _ := j.documents.cluster.mapField("spec")["subnets"].([]any)
	for i, subnet := range listed {
		fields, _ := subnet.(map[string]any)
		subnets = append(subnets, map[string]any{
			"name": fields["name"],
			"zone": j.zoneInRegion(),
			"type": "Public",
			"cidr": fmt.Sprintf("10.0.%d.0/24", i),
		})
	}

	const controlPlane = placeholder + "-control-plane"
	members := []object{{"name": "a", "instanceGroup": controlPlane}}
	docs.cluster = newDocument("Cluster", placeholder+".invalid", map[string]any{
		"cloudProvider":     "aws",
		"configBase":        docs.configBase,
		"kubernetesVersion": semver.MajorMinor("v"+j.kops.Version) + ".0",
		"networkCIDR":       "10.0.0.0/16",
		"subnets":           subnets,
		"networking":        object{"cni": object{}},
		"topology":          object{"dns": object{"type": "None"}},
		"api":               object{"loadBalancer": object{"class": "Network", "type": "Public"}},
		"etcdClusters":      []object{{"name": "main", "etcdMembers": members}, {"name": "events", "etcdMembers": members}},
	})

	docs.groups = []object{newMinimalGroup(controlPlane, "Master", docs.firstSubnet())}
	for _, group := range j.documents.groups {
		if !slices.ContainsFunc(problems, func(p Problem) bool {
			return p.Group == group.name() && selfContainedFields.MatchString(p.Path)
		}) {
			spec := group.mapField("spec")
			docs.groups = append(docs.groups, newDocument("InstanceGroup", group.name(), map[string]any{
				"role":                 "Node",
				"image":                spec["image"],
				"machineType":          spec["machineType"],
				"subnets":              spec["subnets"],
				"mixedInstancesPolicy": spec["mixedInstancesPolicy"],
			}))
		}
	}

	for _, group := range docs.groups {
		group.mapField("metadata").mapField("labels")[clusterLabel] = docs.cluster.name()
	}
	return docs
}

// zoneInRegion returns the first zone in the cluster's region, or else the account's first zone.
func (j *job) zoneInRegion() string {
	zones := j.request.Account.Zones
	return zones[max(0, slices.IndexFunc(zones, func(zone string) bool { return strings.HasPrefix(zone, j.request.Account.Region) }))]
}

func newDocument(kind, name string, spec map[string]any) object {
	return object{
		"apiVersion": "kops.k8s.io/v1alpha2",
		"kind":       kind,
		"metadata":   map[string]any{"name": name},
		"spec":       spec,
	}
}

func newMinimalGroup(name, role string, subnets []any) object {
	return newDocument("InstanceGroup", name, map[string]any{
		"role":        role,
		"image":       minimalImage,
		"machineType": "t3.medium",
		"minSize":     1,
		"maxSize":     1,
		"subnets":     subnets,
	})
}

// errValidated is the error with which the proxy, which answers kops's AWS calls, stops kops once it has validated the manifests.
var errValidated = errors.New("kops has validated the manifests")

// validateGroups returns kops's error for the cluster with only these groups, or "" if it is valid.
func (j *job) validateGroups(ctx context.Context, in updateInput, groups map[string]string) (string, error) {
	files := maps.Clone(in.Files)
	maps.DeleteFunc(files, func(path, _ string) bool { return strings.HasPrefix(path, groupsFolder) })
	maps.Copy(files, groups)

	p := j.newProxy(in.Facts, files)
	p.validatesOnly = true
	_, err := j.runUpdate(ctx, p)
	if exit, exited := errors.AsType[kopsbin.ExitError](err); exited {
		// kops checks secrets after the validation, so a missing one means that the manifests are valid.
		if strings.Contains(exit.Message, "could not find") && strings.HasSuffix(exit.Message, " secret") {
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

// rewordings rewrite kops's error messages for users. Many of them quote the error responses of Quorate's fake AWS.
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
	{
		regexp.MustCompile(`^(error (creating (cluster|instanceGroup)|populating configuration)|error parsing file "manifests.yaml"): `),
		"",
	},
	{regexp.MustCompile(natInstanceAlias), ""},
	{
		regexp.MustCompile(`.*unable to determine default image.*`),
		"the group has no spec.image, and the channel has no default for it; set spec.image",
	},
}

// knownErrors maps kops errors that name no field, and for which kops prints its own remedy, to problems with Quorate's remedy.
var knownErrors = map[string]Problem{
	"kops upgrade is required": {
		Path:    "spec.kubernetesVersion",
		Message: "this Kubernetes needs a newer kops; set one in the annotation quorate.dev/kops-version, or use an older Kubernetes",
	},
	"kubernetes upgrade is required": {
		Path:    "spec.kubernetesVersion",
		Message: "this Kubernetes is no longer supported; write a newer one, or name an older kops in the annotation quorate.dev/kops-version",
	},
	"could not find ciliumpassword secret": {
		Path:    "spec.networking.cilium.enableEncryption",
		Message: "IPsec has no keys; create them: quorate secret ciliumpassword --from FILE MANIFEST",
	},
	"could not find encryptionconfig secret": {
		Path:    "spec.encryptionConfig",
		Message: "there is no secret to encrypt with; create it: quorate secret encryptionconfig --from FILE MANIFEST",
	},
}

// parseProblems splits a kops error message into problems of the group. The message is prose around one field error or a list of
// them: [PATH: TYPE: …, PATH: TYPE: …]. A message without field errors becomes one problem.
func (j *job) parseProblems(group, message string) (problems []Problem) {
	if p, isKnown := knownErrors[message]; isKnown {
		return []Problem{p}
	}

	for _, r := range rewordings {
		message = r.pattern.ReplaceAllString(message, strings.ReplaceAll(r.replacement, "{region}", j.request.Account.Region))
	}

	matches := fieldError.FindAllStringSubmatchIndex(message, -1)
	if len(matches) == 0 && message != "" {
		return []Problem{{Group: group, Message: message}}
	}
	if len(matches) > 1 {
		message = strings.TrimSuffix(message, "]")
	}

	for i, match := range matches {
		end := len(message)
		if i+1 < len(matches) {
			end = matches[i+1][0]
		}
		path := message[match[2]:match[3]]
		kind := message[match[4]:match[5]]
		detail := message[min(match[1], end):end]

		p := Problem{Group: group, Path: strings.TrimPrefix(path, group+"."), Message: describeFieldError(kind, detail)}
		if !slices.Contains(problems, p) {
			problems = append(problems, p)
		}
	}
	return problems
}

// describeFieldError rewords a Kubernetes field error of the given kind, such as "Required value", in plain English.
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
