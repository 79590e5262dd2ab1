package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/user"
	"regexp"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/state"
)

// pauseTarget holds the flags that pause and resume share.
type pauseTarget struct {
	files              *[]string
	stateStore, region string
	access             access.Config
	service            serviceClient
}

// A locatedCluster is a cluster whose state store was found.
type locatedCluster struct {
	name, storeURL string
	store          *state.Store
	// manifest is the zero value if no local file describes the cluster.
	manifest manifestSummary
	// isNew is true if the cluster has a manifest, but does not exist in the state store yet.
	isNew bool
	// caller identifies the user, for the audit log.
	caller string
}

// configureCommand adds the shared flags and the CLUSTER argument to cmd. With --server, the command then calls ask. Otherwise it
// locates the cluster and calls run.
func (t *pauseTarget) configureCommand(
	cmd *cobra.Command,
	ask func(ctx context.Context, out io.Writer, cluster string) error,
	run func(context.Context, io.Writer, locatedCluster) error,
) {
	flags := cmd.Flags()
	t.files = flags.StringSliceP("file", "f", nil, "manifest or folder of manifests (default the current folder)")
	flags.StringVar(&t.stateStore, "state-store", "", "kops state store of the cluster, s3://BUCKET; with it, no manifest is needed")
	flags.StringVar(&t.region, "region", "",
		"region in which to look up the bucket's location (default the manifest's region, then $AWS_REGION, then us-east-1)")
	flags.StringVar(&t.access.Role, "role-arn", "", "IAM role to assume for the cluster's account")
	flags.StringVar(&t.access.ExternalID, "external-id", "", externalIDUsage)

	t.service.addFlags(cmd)
	takeClusterName(cmd)

	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if t.service.url != "" {
			return ask(cmd.Context(), cmd.OutOrStdout(), args[0])
		}

		found, err := t.locateCluster(cmd.Context(), args[0])
		if err != nil {
			return explainAWSError(err)
		}
		if err := run(cmd.Context(), cmd.OutOrStdout(), found); err != nil {
			return explainAWSError(err)
		}
		return nil
	}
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

// locateCluster finds and opens the cluster's state store. It fails unless the cluster is in a manifest or in the state store,
// so that pausing a misspelt name does not appear to succeed.
func (t *pauseTarget) locateCluster(ctx context.Context, name string) (locatedCluster, error) {
	manifest, configBase, err := t.findConfigBase(ctx, name)
	if err != nil {
		return locatedCluster{}, err
	}
	storeURL := topology.ParentFolder(configBase)

	cluster := desired.Cluster{
		Name:       name,
		ConfigBase: configBase,
		Region:     cmp.Or(t.region, manifest.region, os.Getenv("AWS_REGION"), "us-east-1"),
	}
	provider := access.New(t.access)
	exists, err := provider.ClusterExists(ctx, cluster)
	if err != nil {
		return locatedCluster{}, err
	}

	namesOtherStore := manifest.configBase != "" && manifest.configBase != configBase
	isInManifest := manifest.file != "" && !namesOtherStore
	if !exists && !isInManifest {
		return locatedCluster{}, fmt.Errorf("there is no cluster %s in %s; check the name and the state store", name, storeURL)
	}

	store, err := provider.ClusterStore(ctx, cluster)
	if err != nil {
		return locatedCluster{}, fmt.Errorf("open Quorate's state of %s: %w", name, err)
	}

	return locatedCluster{
		name:     name,
		storeURL: storeURL,
		store:    store,
		manifest: manifest,
		isNew:    !exists,
		caller:   callerIdentity(ctx, provider, cluster.Region),
	}, nil
}

// findConfigBase returns the cluster's manifest, which may be zero, and the URL of its folder in the state store.
func (t *pauseTarget) findConfigBase(ctx context.Context, name string) (manifestSummary, string, error) {
	paths := *t.files
	if len(paths) == 0 {
		paths = []string{"."}
	}

	// With only --state-store, the current folder is not searched.
	var manifest manifestSummary
	if len(*t.files) > 0 || t.stateStore == "" {
		found, err := findManifest(ctx, name, paths)
		if err != nil {
			return manifestSummary{}, "", err
		}
		manifest = found
	}

	configBase := resolveConfigBase(t.stateStore, manifest.configBase, cmp.Or(manifest.file, paths[0]), name)
	if configBase == "" {
		return manifestSummary{}, "", fmt.Errorf(
			"no manifest in %s names the state store of %s; check the name, or give --state-store s3://BUCKET",
			strings.Join(paths, ", "), name)
	}
	return manifest, configBase, nil
}

// callerTimeout is how long STS may delay a pause.
const callerTimeout = 3 * time.Second

// callerIdentity returns the ARN of the AWS caller. It falls back to the local user and host, because pausing must work during an
// outage of STS.
func callerIdentity(ctx context.Context, provider *access.Provider, region string) string {
	ctx, cancel := context.WithTimeout(ctx, callerTimeout)
	defer cancel()
	if arn, err := provider.CallerARN(ctx, region); err == nil {
		return arn
	}

	name := "unknown"
	if u, err := user.Current(); err == nil {
		name = u.Username
	}
	return fmt.Sprintf("%s@%s, AWS identity unknown", name, access.Identity("").Host)
}
