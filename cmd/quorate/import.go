package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/cli"
	"github.com/quorate/quorate/internal/kopsbin"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/upgrade"
)

// importOptions holds the flags of quorate import.
type importOptions struct {
	store, name, dir, region string
	force                    bool
	role, externalID         string
	overrides                []string
}

func importCommand() *cobra.Command {
	var opts importOptions
	cmd := &cobra.Command{
		Use:     "import CLUSTER --state-store s3://BUCKET/PREFIX",
		Short:   "Export the manifests of a kops cluster, or copy a kops edit into them",
		Example: "  quorate import ha.example.com --state-store s3://state.example.com --dir clusters",
		Long: fmt.Sprintf(`Export the manifests of an existing cluster from its kops state store into a
folder named after the cluster, without the defaults that kops fills in. Nothing
in the state store or in AWS is changed, and keys and secrets are not read.

If the cluster's manifests are already below --dir, or by default in the clone,
only the fields that were edited with kops are changed. Annotations, comments,
files, and changes that have yet to be applied are kept. For templates, the
edits are printed.

Exits %d if the manifests need a correction, a difference is left for you to
decide, or the kops that must check them is not available; the files are still
written.`, exitFailure),
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				opts.name = args[0]
			}
			return opts.run(cmd.Context(), cmd)
		},
	}

	flags := cmd.Flags()
	flags.StringVar(&opts.store, "state-store", "",
		"state store: s3://bucket/prefix, or a folder with a copy of one (default $KOPS_STATE_STORE)")
	flags.StringVar(&opts.name, "cluster", "", "same as CLUSTER (default $KOPS_CLUSTER_NAME; without either, list them)")
	flags.StringVar(&opts.dir, "dir", ".", "folder in which to find the cluster's manifests, or else to create its folder")
	flags.StringVar(&opts.region, "region", cmp.Or(os.Getenv("AWS_REGION"), "us-east-1"),
		"region in which to look up the bucket's location")
	flags.BoolVar(&opts.force, "force", false,
		"take the state store's value even where that may undo a commit, and overwrite files that are no manifests")
	flags.StringVar(&opts.role, "role-arn", "", "IAM role to assume for the state store's account")
	flags.StringVar(&opts.externalID, "external-id", "", externalIDUsage)
	flags.StringSliceVar(&opts.overrides, "lifecycle-overrides", nil,
		"lifecycle overrides that you use with kops update cluster, such as IAMRole=ExistsAndWarnIfChanges "+
			"(default: $KOPS_LIFECYCLE_OVERRIDES)")

	cli.AddCheck(cmd, func() error {
		if opts.store == "" && os.Getenv("KOPS_STATE_STORE") == "" {
			return errors.New("--state-store is required: s3://bucket/prefix, or a folder; or set KOPS_STATE_STORE")
		}
		return nil
	})
	return cmd
}

// lifecycleOverrides validates the overrides from the flag or the environment, and returns them as the value of the lifecycle
// annotation. It returns "" if there are none.
func (o importOptions) lifecycleOverrides() (string, error) {
	value := strings.Join(o.overrides, ",")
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
	for _, override := range overrides {
		entries = append(entries, override.String())
	}
	return strings.Join(entries, ", "), nil
}

// run imports the cluster or, without --cluster, lists the clusters in the state store.
func (o importOptions) run(ctx context.Context, cmd *cobra.Command) error {
	o.store = cmp.Or(o.store, os.Getenv("KOPS_STATE_STORE"))
	o.name = cmp.Or(o.name, os.Getenv("KOPS_CLUSTER_NAME"))

	overrides, err := o.lifecycleOverrides()
	if err != nil {
		return err
	}

	provider := access.New(access.Config{Role: o.role, ExternalID: o.externalID})
	buckets := provider.Buckets(desired.Cluster{Name: o.name, Region: o.region})
	store, err := buckets.Open(ctx, o.store)
	if err != nil {
		return explainAWSError(err)
	}
	if o.name == "" {
		return printClusterNames(ctx, cmd.OutOrStdout(), store)
	}

	cluster, err := kopsstore.Read(ctx, store, o.name)
	if err != nil {
		return explainAWSError(err)
	}

	existing, found, err := o.findExisting(ctx, cmd.Flags().Changed("dir"))
	if err != nil {
		return err
	}
	if found {
		edits := upgrade.Import{Cluster: o.name, Force: o.force}
		if overrides != "" {
			edits.Annotations = map[string]string{desired.LifecycleAnnotation: overrides}
		}
		if edits.Record, err = o.readRecord(ctx, provider); err != nil {
			return fmt.Errorf("read what was last applied to %s: %w; to compare by hand, import it into an empty --dir", o.name, explainAWSError(err))
		}
		return o.importEdits(cmd, existing, cluster, edits)
	}

	if overrides != "" {
		if err := cluster.Annotate(desired.LifecycleAnnotation, overrides); err != nil {
			return fmt.Errorf("record the lifecycle overrides: %w", err)
		}
		fmt.Fprintf(cmd.OutOrStdout(), "set %s: %s\n", desired.LifecycleAnnotation, overrides)
	}

	// Commands that do not read the state store would otherwise ask for the default kops.
	version := cluster.KopsVersion
	isValid := kopsbin.CheckVersion(version) == nil
	if isValid && version != kopsbin.DefaultVersion {
		if err := cluster.Annotate("quorate.dev/kops-version", version); err != nil {
			return fmt.Errorf("record the version of kops: %w", err)
		}
	}

	dir := filepath.Join(o.dir, o.name)
	files, err := o.writeManifests(cmd.OutOrStdout(), dir, cluster)
	if err != nil {
		return err
	}
	return validateImported(cmd, importTarget{name: o.name, path: dir, files: files}, version)
}

