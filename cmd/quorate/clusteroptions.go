package main

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/access"
)

// clusterOptions holds the flags that select clusters and give access to them.
type clusterOptions struct {
	selection
	// access returns the provider that the access flags describe. Call it only after the flags are parsed.
	access func() *access.Provider
}

func (o *clusterOptions) addClusterFlags(cmd *cobra.Command) {
	o.addFlags(cmd)
	config := addAccessFlags(cmd, keysByDefault)
	o.access = sync.OnceValue(func() *access.Provider { return access.New(config()) })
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
