package main

import (
	"os"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/sync/access"
)

// addKopsFlags adds the global flags that control where the kops binary is found. Each overrides an environment variable.
func addKopsFlags(root *cobra.Command) {
	flags := []struct{ name, variable, usage string }{
		{
			name:     "kops-dir",
			variable: access.KopsDirVariable,
			usage:    "directory to search first for kops and kops-VERSION",
		},
		{
			name:     "kops-sources",
			variable: access.KopsSourcesVariable,
			usage:    "where else to find kops: bundled (beside quorate), path, download, or none; by default " + access.DefaultKopsSources,
		},
		{
			name:     "kops-mirror",
			variable: access.KopsMirrorVariable,
			usage:    "URL to download kops from, instead of its GitHub releases",
		},
		{
			name:     "kops-sha256",
			variable: access.KopsDigestsVariable,
			usage:    "comma-separated SHA-256 digests of the kops binaries that are allowed to run",
		},
	}
	for _, flag := range flags {
		root.PersistentFlags().Var(&environmentFlag{variable: flag.variable}, flag.name, flag.usage+" ($"+flag.variable+")")
	}

	// Invalid settings are rejected before any command runs.
	root.PersistentPreRunE = func(*cobra.Command, []string) error {
		_, err := access.NewKopsFinder()
		return err
	}
}

// An environmentFlag is a flag that sets an environment variable. If the variable is a list, repeated flags are joined by commas.
type environmentFlag struct{ variable, value string }

func (f *environmentFlag) String() string { return f.value }
func (f *environmentFlag) Type() string   { return "string" }

func (f *environmentFlag) Set(value string) error {
	isList := f.variable == access.KopsSourcesVariable || f.variable == access.KopsDigestsVariable
	if isList && f.value != "" {
		value = f.value + "," + value
	}
	f.value = value
	return os.Setenv(f.variable, value)
}
