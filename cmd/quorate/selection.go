package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	gosync "sync"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/layout"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/reconcile/records"
	"github.com/quorate/quorate/sync/rules"
)

// A selection is the clusters that a command works on, from its PATH arguments and --file, --cluster and --state-store.
type selection struct {
	store, name string
	paths       []string
	// hasPaths is false if paths is only the default.
	hasPaths bool
	// named is the argument that has the form of a cluster's name. If a folder has that name, it is among the paths instead of in name.
	named string
	// head, if set, has the manifests in place of paths.
	head *sync.Head
	// renderOffline runs kops on every cluster without AWS, and adds its output to the cluster.
	renderOffline bool
	// healthAccess is set by the commands that only report health. For a cluster without valid manifests, they use it to load
	// the last accepted settings: those that Quorate saved in the state store from the last manifests that it allowed to be
	// applied.
	healthAccess func() *access.Provider
	// flags are all flags of the command.
	flags *pflag.FlagSet
}

// addPathFlags adds --file and --state-store, and takes the command's arguments as paths of manifests. The default path is the
// current folder.
func (s *selection) addPathFlags(cmd *cobra.Command) {
	s.flags = cmd.Flags()
	addStateStoreFlag(cmd, &s.store)
	files := addFileFlag(cmd)
	cmd.Args = func(_ *cobra.Command, args []string) error {
		s.paths = append(args, *files...)
		s.hasPaths = len(s.paths) > 0
		if !s.hasPaths {
			s.paths = []string{"."}
		}
		return nil
	}
}

// addFlags is addPathFlags plus the name of a cluster, as the first argument or in --cluster.
func (s *selection) addFlags(cmd *cobra.Command) {
	s.addPathFlags(cmd)
	cmd.Flags().StringVar(&s.name, "cluster", "", "select this cluster, and ignore problems in the others; same as CLUSTER")
	cobra.CheckErr(cmd.RegisterFlagCompletionFunc("cluster", completeClusterFlag))

	parsePaths := cmd.Args
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 || !isClusterName(args[0]) {
			return parsePaths(cmd, args)
		}

		// quorate import names a folder after its cluster.
		s.named = args[0]
		if _, err := os.Stat(s.named); err == nil && !s.readsStateStore() {
			return parsePaths(cmd, args)
		}

		if s.name != "" && s.name != s.named {
			return fmt.Errorf("there is no path %s, and --cluster names another cluster", s.named)
		}
		s.name = s.named
		return parsePaths(cmd, args[1:])
	}
}

// readsStateStore reports whether a name means the cluster that runs from the given state store, whatever the current folder has.
func (s *selection) readsStateStore() bool { return s.healthAccess != nil && s.store != "" }

// isClusterName reports whether an argument has the form of a cluster's name, and not that of a manifest's file.
func isClusterName(arg string) bool {
	return clusterNamePattern.MatchString(arg) && strings.Contains(arg, ".") && !layout.IsYAML(arg)
}

// completeClusterFlag returns the names of the clusters under the paths that the command line has so far.
func completeClusterFlag(cmd *cobra.Command, paths []string, _ string) ([]string, cobra.ShellCompDirective) {
	if len(paths) == 0 {
		paths = []string{"."}
	}
	return listClusterNames(cmd.Context(), paths), cobra.ShellCompDirectiveNoFileComp
}

// addFileFlag adds -f as an alternative to PATH arguments, because scripts for kops and kubectl are written that way.
func addFileFlag(cmd *cobra.Command) *[]string {
	return cmd.Flags().StringSliceP("file", "f", nil, "manifest file or folder; same as a PATH argument")
}

// listClusterNames returns the names of the valid clusters under paths, for shell completion.
func listClusterNames(ctx context.Context, paths []string) []string {
	local, err := readManifests(ctx, "", nil, paths...)
	if err != nil {
		return nil // a completion cannot show an error
	}

	var names []string
	for _, cluster := range local.clusters {
		names = append(names, cluster.Name)
	}
	return names
}

