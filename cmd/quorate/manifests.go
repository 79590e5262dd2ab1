package main

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v4"

	"github.com/quorate/quorate/desired"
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

	for _, refused := range listing.Refused {
		if layout.IsYAML(refused.Path) && listing.LocalName != nil {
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

// A manifestSummary has the fields of a Cluster document that are needed to find its state store and to tell whether it is
// paused. The document does not have to be valid.
type manifestSummary struct{ file, name, configBase, region, paused string }

// maxSearchedEntries limits the directory entries that are visited, because the command may be run in a large home directory.
const maxSearchedEntries = 20_000

// findManifest searches paths for the cluster's Cluster document, and returns a zero summary if there is none. It fails if two
// documents have different state stores.
func findManifest(ctx context.Context, cluster string, paths []string) (manifestSummary, error) {
	var found manifestSummary
	for _, root := range paths {
		files, err := listYAMLFiles(root)
		if err != nil {
			return manifestSummary{}, err
		}

		for _, file := range files {
			for _, summary := range summarizeFile(ctx, cluster, file) {
				if found.file != "" && found.configBase != summary.configBase {
					return manifestSummary{}, fmt.Errorf(
						"%s and %s put %s into different state stores; choose one with --file or --state-store", found.file, file, cluster)
				}
				found = summary
			}
		}
	}
	return found, nil
}

// summarizeFile returns a summary of each Cluster document in the file that has the cluster's name.
func summarizeFile(ctx context.Context, cluster, file string) []manifestSummary {
	content := readIfMentions(ctx, cluster, file)

	var summaries []manifestSummary
	for _, document := range documentSeparator.Split(string(content), -1) {
		if summary := summarizeManifest(document); summary.name == cluster {
			summary.file = file
			summaries = append(summaries, summary)
		}
	}
	return summaries
}

// readIfMentions returns the content of file if it contains the cluster's name, and nil otherwise. For a
// quorate-template.yaml, it returns the manifests that kops generates from the templates named there.
func readIfMentions(ctx context.Context, cluster, file string) []byte {
	data, _ := os.ReadFile(file) // an unreadable file is skipped
	if !strings.Contains(string(data), cluster) {
		return nil
	}

	if filepath.Base(file) != templates.ConfigFile {
		return data
	}

	local, err := readManifests(ctx, "", nil, file)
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

// listYAMLFiles returns the YAML files below root, or root itself if it is a file. It skips hidden and unreadable folders.
func listYAMLFiles(root string) ([]string, error) {
	var files []string
	visited := 0
	visit := func(path string, entry fs.DirEntry, err error) error {
		isRoot := path == root
		if err != nil && isRoot {
			return err
		}

		visited++
		if visited > maxSearchedEntries {
			return filepath.SkipAll
		}
		if err != nil {
			return filepath.SkipDir
		}

		switch {
		case entry.IsDir() && !isRoot && strings.HasPrefix(entry.Name(), "."):
			return filepath.SkipDir
		case !entry.IsDir() && (isRoot || layout.IsYAML(path)):
			files = append(files, path)
		}
		return nil
	}

	if err := filepath.WalkDir(root, visit); err != nil {
		return nil, fmt.Errorf("read manifests: %w", err)
	}
	return files, nil
}

var (
	documentSeparator = regexp.MustCompile(`(?m)^---.*$`)
	// regionOfZone captures us-east-1 in "zone: us-east-1a", in YAML or JSON.
	regionOfZone = regexp.MustCompile(`\bzone"?: *["']?([a-z]{2}(?:-[a-z]+)+-\d+)`)

	// These capture kind, metadata.name and spec.configBase in a document that is not valid YAML.
	kindLine       = regexp.MustCompile(`(?m)^kind: *["']?(\w+)`)
	nameLine       = regexp.MustCompile(`(?m)^metadata:.*\n(?:[ \t#].*\n|\n)*?[ \t]+name: *["']?([^\s"']+)`)
	configBaseLine = regexp.MustCompile(`(?m)^[ \t]+configBase: *["']?([^\s"']+)`)
)

// summarizeManifest extracts the summary from one YAML document. It returns a zero summary if the kind is not Cluster.
func summarizeManifest(document string) manifestSummary {
	match := func(pattern *regexp.Regexp) string {
		if m := pattern.FindStringSubmatch(document); m != nil {
			return m[1]
		}
		return ""
	}

	var doc struct {
		Kind     string
		Metadata struct {
			Name        string
			Annotations map[string]string
		}
		Spec struct {
			ConfigBase string `yaml:"configBase"`
		}
	}
	if err := yaml.Unmarshal([]byte(document), &doc); err != nil {
		doc.Kind = match(kindLine)
		doc.Metadata.Name = match(nameLine)
		doc.Spec.ConfigBase = match(configBaseLine)
	}

	if doc.Kind != "Cluster" {
		return manifestSummary{}
	}
	return manifestSummary{
		name:       doc.Metadata.Name,
		configBase: strings.TrimRight(doc.Spec.ConfigBase, "/"),
		region:     match(regionOfZone),
		paused:     desired.PauseReason(doc.Metadata.Annotations["quorate.dev/paused"]),
	}
}

// addStateStoreFlag adds --state-store, which is like kops's --state. It is used for manifests without configBase.
func addStateStoreFlag(cmd *cobra.Command, store *string) {
	cmd.Flags().StringVar(store, "state-store", "",
		"state store (s3://BUCKET) for manifests without configBase (default stateStore in quorate.yaml, then $KOPS_STATE_STORE)")
}

// resolveStateStore returns the first that is set: the flag, stateStore in the quorate.yaml for the path of the manifests, or
// $KOPS_STATE_STORE.
func resolveStateStore(flag, manifests string) string {
	nearest, _ := findNearestRules(manifests) // quorate validate reports the problems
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
