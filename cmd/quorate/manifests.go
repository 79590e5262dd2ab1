package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/desired/layout"
	"github.com/quorate/quorate/desired/templates"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
)

// localManifests are the manifests under the paths of a command line, parsed in the same way as the service parses a commit.
type localManifests struct {
	units    map[string]manifests.Unit
	clusters []desired.Cluster // only those whose files have no errors
	problems []desired.Problem
	rules    []layout.File // the quorate.yaml files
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
	listing, rules, err := layout.ListLocal(paths...)
	if err != nil {
		return localManifests{}, fmt.Errorf("read manifests: %w", err)
	}

	local := parseManifests(ctx, listing, store, validate)
	local.rules = rules
	return local, nil
}

// parseManifests is [readManifests] for the files of a listing.
func parseManifests(ctx context.Context, listing layout.Listing, store string, validate desired.ValidateFunc) localManifests {
	reader := manifests.Reader{
		Validate: validate,
		Expand:   access.ExpandTemplates(ctx),
		Schema:   access.KopsSchema(ctx),
		Parallel: runtime.GOMAXPROCS(0),
	}
	local := localManifests{units: reader.Read(listing, store)}
	local.clusters, local.problems = manifests.ValidClusters(local.units)

	if listing.LocalName != nil {
		local.problems = append(local.problems, describeUnread(listing)...)
	}
	return local
}

// describeUnread returns a problem for each file on disk that was not read, and belongs to no cluster. It is an error if the file
// may be a manifest, or else a command would succeed without a cluster that its user meant.
func describeUnread(listing layout.Listing) []desired.Problem {
	var problems []desired.Problem
	if len(listing.Units) == 0 { // otherwise each has them
		for _, stray := range listing.StrayRules {
			stray.File = listing.LocalName(stray.File)
			problems = append(problems, stray)
		}
	}

	for _, refused := range listing.Refused {
		problem := desired.Problem{File: listing.LocalName(refused.Path), Severity: desired.Warning, Message: "not read: " + refused.Reason}
		if refused.MayBeManifest {
			problem.Severity = desired.Error
			problem.Message += "; if it is not a manifest, list it in " + layout.IgnoreFile
		}
		if refused.MayBeManifest || layout.IsYAML(refused.Path) {
			problems = append(problems, problem)
		}
	}
	return problems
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

// A manifestSummary is the summary of a Cluster document, with the file that it comes from.
type manifestSummary struct {
	kopsspec.Summary
	file string
}

// findManifest returns the summary of the cluster's Cluster document under paths, or a zero one if there is none. It fails if two
// documents have different state stores.
func findManifest(ctx context.Context, cluster string, paths []string) (manifestSummary, error) {
	files, err := layout.FindMentions(cluster, paths...)
	if err != nil {
		return manifestSummary{}, fmt.Errorf("read manifests: %w", err)
	}

	var found manifestSummary
	for _, file := range files {
		for _, summary := range kopsspec.SummarizeCluster(expandIfTemplate(ctx, file), cluster) {
			if found.file != "" && found.ConfigBase != summary.ConfigBase {
				return manifestSummary{}, fmt.Errorf(
					"%s and %s put %s into different state stores; choose one with --file or --state-store", found.file, file.Path, cluster)
			}
			found = manifestSummary{Summary: summary, file: file.Path}
		}
	}
	return found, nil
}

// expandIfTemplate returns the manifests that kops generates for a quorate-template.yaml, and the content of any other file.
func expandIfTemplate(ctx context.Context, file layout.File) []byte {
	if filepath.Base(file.Path) != templates.ConfigFile {
		return file.Data
	}

	local, err := readManifests(ctx, "", nil, file.Path)
	if err != nil {
		return nil // a broken file must not keep a cluster from being paused; quorate validate reports it
	}
	for _, unit := range local.units {
		if len(unit.Files) > 0 {
			return unit.Files[0].Data
		}
	}
	return nil
}

// addStateStoreFlag adds --state-store, which is like kops's --state. It is used for manifests without configBase.
func addStateStoreFlag(cmd *cobra.Command, store *string) {
	cmd.Flags().StringVar(store, "state-store", "",
		"state store (s3://BUCKET) for manifests without configBase (default stateStore in quorate.yaml, then $KOPS_STATE_STORE)")
}

// resolveStateStore returns the first that is set: the flag, stateStore in the quorate.yaml for the path of the manifests, or
// $KOPS_STATE_STORE.
func resolveStateStore(flag, manifests string) string {
	nearest, _ := findRules(manifests) // quorate validate reports the problems
	return cmp.Or(flag, nearest.StateStore, os.Getenv("KOPS_STATE_STORE"))
}

// resolveConfigBase returns the URL of a cluster's folder in its state store. --state-store (flag) overrides the configBase of
// the manifest. If both are empty, it falls back as [resolveStateStore] does. It returns "" if no state store is known.
func resolveConfigBase(flag, configBase, manifests, cluster string) string {
	if flag == "" && configBase != "" {
		return configBase
	}

	store := resolveStateStore(flag, manifests)
	if store == "" {
		return ""
	}
	return strings.TrimRight(store, "/") + "/" + cluster
}
