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

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/kopsbin"
)

// These limit the extra runs of kops that search for more problems after the first.
const (
	maxProblems        = 20
	maxValidatedGroups = 100
)

// explainFailure turns the error message of `kops update` into problems, and attributes them to groups. kops validates the
// groups only if the Cluster is valid, stops at the first invalid group, and does not name it. Each group is therefore validated
// separately, which takes about 0.2 seconds.
func (j *job) explainFailure(ctx context.Context, input updateInput, message string) ([]Problem, error) {
	clusterError, err := j.validateGroups(ctx, input, nil)
	if err != nil {
		return nil, fmt.Errorf("validate the Cluster without its groups: %w", err)
	}
	if clusterError == message || len(j.documents.groups) == 0 {
		return j.parseProblems("", message), nil
	}

	// An error that the minimal groups cause by themselves must not be blamed on the groups that are validated with them.
	companions := j.minimalGroups()
	input.Facts.Images = mergeMaps(input.Facts.Images, map[string]Image{minimalImage: placeholderImage(minimalImage, "x86_64")})
	baseline, err := j.validateGroups(ctx, input, companions)
	if err != nil {
		return nil, fmt.Errorf("validate the Cluster with minimal groups: %w", err)
	}

	var problems []Problem
	explained := false
	for _, group := range j.documents.groups[:min(len(j.documents.groups), maxValidatedGroups)] {
		path := groupsFolder + group.name()
		groupError, err := j.validateGroups(ctx, input, mergeMaps(companions, map[string]string{path: input.Files[path]}))
		if err != nil {
			return nil, fmt.Errorf("validate instance group %s: %w", group.name(), err)
		}

		replacesCompanion := companions[path] != ""
		if groupError != baseline || replacesCompanion {
			problems = append(problems, j.parseProblems(group.name(), groupError)...)
			explained = explained || groupError == message
		}
	}

	if !explained {
		problems = append(j.parseProblems("", message), problems...)
	}
	return problems, nil
}

// selfContainedFields matches the instance group fields whose errors do not depend on the cluster's other settings.
var selfContainedFields = regexp.MustCompile(`^spec\.(machineType|mixedInstancesPolicy\.instances|(networking\.)?subnets\[)`)

// addGroupProblems appends the common mistakes in groups that kops did not reach, because it stopped at a problem in the Cluster
// or in another group. It does so only if the request has Sketch set, as it has when manifests are validated.
func (j *job) addGroupProblems(ctx context.Context, problems []Problem, channelImages string) []Problem {
	if len(problems) == 0 || !j.request.Sketch || len(j.request.Account.Zones) == 0 {
		return problems
	}

	more, err := j.findGroupProblems(ctx, problems, channelImages)
	if err != nil {
		return problems // they already explain why the manifests are refused
	}
	return slices.Concat(problems, more)
}

// findGroupProblems validates the groups as worker groups of a minimal cluster, and returns the problems in their
// selfContainedFields that are not known yet.
func (j *job) findGroupProblems(ctx context.Context, known []Problem, channelImages string) ([]Problem, error) {
	minimal := *j
	minimal.request.Network = Network{}
	minimal.documents = j.minimalDocuments(known)

	created, err := minimal.createManifests(ctx, minimal.documents)
	if err != nil {
		return nil, err
	}
	if len(created.Problems) > 0 {
		return nil, nil
	}

	input, inputProblems, err := minimal.newUpdateInput(created, channelImages)
	if err != nil {
		return nil, err
	}
	if len(inputProblems) > 0 {
		return nil, nil
	}

	message, err := minimal.validateGroups(ctx, input, input.Files)
	if err != nil {
		return nil, err
	}
	if message == "" {
		return nil, nil
	}

	problems, err := minimal.explainFailure(ctx, input, message)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(problems, func(p Problem) bool { return p.Group == "" || !selfContainedFields.MatchString(p.Path) }), nil
}

// errValidated is the error with which the proxy, which answers kops's AWS calls, stops kops once it has validated the manifests.
var errValidated = errors.New("kops has validated the manifests")

