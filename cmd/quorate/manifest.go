package main

import (
	"context"
	"fmt"
	"runtime"
	"slices"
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

// invalidClusterNames returns the sorted names of the clusters whose files have errors.
func (m localManifests) invalidClusterNames() []string {
	var names []string
	for _, unit := range m.units {
		if len(unit.Errors()) > 0 {
			names = append(names, unit.Names...)
		}
	}

	slices.Sort(names)
	return slices.Compact(names)
}

// readManifests reads the manifests in files and folders. store is the state store for clusters without a configBase.
// validate checks each cluster further, and may be nil.
func readManifests(ctx context.Context, store string, validate desired.ValidateFunc, paths ...string) (localManifests, error) {
	listing, rules, err := gitrepo.ListLocal(paths...)
	if err != nil {
		return localManifests{}, fmt.Errorf("read manifests: %w", err)
	}

	local := parseManifests(ctx, listing, store, validate)
	local.rules = rules
	return local, nil
}

// parseManifests is [readManifests] for the files of a listing.
func parseManifests(ctx context.Context, listing gitrepo.Listing, store string, validate desired.ValidateFunc) localManifests {
	reader := manifests.Reader{
		Validate: validate,
		Expand:   access.ExpandTemplates(ctx),
		Schema:   access.KopsSchema(ctx),
		Parallel: runtime.GOMAXPROCS(0),
	}
	local := localManifests{units: reader.Read(listing, store)}
	local.clusters, local.problems = manifests.ValidClusters(local.units)

	for _, refused := range listing.Refused {
		if gitrepo.IsYAML(refused.Path) && listing.LocalName != nil {
			local.problems = append(local.problems, desired.Problem{
				File:     listing.LocalName(refused.Path),
				Severity: desired.Warning,
				Message:  "not read: " + refused.Reason,
			})
		}
	}
	return local
}

// renderEveryCluster makes a [kopsValidator] run kops for every cluster, and add its output to the cluster. Otherwise kops runs only
// for clusters that already have an error.
const renderEveryCluster = true

// A kopsValidator validates clusters by running kops offline.
type kopsValidator struct {
	// validate may be called for several clusters at once.
	validate desired.ValidateFunc
	// err is the first failure to run kops, as opposed to a problem in the manifests. Read it after all calls of validate.
	err error
}

func newKopsValidator(ctx context.Context, renderAll bool) (*kopsValidator, error) {
	kops, err := access.NewOfflineRenderer()
	if err != nil {
		return nil, err
	}

	validator := &kopsValidator{}
	var once sync.Once
	recordFailure := func(err error) {
		once.Do(func() { validator.err = err })
	}

	validator.validate = bootfiles.NewValidator(ctx, kops, renderAll, recordFailure)
	return validator, nil
}

// errProblems exits 1 without a message, for a command that has already printed its problems.
var errProblems = exitError(exitFailure)

// noClusterError returns the error for paths that have neither a cluster nor an error. It includes the warnings, which may
// explain why.
func noClusterError(paths []string, warnings []desired.Problem) error {
	var details strings.Builder
	for _, warning := range warnings {
		fmt.Fprint(&details, "\n", warning)
	}
	return fmt.Errorf("no cluster in %s; a manifest is a .yaml file with a kops document of kind Cluster%s",
		strings.Join(paths, ", "), details.String())
}
