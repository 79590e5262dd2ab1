package rendering

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/kopsbin"
)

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

	key := []any{docs.cluster, docs.groups, docs.others, facts}
	return loadOrRun(j, "create", key, nil, func() (createOutput, error) { return j.createOrFindProblems(ctx, facts, docs) })
}

// createOrFindProblems runs `kops create -f`. kops stops at the first invalid group, so it is run again with the groups after that
// one, until all problems are known.
func (j *job) createOrFindProblems(ctx context.Context, facts facts, docs documents) (createOutput, error) {
	var problems []Problem
	groups := docs.groups
	for len(problems) < maxProblems {
		files, message, err := j.runCreate(ctx, facts, slices.Concat([]object{docs.cluster}, groups, docs.others))
		if err != nil {
			return createOutput{}, err
		}
		if message == "" && len(problems) == 0 {
			return createOutput{Files: files}, nil
		}

		// kops's message does not name the group, but the invalid one is the first that it did not write.
		failed := slices.IndexFunc(groups, func(g object) bool { return files[groupsFolder+g.name()] == "" })
		if files[clusterFile] == "" || failed < 0 {
			problems = append(problems, j.parseProblems("", message)...)
			break
		}
		problems = append(problems, j.parseProblems(groups[failed].name(), message)...)
		groups = groups[failed+1:]
	}
	return createOutput{Problems: problems}, nil
}

// runCreate returns what kops wrote, and its error message if it failed.
func (j *job) runCreate(ctx context.Context, facts facts, objects []object) (files map[string]string, message string, err error) {
	var texts []string
	for _, doc := range objects {
		text, err := json.Marshal(doc)
		if err != nil {
			return nil, "", fmt.Errorf("encode the manifests for kops: %w", err)
		}
		texts = append(texts, string(text))
	}

	proxy := j.newProxy(facts, nil)
	workspace, err := j.newWorkspace(proxy)
	if err != nil {
		return nil, "", err
	}
	defer workspace.Close()

	if err := workspace.Write("manifests.yaml", []byte(strings.Join(texts, "\n---\n"))); err != nil {
		return nil, "", err
	}

	err = proxy.runKops(ctx, workspace, "create", "-f", "manifests.yaml")
	if exit, exited := errors.AsType[kopsbin.ExitError](err); exited {
		message = cmp.Or(exit.Message, "kops failed without a message")
	} else if err != nil {
		return nil, "", err
	}

	files = proxy.writtenFiles()
	for path, text := range files {
		if path == clusterFile || strings.HasPrefix(path, groupsFolder) {
			doc := parseObject(text)
			delete(doc.mapField("metadata"), "creationTimestamp")
			delete(doc.mapField("metadata"), "generation")
			files[path] = doc.String()
		}
	}
	return files, message, nil
}
