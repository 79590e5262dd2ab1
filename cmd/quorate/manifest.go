package main

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
)

// localManifests are the manifests under the paths of a command line, parsed in the same way as the service parses a commit.
type localManifests struct {
	units    map[string]manifests.Unit
	clusters []desired.Cluster // only those whose files have no errors
	problems []desired.Problem
	rules    []gitrepo.File // the quorate.yaml files
}

// readManifests reads the manifests in files and folders. store is the state store for clusters without a configBase. judge
// adds further validation of each cluster, and may be nil.
func readManifests(ctx context.Context, store string, judge desired.ValidateFunc, paths ...string) (localManifests, error) {
	listing, rules, err := gitrepo.ListLocal(paths...)
	if err != nil {
		return localManifests{}, fmt.Errorf("read manifests: %w", err)
	}

	reader := manifests.Reader{
		Validate: judge,
		Expand:   access.ExpandTemplates(ctx),
		Schema:   access.KopsSchema(ctx),
		Parallel: runtime.GOMAXPROCS(0),
	}
	local := localManifests{units: reader.Read(listing, store), rules: rules}
	local.clusters, local.problems = manifests.ValidClusters(local.units)

	for _, refused := range listing.Refused {
		if gitrepo.IsYAML(refused.Path) {
			local.problems = append(local.problems, desired.Problem{
				File:     listing.LocalName(refused.Path),
				Severity: desired.Warning,
				Message:  "not read: " + refused.Reason,
			})
		}
	}
	return local, nil
}

// withKops calls build with a function that validates clusters by running kops offline. If renderAll is set, kops runs for
// every cluster, and its output is added to the cluster. Otherwise it runs only for clusters that already have an error.
func withKops(ctx context.Context, renderAll bool, build func(desired.ValidateFunc) error) error {
	kops, err := access.NewOfflineRenderer()
	if err != nil {
		return err
	}

	var kopsErr error
	var once sync.Once // clusters are validated in parallel
	err = build(bootfiles.NewValidator(ctx, kops, renderAll, func(err error) { once.Do(func() { kopsErr = err }) }))
	return errors.Join(err, kopsErr)
}

// errProblems exits 1 without a message, for a command that has already printed its problems.
var errProblems = exitError(exitFailure)

// noClusterError returns the error for paths that have neither a cluster nor an error. It includes the warnings, which may
// explain why.
func noClusterError(paths []string, warnings []desired.Problem) error {
	var details strings.Builder
	for _, w := range warnings {
		fmt.Fprint(&details, "\n", w)
	}
	return fmt.Errorf("no cluster in %s; a manifest is a .yaml file with a kops document of kind Cluster%s",
		strings.Join(paths, ", "), details.String())
}
