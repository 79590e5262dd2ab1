package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/rules"
)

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

	s.files = map[string][]desired.File{}
	for _, unit := range local.units {
		for _, cluster := range unit.Clusters {
			s.files[cluster.Name] = unit.Files
		}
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
