package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/desired"
)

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