// loadManifests reads the manifests under the selected paths, and validates them with kops.
func (s *selection) loadManifests(ctx context.Context) (localManifests, error) {
	validator, err := newKopsValidator(ctx, s.renderOffline)
	if err != nil {
		return localManifests{}, err
	}

	var local localManifests
	if s.head != nil {
		book, _ := rules.Read(s.head.Rules) // the command reports the problems
		local = parseManifests(ctx, s.head.Listing, cmp.Or(book.StateStore, s.store), validator.validate)
	} else {
		local, err = readManifests(ctx, resolveStateStore(s.store, s.paths[0]), validator.validate, s.paths...)
		if err != nil {
			return localManifests{}, err
		}
	}

	if validator.err != nil {
		return localManifests{}, validator.err
	}
	return local, nil
}

// loadClusters returns the selected clusters and the warnings, and prints errors in the manifests to w. If some manifests are
// invalid, it returns the valid clusters together with errProblems. If --cluster names a valid cluster, all problems are ignored.
func (s *selection) loadClusters(ctx context.Context, w io.Writer) (found []desired.Cluster, warnings []desired.Problem, err error) {
	if s.readsStateStore() && s.name != "" && !s.hasPaths {
		found, err = s.loadRunningCluster(ctx)
		return found, nil, err
	}

	local, err := s.loadManifests(ctx)
	if err != nil {
		return nil, nil, err
	}
	s.warnOfUnknownClusters(w, local)

	found = local.clusters
	isSelected := func(cluster desired.Cluster) bool { return cluster.Name == s.name }
	if i := slices.IndexFunc(found, isSelected); i >= 0 {
		if s.healthAccess != nil && !s.hasPaths {
			found[i] = s.preferRunningCluster(ctx, w, found[i])
		}
		return found[i : i+1], nil, nil
	}

	hasErrors := false
	for _, problem := range local.problems {
		if problem.Severity == desired.Warning {
			warnings = append(warnings, problem)
			continue
		}

		hasErrors = true
		fmt.Fprintln(w, problem)
	}

	if s.healthAccess != nil {
		accepted := s.loadAcceptedClusters(ctx, w, local)
		if s.name != "" && len(accepted) > 0 {
			return accepted, nil, nil
		}
		found = append(found, accepted...)
	}

	switch {
	case s.name != "":
		return nil, nil, s.unknownClusterError(found)
	case hasErrors:
		return found, warnings, errProblems
	case len(found) == 0:
		return nil, nil, noClusterError(s.paths, warnings)
	}
	return found, warnings, nil
}

// maxListedClusters is how many clusters an error names, so that it fits on a line or two.
const maxListedClusters = 5

// unknownClusterError is the error for a --cluster that names none of the valid clusters.
func (s *selection) unknownClusterError(valid []desired.Cluster) error {
	err := fmt.Errorf("no cluster %s has valid manifests in %s", s.name, s.describePaths())
	if len(valid) == 0 {
		return err
	}

	var names []string
	for _, cluster := range valid {
		names = append(names, cluster.Name)
	}
	return fmt.Errorf("%w; found %s", err, printable.JoinFirst(names, maxListedClusters, ", "))
}

// warnOfUnknownClusters prints a warning for each CLUSTER=VALUE flag that names none of the clusters in local. With a typo in the
// name, the cluster would silently get the default role or proxy.
func (s *selection) warnOfUnknownClusters(w io.Writer, local localManifests) {
	var known []string
	for _, unit := range local.units {
		known = append(known, unit.Names...)
	}

	for _, flag := range []string{"cluster-role-arn", "cluster-external-id", "proxy"} {
		for _, name := range clustersNamedBy(s.flags, flag) {
			if !slices.Contains(known, name) {
				fmt.Fprintf(w, "warning: --%s names %s, but %s has no such cluster\n", flag, name, s.describePaths())
			}
		}
	}
}

