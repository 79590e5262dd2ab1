package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/reconcile"
)

// selection is which clusters a command is about; all commands are told in the same way.
type selection struct {
	store, name string
	paths       []string
	// sketched gives the clusters what kops makes of them, without AWS.
	sketched bool
	// healthAccess is set by the commands that only report health. They also take clusters without valid manifests.
	healthAccess func() *access.Provider
}

// pathFlags makes the arguments of the command paths of manifests.
func (s *selection) pathFlags(c *cobra.Command) {
	stateStoreFlag(c, &s.store)
	files := fileFlag(c)
	c.Args = func(_ *cobra.Command, args []string) error {
		if s.paths = append(args, *files...); len(s.paths) == 0 {
			s.paths = []string{"."}
		}
		return nil
	}
}

// flags also let the user choose one cluster.
func (s *selection) flags(c *cobra.Command) {
	s.pathFlags(c)
	c.Flags().StringVar(&s.name, "cluster", "", "select this cluster, and ignore problems in the others")
	cobra.CheckErr(c.RegisterFlagCompletionFunc("cluster", func(c *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
		if len(args) == 0 {
			args = []string{"."}
		}
		return names(c.Context(), args), cobra.ShellCompDirectiveNoFileComp
	}))
}

// fileFlag takes manifests as kops and kubectl do, besides the arguments: scripts say it so.
func fileFlag(c *cobra.Command) *[]string {
	return c.Flags().StringSliceP("file", "f", nil, "manifest file or folder; same as a PATH argument")
}

// names are those of the clusters that can be read.
func names(ctx context.Context, paths []string) (all []string) {
	m, _ := readManifests(ctx, "", nil, paths...)
	for _, c := range m.clusters {
		all = append(all, c.Name)
	}
	return all
}

// read reads the manifests of the paths, and asks kops about them.
func (s *selection) read(ctx context.Context) (m localManifests, err error) {
	err = withKops(ctx, s.sketched, func(judge desired.Judge) (err error) {
		m, err = readManifests(ctx, stateStore(s.store, s.paths[0]), judge, s.paths...)
		return err
	})
	return m, err
}

// clusters are the ones that were chosen. Every problem with them is printed to w; an error comes with those that can be
// read all the same.
func (s *selection) clusters(ctx context.Context, w io.Writer) (found []desired.Cluster, warnings []desired.Problem, err error) {
	m, err := s.read(ctx)
	if err != nil {
		return nil, nil, err
	}
	found = m.clusters
	named := func(c desired.Cluster) bool { return c.Name == s.name }
	if i := slices.IndexFunc(found, named); i >= 0 {
		return found[i : i+1], nil, nil
	}
	for _, p := range m.problems {
		if p.Severity == desired.Warning {
			warnings = append(warnings, p)
			continue
		}
		err = errProblems
		fmt.Fprintln(w, p)
	}
	if s.healthAccess != nil {
		accepted := s.acceptedClusters(ctx, w, m)
		if s.name != "" && len(accepted) > 0 {
			return accepted, nil, nil
		}
		found = append(found, accepted...)
	}
	switch {
	case s.name != "":
		return nil, nil, fmt.Errorf("no cluster %s can be read in %s", s.name, s.where())
	case err == nil && len(found) == 0:
		err = noCluster(s.paths, warnings)
	}
	return found, warnings, err
}

// acceptedClusters are the chosen clusters that have no valid manifests, as their last accepted settings describe them.
func (s *selection) acceptedClusters(ctx context.Context, w io.Writer, m localManifests) (found []desired.Cluster) {
	wanted := []string{s.name}
	if s.name == "" {
		wanted = nil
		for _, u := range m.units {
			if len(u.Errors()) > 0 {
				wanted = append(wanted, u.Names...)
			}
		}
		slices.Sort(wanted)
	}
	for _, name := range slices.Compact(wanted) {
		manifest, _ := findManifest(ctx, name, s.paths) // two that disagree are among the problems
		base := manifest.configBase
		if store := stateStore(s.store, s.paths[0]); store != "" && (base == "" || s.store != "") {
			base = strings.TrimRight(store, "/") + "/" + name
		}
		if !strings.HasPrefix(base, "s3://") || !clusterName.MatchString(name) {
			continue
		}
		store, err := s.healthAccess().ClusterStore(ctx, desired.Cluster{Name: name, ConfigBase: base, Region: cmp.Or(manifest.region, os.Getenv("AWS_REGION"), "us-east-1")})
		var settings desired.Settings
		if err == nil {
			settings, _, err = reconcile.AcceptedSettings(ctx, store)
		}
		switch {
		case err != nil:
			fmt.Fprintf(w, "%s has no valid manifests, and its last accepted settings cannot be read: %v\n", name, explained(err))
		case settings.Name == name:
			fmt.Fprintf(w, "%s has no valid manifests here; using its last accepted settings.\n", name)
			found = append(found, settings.Cluster())
		}
	}
	return found
}

func (s *selection) where() string { return strings.Join(s.paths, ", ") }

// cluster is the only one.
func (s *selection) cluster(ctx context.Context, w io.Writer) (desired.Cluster, []desired.Problem, error) {
	found, warnings, err := s.clusters(ctx, w)
	if err == nil && len(found) > 1 {
		err = fmt.Errorf("%s holds %d clusters; choose one with --cluster", s.where(), len(found))
	}
	if err != nil {
		return desired.Cluster{}, nil, err
	}
	return found[0], warnings, nil
}

// each does something for one cluster after the other, whatever becomes of the one before, and ends with the gravest of
// their codes. What goes wrong is told with the cluster that it is about, if there are several.
func (s *selection) each(ctx context.Context, c *cobra.Command, do func(desired.Cluster, []desired.Problem) error) error {
	found, warnings, err := s.clusters(ctx, c.ErrOrStderr())
	if err != nil && len(found) == 0 {
		return err
	}
	if err == nil && len(found) == 1 {
		return ofCluster(do(found[0], warnings))
	}
	for _, warning := range warnings {
		fmt.Fprintln(c.ErrOrStderr(), warning)
	}
	for _, cluster := range found {
		failure := do(cluster, nil)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if _, told := errors.AsType[exitError](failure); failure != nil && !told {
			fmt.Fprintf(c.ErrOrStderr(), "quorate: %s: %v\n", cluster.Name, failure)
			failure = errProblems
		}
		if err == nil || errors.Is(failure, errProblems) {
			err = ofCluster(failure)
		}
	}
	return err
}
