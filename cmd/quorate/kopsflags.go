package main

import (
	"os"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/sync/access"
)

// addKopsFlags adds the global flags that control where the kops binary is found. Each overrides an environment variable.
func addKopsFlags(root *cobra.Command) {
	flags := []struct{ name, variable, usage string }{
		{"kops-dir", access.KopsDirVariable, "directory to search first for kops and kops-VERSION"},
		{
			"kops-sources",
			access.KopsSourcesVariable,
			"where else to find kops: bundled (beside quorate), path, download, or none; by default " + access.DefaultKopsSources,
		},
		{"kops-mirror", access.KopsMirrorVariable, "URL to download kops from, instead of its GitHub releases"},
		{"kops-sha256", access.KopsDigestsVariable, "comma-separated SHA-256 digests of the kops binaries that are allowed to run"},
	}
	for _, f := range flags {
		root.PersistentFlags().Var(&environmentFlag{variable: f.variable}, f.name, f.usage+" ($"+f.variable+")")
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
