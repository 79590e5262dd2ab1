package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/kopsbin"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/sync/access"
)

// importOptions holds the flags of quorate import.
type importOptions struct {
	store, name, dir, region string
	force                    bool
	role, externalID         string
	overrides                []string
}

func importCommand() *cobra.Command {
	opts := importOptions{}
	c := &cobra.Command{
		Use:     "import --state-store s3://BUCKET/PREFIX --cluster NAME",
		Short:   "Export the manifests of an existing kops cluster",
		Example: "  quorate import --state-store s3://state.example.com --cluster ha.example.com --dir clusters",
		Long: `Export the manifests of an existing cluster from its kops state store into a
folder named after the cluster, without the defaults that kops fills in. Nothing
in the state store or in AWS is changed, and keys and secrets are not read.

Exits 1 if the manifests need a correction; the files are still written.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return opts.run(c.Context(), c) },
	}

	f := c.Flags()
	f.StringVar(&opts.store, "state-store", "", "state store: s3://bucket/prefix, or a folder with a copy of one (default $KOPS_STATE_STORE)")
	f.StringVar(&opts.name, "cluster", "", "cluster to import (default $KOPS_CLUSTER_NAME; without either, list them)")
	f.StringVar(&opts.dir, "dir", ".", "folder in which to create the cluster's folder")
	f.StringVar(&opts.region, "region", cmp.Or(os.Getenv("AWS_REGION"), "us-east-1"), "region in which to look up the bucket's location")
	f.BoolVar(&opts.force, "force", false, "overwrite existing files that differ")
	f.StringVar(&opts.role, "role-arn", "", "IAM role to assume for the state store's account")
	f.StringVar(&opts.externalID, "external-id", "", externalIDUsage)
	f.StringSliceVar(&opts.overrides, "lifecycle-overrides", nil,
		"lifecycle overrides that you use with kops update cluster, such as IAMRole=ExistsAndWarnIfChanges (default: $KOPS_LIFECYCLE_OVERRIDES)")
	return c
}

// lifecycleOverrides validates the overrides from the flag or the environment, and returns them as the value of the lifecycle
// annotation. It returns "" if there are none.
func (i importOptions) lifecycleOverrides() (string, error) {
	value := strings.Join(i.overrides, ",")
	source := "--lifecycle-overrides"
	if value == "" {
		value = os.Getenv("KOPS_LIFECYCLE_OVERRIDES")
		source = "KOPS_LIFECYCLE_OVERRIDES"
	}

	overrides, problems := desired.ParseLifecycleOverrides(value)
	if len(problems) > 0 {
		return "", fmt.Errorf("%s: %s", source, strings.Join(problems, "; "))
	}

	var entries []string
	for _, o := range overrides {
		entries = append(entries, o.String())
	}
	return strings.Join(entries, ", "), nil
}

// run imports the cluster or, without --cluster, lists the clusters in the state store.
func (i importOptions) run(ctx context.Context, c *cobra.Command) error {
	i.store = cmp.Or(i.store, os.Getenv("KOPS_STATE_STORE"))
	i.name = cmp.Or(i.name, os.Getenv("KOPS_CLUSTER_NAME"))
	if i.store == "" {
		return errors.New("--state-store is required: s3://bucket/prefix, or a folder; or set KOPS_STATE_STORE")
	}
	overrides, err := i.lifecycleOverrides()
	if err != nil {
		return err
	}

	store, err := access.New(access.Config{Role: i.role, ExternalID: i.externalID}).
		Buckets(desired.Cluster{Name: i.name, Region: i.region}).
		Open(ctx, i.store)
	if err != nil {
		return explainAWSError(err)
	}
	if i.name == "" {
		names, err := kopsstore.Clusters(ctx, store)
		if err != nil {
			return explainAWSError(err)
		}
		for _, name := range names {
			fmt.Fprintln(c.OutOrStdout(), name)
		}
		return nil
	}

	cluster, err := kopsstore.Read(ctx, store, i.name)
	if err != nil {
		return explainAWSError(err)
	}

	if overrides != "" {
		if err := cluster.Annotate(desired.LifecycleAnnotation, overrides); err != nil {
			return err
		}
		fmt.Fprintf(c.OutOrStdout(), "set %s: %s\n", desired.LifecycleAnnotation, overrides)
	}

	// Commands that do not read the state store would otherwise ask for the default kops.
	if version := cluster.KopsVersion; version != kopsbin.DefaultVersion && kopsbin.CheckVersion(version) == nil {
		if err := cluster.Annotate("quorate.dev/kops-version", version); err != nil {
			return fmt.Errorf("record the version of kops: %w", err)
		}
	}

	return i.writeAndValidate(c, cluster)
}

// writeAndValidate writes the cluster's manifests into a folder named after it, and then validates them. It uses the kops version
// that last updated the cluster, and skips the validation by kops if that version is not available.
func (i importOptions) writeAndValidate(c *cobra.Command, cluster kopsstore.Cluster) error {
	w := c.OutOrStdout()
	dir := filepath.Join(i.dir, i.name)
	var files []desired.File
	for _, f := range cluster.Files {
		files = append(files, desired.File{Name: filepath.Join(dir, f.Name), Data: f.Data})
	}

	if desired.StopsWithoutAllowDowntime(files) {
		if err := cluster.Annotate(desired.AllowDowntime, "true"); err != nil {
			return err
		}
		files[0].Data = cluster.Files[0].Data
		fmt.Fprintf(w, "the cluster is stopped, so its manifest gets %s\n", desired.AllowDowntime)
	}

	if err := i.writeFiles(dir, files); err != nil {
		return err
	}
	for _, f := range files {
		fmt.Fprintln(w, "wrote", f.Name)
	}
	if len(cluster.Omitted) > 0 {
		fmt.Fprintf(w, "these stay in the state store, and were neither read nor exported: %s\n", strings.Join(cluster.Omitted, ", "))
	}

	binary, findKopsErr := access.FindKops(c.Context(), cluster.KopsVersion)
	if findKopsErr != nil {
		fmt.Fprintln(w, "the cluster needs the kops that last updated it:", findKopsErr)
		fmt.Fprintln(w, "kops has not checked the manifests")
	} else if cluster.KopsVersion != "" {
		fmt.Fprintf(w, "the cluster needs kops %s, found at %s\n", binary.Version, binary.Path)
	}

	var clusters []desired.Cluster
	var problems []desired.Problem
	err := withKops(c.Context(), true, func(judge desired.ValidateFunc) error {
		clusters, problems = desired.BuildChecked("", files, access.KopsSchema(c.Context()),
			func(built desired.Cluster, refused bool) (desired.Cluster, []desired.Problem) {
				if findKopsErr != nil {
					return built, nil
				}
				built.Policy.KopsVersion = cmp.Or(built.Policy.KopsVersion, binary.Version) // another kops may reject what this one wrote
				return judge(built, refused)
			})
		return nil
	})
	if err != nil {
		return err
	}

	if err := printProblems(c, "text", clusters, problems); err != nil {
		return err
	}
	fmt.Fprintln(w, describeNextStep(dir, findKopsErr))
	return nil
}

func describeNextStep(dir string, findKopsErr error) string {
	if errors.Is(findKopsErr, kopsbin.ErrNotFound) {
		return "next, to download that kops and verify its checksum: quorate plan " + dir + " --kops-sources download"
	}
	return "next: quorate plan " + dir
}

// writeFiles writes the files into dir. Without --force, it writes nothing if one of them exists with different content.
func (i importOptions) writeFiles(dir string, files []desired.File) error {
	for _, f := range files {
		existing, err := os.ReadFile(f.Name)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("import %s: %w", i.name, err)
		}
		if err == nil && !bytes.Equal(existing, f.Data) && !i.force {
			return fmt.Errorf("%s exists and differs; --force overwrites it", f.Name)
		}
	}

	if err := os.MkdirAll(dir, 0o750); err != nil {
		return fmt.Errorf("import %s: %w", i.name, err)
	}
	for _, f := range files {
		if err := os.WriteFile(f.Name, f.Data, 0o600); err != nil {
			return fmt.Errorf("import %s: %w", i.name, err)
		}
	}
	return nil
}
