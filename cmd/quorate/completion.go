package main

import (
	"context"

	"github.com/spf13/cobra"
)

// completeClusterFlag returns the names of the clusters under the paths that the command line has so far.
func completeClusterFlag(cmd *cobra.Command, paths []string, _ string) ([]string, cobra.ShellCompDirective) {
	if len(paths) == 0 {
		paths = []string{"."}
	}
	return listClusterNames(cmd.Context(), paths), cobra.ShellCompDirectiveNoFileComp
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
