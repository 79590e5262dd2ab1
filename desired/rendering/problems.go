package rendering

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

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
	minimal.entries = nil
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
