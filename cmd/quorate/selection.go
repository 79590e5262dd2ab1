package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/reconcile/records"
)

// A selection is the clusters that a command works on, from its PATH arguments and --file, --cluster and --state-store.
type selection struct {
	store, name string
	paths       []string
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
func (s *selection) addPathFlags(c *cobra.Command) {
	s.flags = c.Flags()
	addStateStoreFlag(c, &s.store)
	files := addFileFlag(c)
	c.Args = func(_ *cobra.Command, args []string) error {
		s.paths = append(args, *files...)
		if len(s.paths) == 0 {
			s.paths = []string{"."}
		}
		return nil
	}
}

// addFlags is addPathFlags plus --cluster.
func (s *selection) addFlags(c *cobra.Command) {
	s.addPathFlags(c)
	c.Flags().StringVar(&s.name, "cluster", "", "select this cluster, and ignore problems in the others")
	cobra.CheckErr(c.RegisterFlagCompletionFunc("cluster", func(c *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
		if len(args) == 0 {
			args = []string{"."}
		}
		return listClusterNames(c.Context(), args), cobra.ShellCompDirectiveNoFileComp
	}))
}

// addFileFlag adds -f as an alternative to PATH arguments, because scripts for kops and kubectl are written that way.
func addFileFlag(c *cobra.Command) *[]string {
	return c.Flags().StringSliceP("file", "f", nil, "manifest file or folder; same as a PATH argument")
}

// listClusterNames returns the names of the valid clusters under paths, for shell completion.
func listClusterNames(ctx context.Context, paths []string) (all []string) {
	m, _ := readManifests(ctx, "", nil, paths...)
	for _, c := range m.clusters {
		all = append(all, c.Name)
	}
	return all
}

// loadManifests reads the manifests under the selected paths, and validates them with kops.
func (s *selection) loadManifests(ctx context.Context) (m localManifests, err error) {
	err = withKops(ctx, s.renderOffline, func(judge desired.ValidateFunc) (err error) {
		m, err = readManifests(ctx, resolveStateStore(s.store, s.paths[0]), judge, s.paths...)
		return err
	})
	return m, err
}

// loadClusters returns the selected clusters and the warnings, and prints errors in the manifests to w. If some manifests are
// invalid, it returns the valid clusters together with errProblems. If --cluster names a valid cluster, all problems are ignored.
func (s *selection) loadClusters(ctx context.Context, w io.Writer) (found []desired.Cluster, warnings []desired.Problem, err error) {
	local, err := s.loadManifests(ctx)
	if err != nil {
		return nil, nil, err
	}
	s.warnOfUnknownClusters(w, local)

	found = local.clusters
	isSelected := func(c desired.Cluster) bool { return c.Name == s.name }
	if i := slices.IndexFunc(found, isSelected); i >= 0 {
		return found[i : i+1], nil, nil
	}

	for _, p := range local.problems {
		if p.Severity == desired.Warning {
			warnings = append(warnings, p)
			continue
		}
		err = errProblems
		fmt.Fprintln(w, p)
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
		return nil, nil, fmt.Errorf("no cluster %s can be read in %s", s.name, s.describePaths())
	case err == nil && len(found) == 0:
		err = noClusterError(s.paths, warnings)
	}
	return found, warnings, err
}

// warnOfUnknownClusters prints a warning for each CLUSTER=VALUE flag that names none of the clusters in local. With a typo in the
// name, the cluster would silently get the default role or proxy.
func (s *selection) warnOfUnknownClusters(w io.Writer, local localManifests) {
	var known []string
	for _, u := range local.units {
		known = append(known, u.Names...)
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

	values, _ := flags.GetStringArray(flag)
	for _, value := range values {
		if name, _, found := strings.Cut(value, "="); found && clusterNamePattern.MatchString(name) {
			names = append(names, name)
		}
	}
	return names
}

// loadAcceptedClusters loads the selected clusters that have no valid manifests from their last accepted settings in the state
// store. It prints a notice or an error for each to w.
func (s *selection) loadAcceptedClusters(ctx context.Context, w io.Writer, local localManifests) (found []desired.Cluster) {
	wanted := []string{s.name}
	if s.name == "" {
		wanted = nil
		for _, u := range local.units {
			if len(u.Errors()) > 0 {
				wanted = append(wanted, u.Names...)
			}
		}
		slices.Sort(wanted)
	}

	for _, name := range slices.Compact(wanted) {
		manifest, _ := findManifest(ctx, name, s.paths) // conflicting manifests were already printed as problems
		base := resolveConfigBase(s.store, manifest.configBase, s.paths[0], name)
		if !strings.HasPrefix(base, "s3://") || !clusterNamePattern.MatchString(name) {
			continue
		}

		store, err := s.healthAccess().ClusterStore(ctx, desired.Cluster{
			Name:       name,
			ConfigBase: base,
			Region:     cmp.Or(manifest.region, os.Getenv("AWS_REGION"), "us-east-1"),
		})
		var settings desired.Settings
		if err == nil {
			settings, _, err = records.AcceptedSettings(ctx, store)
		}

		switch {
		case err != nil:
			fmt.Fprintf(w, "%s has no valid manifests, and its last accepted settings cannot be read: %v\n", name, explainAWSError(err))
		case settings.Name == name:
			fmt.Fprintf(w, "%s has no valid manifests here; using its last accepted settings.\n", name)
			found = append(found, settings.Cluster())
		}
	}
	return found
}

func (s *selection) describePaths() string { return strings.Join(s.paths, ", ") }

// loadSingleCluster is loadClusters for commands that work on one cluster. It fails if several are selected.
func (s *selection) loadSingleCluster(ctx context.Context, w io.Writer) (desired.Cluster, []desired.Problem, error) {
	found, warnings, err := s.loadClusters(ctx, w)
	if err == nil && len(found) > 1 {
		err = fmt.Errorf("%s holds %d clusters; choose one with --cluster", s.describePaths(), len(found))
	}
	if err != nil {
		return desired.Cluster{}, nil, err
	}
	return found[0], warnings, nil
}

// forEachCluster calls do for each selected cluster in turn, and continues after a failure. With several clusters, it prints the
// warnings once, and each error with the name of its cluster. In the result, exit code 1 takes precedence over others.
func (s *selection) forEachCluster(ctx context.Context, c *cobra.Command, do func(desired.Cluster, []desired.Problem) error) error {
	found, warnings, err := s.loadClusters(ctx, c.ErrOrStderr())
	if err != nil && len(found) == 0 {
		return err
	}
	if err == nil && len(found) == 1 {
		return asClusterError(do(found[0], warnings))
	}

	for _, warning := range warnings {
		fmt.Fprintln(c.ErrOrStderr(), warning)
	}
	for _, cluster := range found {
		clusterErr := do(cluster, nil)
		if ctx.Err() != nil {
			return ctx.Err()
		}

		_, isReported := errors.AsType[exitError](clusterErr)
		if clusterErr != nil && !isReported {
			fmt.Fprintf(c.ErrOrStderr(), "quorate: %s: %v\n", cluster.Name, clusterErr)
			clusterErr = errProblems
		}
		if err == nil || errors.Is(clusterErr, errProblems) {
			err = asClusterError(clusterErr)
		}
	}
	return err
}

// clusterOptions holds the flags that select clusters and give access to them.
type clusterOptions struct {
	selection
	// access returns the provider that the access flags describe. Call it only after the flags are parsed.
	access func() *access.Provider
}

func (x *clusterOptions) addClusterFlags(c *cobra.Command) {
	x.addFlags(c)
	config := addAccessFlags(c, true)
	x.access = sync.OnceValue(func() *access.Provider { return access.New(config()) })
}

// addHealthFlags is addClusterFlags for the commands that also work without valid manifests.
func (x *clusterOptions) addHealthFlags(c *cobra.Command) {
	x.addClusterFlags(c)
	x.healthAccess = x.access
}

// usageExitAnnotation marks the commands whose exit code 1 means that a cluster has a problem. They exit with [exitUsage] if the
// command line or a manifest is invalid.
const usageExitAnnotation = "usage-exit"

// runForEachCluster makes c call run for each selected cluster, and marks c with [usageExitAnnotation].
func (x *clusterOptions) runForEachCluster(c *cobra.Command, run func(context.Context, *cobra.Command, desired.Cluster) error) {
	c.Annotations = map[string]string{usageExitAnnotation: "true"}
	c.RunE = func(c *cobra.Command, _ []string) error {
		return x.forEachCluster(c.Context(), c, func(cluster desired.Cluster, _ []desired.Problem) error {
			return run(c.Context(), c, cluster)
		})
	}
}
