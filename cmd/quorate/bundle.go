package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/sync/bundle"
)

// addBundleFlag adds --bundle, and makes the command write the bundle after it has checked all clusters. cmd.RunE must be set.
func (o *doctorOptions) addBundleFlag(cmd *cobra.Command) {
	cmd.Flags().StringVar(&o.bundleFile, "bundle", "", "write a `file` without secrets, to attach to a bug report")

	diagnose := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if o.bundleFile == "" {
			return diagnose(cmd, args)
		}
		if err := checkBundleFile(o.bundleFile); err != nil {
			return err
		}

		// A check that fails is the reason for a bundle.
		diagnoseErr := diagnose(cmd, args)
		if len(o.collected) == 0 {
			fmt.Fprintf(cmd.ErrOrStderr(), "%s was not written, because no cluster was checked.\n", o.bundleFile)
			return diagnoseErr
		}

		if err := o.writeBundle(cmd.ErrOrStderr()); err != nil {
			return err
		}
		return diagnoseErr
	}
}

// checkBundleFile keeps "quorate doctor --bundle cluster.yaml" from overwriting the manifest.
func checkBundleFile(name string) error {
	info, err := os.Stat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("--bundle: %w", err)
	}
	if info.Size() == 0 { // also a pipe, such as /dev/stdout
		return nil
	}

	data, _ := os.ReadFile(name) // what cannot be read is not known to be a bundle
	if !bundle.IsBundle(data) {
		return fmt.Errorf("--bundle: %s exists and is not a bundle; name a new file, such as bundle.json", name)
	}
	return nil
}

// writeBundle writes the file, and lists its contents to w.
func (o *doctorOptions) writeBundle(w io.Writer) error {
	collected := bundle.Bundle{
		Quorate:  versionText(),
		Platform: fmt.Sprintf("%s %s/%s", runtime.Version(), runtime.GOOS, runtime.GOARCH),
		Clusters: o.collected,
	}

	data, err := collected.Encode()
	if err != nil {
		return err
	}
	if err := os.WriteFile(o.bundleFile, append(data, '\n'), 0o600); err != nil {
		return fmt.Errorf("write the bundle: %w", err)
	}

	fmt.Fprintf(w, "\nWrote %s. Read it before you share it. It contains:\n", o.bundleFile)
	for _, line := range bundle.Contents() {
		fmt.Fprintln(w, "  -", line)
	}

	for _, cluster := range o.collected {
		for _, gap := range cluster.Gaps {
			fmt.Fprintf(w, "It lacks %s of %s [%s].\n", gap.Name, cluster.Name, gap.Code)
		}
	}
	return nil
}