// clustersNamedBy returns the clusters in the CLUSTER=VALUE arguments of a flag; none if the command has no such flag.
func clustersNamedBy(flags *pflag.FlagSet, flag string) (names []string) {
	if flags == nil {
		return nil
	}
	if values, err := flags.GetStringToString(flag); err == nil {
		return slices.Sorted(maps.Keys(values))
	}

	values, _ := flags.GetStringArray(flag) // it fails if the command has no such flag
	for _, value := range values {
		if name, _, found := strings.Cut(value, "="); found && clusterNamePattern.MatchString(name) {
			names = append(names, name)
		}
	}
	return names
}

// loadAcceptedClusters loads the selected clusters that have no valid manifests from their last accepted settings in the state
// store. It prints a notice or an error for each to w.
func (s *selection) loadAcceptedClusters(ctx context.Context, w io.Writer, local localManifests) []desired.Cluster {
	names := []string{s.name}
	if s.name == "" {
		names = local.invalidClusterNames()
	}

	var found []desired.Cluster
	for _, name := range names {
		settings, exists, err := s.readAcceptedSettings(ctx, name)
		if err != nil {
			fmt.Fprintf(w, "%s has no valid manifests, and its last accepted settings cannot be read: %v\n", name, explainAWSError(err))
			continue
		}

		if exists && settings.Name == name {
			fmt.Fprintf(w, "%s has no valid manifests here; using its last accepted settings.\n", name)
			found = append(found, settings.Cluster())
		}
	}
	return found
}

// readAcceptedSettings returns the last accepted settings of a cluster. found is false if it has none, or no known state store.
func (s *selection) readAcceptedSettings(ctx context.Context, name string) (settings desired.Settings, found bool, err error) {
	manifest, _ := findManifest(ctx, name, s.paths) // conflicting manifests were already printed as problems
	configBase := resolveConfigBase(s.store, manifest.ConfigBase, s.paths[0], name)
	if !strings.HasPrefix(configBase, "s3://") || !clusterNamePattern.MatchString(name) {
		return desired.Settings{}, false, nil
	}

	store, err := s.healthAccess().ClusterStore(ctx, desired.Cluster{
		Name:       name,
		ConfigBase: configBase,
		Region:     cmp.Or(manifest.Region, os.Getenv("AWS_REGION"), "us-east-1"),
	})
	if err != nil {
		return desired.Settings{}, false, err
	}
	return records.AcceptedSettings(ctx, store)
}

func (s *selection) describePaths() string { return strings.Join(s.paths, ", ") }

// loadSingleCluster is loadClusters for commands that work on one cluster. It fails if several are selected.
func (s *selection) loadSingleCluster(ctx context.Context, w io.Writer) (desired.Cluster, []desired.Problem, error) {
	found, warnings, err := s.loadClusters(ctx, w)
	if err != nil {
		return desired.Cluster{}, nil, err
	}
	if len(found) > 1 {
		return desired.Cluster{}, nil, fmt.Errorf("%s holds %d clusters; choose one with --cluster", s.describePaths(), len(found))
	}
	return found[0], warnings, nil
}

// forEachCluster calls do for each selected cluster in turn. Neither a failure nor invalid manifests stop the work on the other
// clusters. With several clusters, it prints the warnings once, and each error with the name of its cluster.
//
// The result is the first of these: a cluster has failed, manifests are invalid, or do has asked for another exit code.
func (s *selection) forEachCluster(ctx context.Context, cmd *cobra.Command, do func(desired.Cluster, []desired.Problem) error) error {
	clusters, warnings, loadErr := s.loadClusters(ctx, cmd.ErrOrStderr())
	if len(clusters) == 0 {
		return loadErr
	}
	if loadErr == nil && len(clusters) == 1 {
		return asClusterError(do(clusters[0], warnings))
	}

	for _, warning := range warnings {
		fmt.Fprintln(cmd.ErrOrStderr(), warning)
	}

	failed := false
	var otherExit error // such as exitChanges
	for _, cluster := range clusters {
		err := do(cluster, nil)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err == nil {
			continue
		}

		code, isReported := errors.AsType[exitError](err)
		switch {
		case !isReported:
			fmt.Fprintf(cmd.ErrOrStderr(), "quorate: %s: %v\n", cluster.Name, err)
			failed = true
		case code == exitFailure:
			failed = true
		case otherExit == nil:
			otherExit = err
		}
	}

	if failed {
		return asClusterError(errProblems)
	}
	if loadErr != nil {
		return loadErr
	}
	return asClusterError(otherExit)
}