func printClusterNames(ctx context.Context, w io.Writer, store kopsstore.Store) error {
	names, err := kopsstore.Clusters(ctx, store)
	if err != nil {
		return explainAWSError(err)
	}

	for _, name := range names {
		fmt.Fprintln(w, name)
	}
	return nil
}

// writeManifests writes the cluster's manifests into dir, says so to w, and returns the files.
func (o importOptions) writeManifests(w io.Writer, dir string, cluster kopsstore.Cluster) ([]desired.File, error) {
	var files []desired.File
	for _, file := range cluster.Files {
		files = append(files, desired.File{Name: filepath.Join(dir, file.Name), Data: file.Data})
	}

	if desired.StopsWithoutAllowDowntime(files) {
		if err := cluster.Annotate(desired.AllowDowntime, "true"); err != nil {
			return nil, fmt.Errorf("record that the cluster is stopped: %w", err)
		}
		files[0].Data = cluster.Files[0].Data // the first file has the Cluster
		fmt.Fprintf(w, "the cluster is stopped, so its manifest gets %s\n", desired.AllowDowntime)
	}

	if err := o.writeFiles(dir, files); err != nil {
		return nil, err
	}

	for _, file := range files {
		fmt.Fprintln(w, "wrote", file.Name)
	}
	if len(cluster.Omitted) > 0 {
		fmt.Fprintf(w, "these stay in the state store, and were neither read nor exported: %s\n", strings.Join(cluster.Omitted, ", "))
	}
	return files, nil
}

// An importTarget is the manifests that an import has written or edited.
type importTarget struct {
	// name is the cluster's, and path that of its folder or file. store is the state store of manifests without a configBase.
	name, path, store string
	// files may have other clusters too.
	files []desired.File
}

// validateImported validates the manifests with the kops version that last updated the cluster. If that version is not available, it
// makes the other checks, and fails.
func validateImported(cmd *cobra.Command, target importTarget, kopsVersion string) error {
	ctx := cmd.Context()
	w := cmd.OutOrStdout()

	binary, findKopsErr := access.FindKops(ctx, kopsVersion)
	if findKopsErr != nil {
		fmt.Fprintln(w, "the cluster needs the kops that last updated it:", findKopsErr)
		fmt.Fprintln(w, "kops has not checked the manifests")
	} else if kopsVersion != "" {
		fmt.Fprintf(w, "the cluster needs kops %s, found at %s\n", binary.Version, binary.Path)
	}

	validator, err := newKopsValidator(ctx, renderEveryCluster)
	if err != nil {
		return err
	}

	validate := func(built desired.Cluster, refused bool) (desired.Cluster, []desired.Problem) {
		if findKopsErr != nil || built.Name != target.name {
			return built, nil
		}

		// Another kops may reject what this one wrote.
		built.Policy.KopsVersion = cmp.Or(built.Policy.KopsVersion, binary.Version)
		return validator.validate(built, refused)
	}
	clusters, problems := desired.BuildChecked(target.store, target.files, access.KopsSchema(ctx), validate)
	if validator.err != nil {
		return validator.err
	}

	selector := target.path
	if len(clusters) > 1 {
		selector += " --cluster " + target.name
	}

	// What kops has not checked must not be called ok.
	clusters = slices.DeleteFunc(clusters, func(c desired.Cluster) bool { return findKopsErr != nil || c.Name != target.name })
	if err := printProblems(cmd, "text", clusters, problems); err != nil {
		return err
	}

	fmt.Fprintln(w, describeNextStep(selector, findKopsErr))
	if findKopsErr != nil {
		return errProblems
	}
	return nil
}

func describeNextStep(selector string, findKopsErr error) string {
	if errors.Is(findKopsErr, kopsbin.ErrNotFound) {
		return "next, to download that kops and verify its checksum: quorate plan " + selector + " --kops-sources download"
	}
	return "next: quorate plan " + selector
}

// writeFiles writes the files into dir. It writes nothing if one of them exists with different content, unless that is no manifest and
// --force is set.
func (o importOptions) writeFiles(dir string, files []desired.File) error {
	for _, file := range files {
		existing, err := os.ReadFile(file.Name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return fmt.Errorf("import %s: %w", o.name, err)
		}

		switch {
		case bytes.Equal(existing, file.Data):
		case len(kopsspec.Identify(existing)) > 0: // it may have annotations, or be another cluster's
			return fmt.Errorf("%s has other manifests, or is ignored; move it, or choose another --dir", file.Name)
		case !o.force:
			return fmt.Errorf("%s exists and differs; --force overwrites it", file.Name)
		}
	}

	if err := os.MkdirAll(dir, 0o750); err != nil {
		return fmt.Errorf("import %s: %w", o.name, err)
	}
	for _, file := range files {
		if err := os.WriteFile(file.Name, file.Data, 0o600); err != nil {
			return fmt.Errorf("import %s: %w", o.name, err)
		}
	}
	return nil
}
