package main

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/desired/layout"
	"github.com/quorate/quorate/internal/cli"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/upgrade"
)

func upgradeCommand() *cobra.Command {
	var opts upgradeOptions
	cmd := &cobra.Command{
		Use:   "upgrade [CLUSTER] [PATH…]",
		Short: "Edit manifests to update the versions, images and certificates that are due",
		Example: `  quorate upgrade clusters/dev
  quorate upgrade clusters/dev --kubernetes-version 1.35`,
		Long: fmt.Sprintf(`Edit manifests (by default those under the current folder) for everything that
quorate status shows as due: Kubernetes, kops, images, CAs and the certificates
of nodes. Comments and formatting are kept; for a template, the file that
contains the value is edited. Nothing is downgraded, and custom images are left
alone. A version of Kubernetes that kops deprecates gets its last patch release,
and after that the next minor version.

It only edits files: commit the edits to apply them. It reads AWS as a plan
does. Without access, it still updates Kubernetes and dated Ubuntu images.
Exits %d if an edit cannot be made.`, exitFailure),
		RunE: func(cmd *cobra.Command, _ []string) error { return opts.run(cmd.Context(), cmd) },
	}

	opts.addFlags(cmd)
	opts.accessConfig = addAccessFlags(cmd, keysOnRequest)
	cmd.Flags().StringVar(&opts.version, "kubernetes-version", "",
		"upgrade to this version, such as 1.35.4, or 1.35 for the patch that the channel recommends")
	cmd.Flags().BoolVar(&opts.dryRun, "dry-run", false, "print the changes without editing files")
	cli.AddOutputFlag(cmd, &opts.output, "text", "json")

	cli.AddCheck(cmd, func() error {
		if err := upgrade.CheckVersion(opts.version); err != nil {
			return fmt.Errorf("--kubernetes-version: %w", err)
		}
		return nil
	})
	return cmd
}

// upgradeOptions holds the flags of quorate upgrade.
type upgradeOptions struct {
	selection
	version, output string
	dryRun          bool
	accessConfig    func() access.Config
}

// upgradeReport is the JSON output.
type upgradeReport struct {
	Changes []upgrade.Change `json:"changes"`
	Skipped []upgrade.Note   `json:"skipped"`
	Failed  []upgrade.Note   `json:"failed"`
	Files   []string         `json:"files"`
}

func (o *upgradeOptions) run(ctx context.Context, cmd *cobra.Command) error {
	clusters, _, err := o.loadClusters(ctx, cmd.ErrOrStderr())
	if err != nil {
		return err
	}
	editor, err := o.openEditor(ctx)
	if err != nil {
		return err
	}

	cfg := o.accessConfig()
	cfg.ReadOnly = true
	provider := access.New(cfg)

	recommended := upgrade.Recommend(ctx, provider.Channels(), access.Inspector{Provider: provider}, clusters, o.version)
	edits := editor.Edit(recommended.Changes)
	if err := ctx.Err(); err != nil {
		return err
	}

	report := upgradeReport{
		Changes: nonNil(edits.Changes),
		Skipped: nonNil(recommended.Skipped),
		Failed:  nonNil(slices.Concat(recommended.Failed, edits.Failed)),
		Files:   []string{},
	}
	for _, path := range slices.Sorted(maps.Keys(edits.Files)) {
		name := editor.Listing.LocalName(path)
		report.Files = append(report.Files, name)
		if o.dryRun {
			continue
		}

		if err := replaceText(name, edits.Files[path]); err != nil {
			return fmt.Errorf("save the upgraded manifest: %w", err)
		}
	}

	if err := o.printReport(cmd, report); err != nil {
		return fmt.Errorf("print the changes: %w", err)
	}
	if len(report.Failed) > 0 {
		return errProblems
	}
	return nil
}

// replaceText overwrites a file with text. The file keeps its encoding and its mode.
func replaceText(name string, text []byte) error {
	original, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	encoded, err := kopsspec.EncodeLike(original, text)
	if err != nil {
		return fmt.Errorf("encode %s: %w", name, err)
	}
	return os.WriteFile(name, encoded, 0o600)
}

// openEditor returns an editor of manifest files that covers the whole Git working copy, because the selected clusters may
// share files with other clusters.
func (o *upgradeOptions) openEditor(ctx context.Context) (upgrade.Editor, error) {
	editor := upgrade.Editor{
		Reader: &manifests.Reader{Expand: access.ExpandTemplates(ctx)},
		Store:  resolveStateStore(o.store, o.paths[0]),
	}

	paths := slices.Clone(o.paths)
	for _, path := range o.paths {
		absolute, err := filepath.Abs(path)
		if err != nil {
			return upgrade.Editor{}, fmt.Errorf("find the working copy of %s: %w", path, err)
		}

		root, found := layout.FindWorkingCopy(absolute)
		if !found {
			editor.Partial = true
			continue
		}

		root = relativeToWorkingDir(root)
		if !slices.Contains(paths, root) {
			paths = append(paths, root)
		}
	}

	listing, _, err := layout.ListLocal(paths...)
	if err != nil {
		return upgrade.Editor{}, fmt.Errorf("list the files of the working copy: %w", err)
	}

	editor.Listing = listing
	return editor, nil
}

func relativeToWorkingDir(path string) string {
	workingDir, _ := os.Getwd() // on an error, Rel fails too and path is returned
	if relative, err := filepath.Rel(workingDir, path); err == nil {
		return relative
	}
	return path
}

func (o *upgradeOptions) printReport(cmd *cobra.Command, report upgradeReport) error {
	w := cmd.OutOrStdout()
	if o.output == "json" {
		return writeJSON(w, report)
	}

	for _, change := range report.Changes {
		fmt.Fprintln(w, change)
	}
	for _, note := range report.Skipped {
		fmt.Fprintln(w, "skipped", note)
	}
	for _, note := range report.Failed {
		fmt.Fprintln(cmd.ErrOrStderr(), "quorate:", note)
	}

	verb := "Edited"
	if o.dryRun {
		verb = "Would edit"
	}
	for _, file := range report.Files {
		fmt.Fprintln(w, verb, file)
	}
	if len(report.Files)+len(report.Failed) == 0 {
		fmt.Fprintln(w, "Nothing to upgrade.")
	}
	return nil
}