// takeClusterName makes the name of a cluster the only argument of cmd.
func takeClusterName(cmd *cobra.Command) {
	cmd.Args = func(_ *cobra.Command, args []string) error {
		if len(args) != 1 || !clusterNamePattern.MatchString(args[0]) {
			return fmt.Errorf("name one cluster, as in: quorate %s ha.example.com", cmd.Name())
		}
		return nil
	}
	cmd.ValidArgsFunction = func(cmd *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
		return listClusterNames(cmd.Context(), []string{"."}), cobra.ShellCompDirectiveNoFileComp
	}
}

var clusterNamePattern = regexp.MustCompile(`^[a-z0-9][a-z0-9.-]{0,252}$`)

// isFolder reports whether path names an existing folder.
func isFolder(path string) bool {
	info, err := os.Stat(path)
	if err != nil {
		return false
	}
	return info.IsDir()
}

// clusterOptions holds the flags that select clusters and give access to them.
type clusterOptions struct {
	selection
	// access returns the provider that the access flags describe. Call it only after the flags are parsed.
	access func() *access.Provider
}

func (o *clusterOptions) addClusterFlags(cmd *cobra.Command) {
	o.addFlags(cmd)
	config := addAccessFlags(cmd, keysByDefault)
	o.access = gosync.OnceValue(func() *access.Provider { return access.New(config()) })
}

// addHealthFlags is addClusterFlags for the commands that also work without valid manifests.
func (o *clusterOptions) addHealthFlags(cmd *cobra.Command) {
	o.addClusterFlags(cmd)
	o.healthAccess = o.access
}

// invalidExitAnnotation marks the commands whose exit code 1 means that a cluster has a problem. They exit with [exitInvalid] if
// a manifest is invalid.
const invalidExitAnnotation = "invalid-exit"

// runForEachCluster makes cmd call run for each selected cluster, and marks cmd with [invalidExitAnnotation].
func (o *clusterOptions) runForEachCluster(cmd *cobra.Command, run func(context.Context, *cobra.Command, desired.Cluster) error) {
	cmd.Annotations = map[string]string{invalidExitAnnotation: "true"}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return o.forEachCluster(cmd.Context(), cmd, func(cluster desired.Cluster, _ []desired.Problem) error {
			return run(cmd.Context(), cmd, cluster)
		})
	}
}

// A storeEditFunc changes keys or secrets in a cluster's state store. choice is the command's first argument. It does not need
// to lock the cluster: like a commit, it only changes the desired state, which a later reconcile applies.
type storeEditFunc func(cmd *cobra.Command, choice string, cluster desired.Cluster) error

// configureStoreEdit makes cmd take one of choices as its first argument, followed by the paths of one cluster's manifests, and call
// edit. Call it after addClusterFlags.
func (o *clusterOptions) configureStoreEdit(cmd *cobra.Command, choices []string, edit storeEditFunc) {
	parsePaths := cmd.Args
	cmd.Use += " " + strings.Join(choices, "|") + " [CLUSTER] [PATH…]"
	cmd.ValidArgs = choices
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 || !slices.Contains(choices, args[0]) {
			return errors.New("the first argument must be one of " + strings.Join(choices, ", "))
		}
		return parsePaths(cmd, args[1:])
	}

	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		cluster, _, err := o.loadSingleCluster(cmd.Context(), cmd.ErrOrStderr())
		if err != nil {
			return err
		}
		return edit(cmd, args[0], cluster)
	}
}
