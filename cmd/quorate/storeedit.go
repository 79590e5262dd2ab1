package main

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/desired"
)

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