// validateGroups returns kops's error for the cluster with only these groups, or "" if it is valid.
func (j *job) validateGroups(ctx context.Context, input updateInput, groups map[string]string) (string, error) {
	files := maps.Clone(input.Files)
	maps.DeleteFunc(files, func(path, _ string) bool { return strings.HasPrefix(path, groupsFolder) })
	maps.Copy(files, groups)

	proxy := j.newProxy(input.Facts, files)
	proxy.validatesOnly = true
	_, err := j.runUpdate(ctx, proxy)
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
var fieldError = regexp.MustCompile(`(?:^\[?|: \[?|, )((?:[\w.-]|\[[^]]*\])+): ` +
	`(Invalid value|Required value|Forbidden|Unsupported value|Duplicate value|Not found|Too long|Too many)(?:: )?`)

// rewordings rewrite kops's error messages for users. Many of them quote the error responses of Quorate's fake AWS. A pattern
// without a replacement is removed.
var rewordings = []struct {
	pattern     *regexp.Regexp
	replacement string
}{
	{
		pattern:     regexp.MustCompile(`(instance type "[^"]*") not found in region "[^"]*"`),
		replacement: "$1 is not known",
	},
	{
		pattern: regexp.MustCompile(`operation error [^,]*, https response error [^,]*, RequestID: [^,]*, (api error )?\w+: `),
	},
	{
		pattern: regexp.MustCompile(`("[^"]*": specified image "[^"]*" is invalid: )?` +
			`(could not find Image for "([^"]*)"|failed to get value for SSM parameter: there is no parameter ([^\s,\]]*))`),
		replacement: `image "$3$4" was not found in {region}`,
	},
	{
		pattern: regexp.MustCompile(`^(error (creating (cluster|instanceGroup)|populating configuration)|` +
			`error parsing file "manifests.yaml"): `),
	},
	{
		pattern:     regexp.MustCompile(`(ControlPlane)?Kubelet ClusterDNS`), // no manifest has these names
		replacement: "clusterDNS",
	},
	{
		pattern: regexp.MustCompile(natInstanceAlias),
	},
	{
		pattern:     regexp.MustCompile(`.*unable to determine default image.*`),
		replacement: "the group has no spec.image, and the channel has no default for it; set spec.image",
	},
}

// knownErrors maps kops errors that name no field, and for which kops prints its own remedy, to problems with Quorate's remedy.
var knownErrors = map[string]Problem{
	"kops upgrade is required": {
		Path:    "spec.kubernetesVersion",
		Message: "this Kubernetes needs a newer kops; set one in the annotation quorate.dev/kops-version, or use an older Kubernetes",
	},
	"kubernetes upgrade is required": {
		Path: "spec.kubernetesVersion",
		Message: "this Kubernetes is no longer supported; write a newer one, " +
			"or name an older kops in the annotation quorate.dev/kops-version",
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
	if problem, isKnown := knownErrors[message]; isKnown {
		return []Problem{problem}
	}

	for _, rewording := range rewordings {
		replacement := strings.ReplaceAll(rewording.replacement, "{region}", j.request.Account.Region)
		message = rewording.pattern.ReplaceAllString(message, replacement)
	}

	matches := fieldError.FindAllStringSubmatchIndex(message, -1)
	if len(matches) == 0 && message != "" {
		return []Problem{{Group: group, Message: message}}
	}
	if len(matches) > 1 {
		message = strings.TrimSuffix(message, "]")
	}

	// Each match has the offsets of the whole match, of the path and of the type. The detail extends to the next match.
	for i, match := range matches {
		end := len(message)
		if i+1 < len(matches) {
			end = matches[i+1][0]
		}
		path := message[match[2]:match[3]]
		kind := message[match[4]:match[5]]
		detail := message[min(match[1], end):end]

		problem := Problem{Group: group, Path: strings.TrimPrefix(path, group+"."), Message: describeFieldError(kind, detail)}
		if !slices.Contains(problems, problem) {
			problems = append(problems, problem)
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
		return detail + " does not exist"
	}
	return detail
}

const minimalImage = placeholder

// minimalGroups returns the manifests of a valid control-plane group and a valid worker group, by path. kops validates no group
// unless the cluster has one of each. The control-plane group has the name of a real one, because it must have etcd members.
func (j *job) minimalGroups() map[string]string {
	controlPlane := j.documents.firstControlPlane().name()
	subnets := j.documents.firstSubnet()
	return map[string]string{
		groupsFolder + controlPlane: newMinimalGroup(controlPlane, "Master", subnets).String(),
		groupsFolder + placeholder:  newMinimalGroup(placeholder, "Node", subnets).String(),
	}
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
		hasProblem := slices.ContainsFunc(problems, func(p Problem) bool {
			return p.Group == group.name() && selfContainedFields.MatchString(p.Path)
		})
		if !hasProblem {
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
		group.mapField("metadata").mapField("labels")[kopsspec.ClusterLabel] = docs.cluster.name()
	}
	return docs
}

// zoneInRegion returns the first zone in the cluster's region, or else the account's first zone.
func (j *job) zoneInRegion() string {
	account := j.request.Account
	for _, zone := range account.Zones {
		if strings.HasPrefix(zone, account.Region) {
			return zone
		}
	}
	return account.Zones[0]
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
