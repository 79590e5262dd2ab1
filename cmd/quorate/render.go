package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/cli"
)

func renderCommand() *cobra.Command {
	var selected selection
	var resources bool
	var output string
	cmd := &cobra.Command{
		Use:   "render [CLUSTER] [PATH…]",
		Short: "Print manifests with their templates expanded, or their AWS resources",
		Example: `  quorate render clusters/dev
  quorate render clusters --cluster dev.example.com
  quorate render clusters/ha.example.com --resources --output json`,
		Long: `Print the manifests (by default those under the current folder) as Quorate reads
them: first a cluster's templates, expanded as by kops toolbox template, then
its other files. Invalid manifests are printed too, because errors in templates
refer to line numbers in this output for a single cluster. Problems go to
standard error. Exits 1 on an error.

With --resources, print the AWS resources that one cluster's manifests describe,
without calling AWS. Manifests do not contain the account ID; set AWS_ACCOUNT_ID
to supply it.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if resources {
				return renderResources(cmd, &selected, output)
			}
			return renderManifests(cmd, &selected)
		},
	}

	selected.addFlags(cmd)
	cmd.Flags().BoolVar(&resources, "resources", false, "print the cluster's AWS resources instead of its manifests")
	cli.AddOutputFlag(cmd, &output, "text", "json")
	cmd.Flag("output").Usage = "how to print --resources: text, json"
	cli.AddCheck(cmd, func() error {
		if cmd.Flags().Changed("output") && !resources {
			return errors.New("--output needs --resources: manifests are always printed as YAML")
		}
		return nil
	})
	return cmd
}

// renderManifests prints the expanded manifests of the selected clusters, even if they are invalid, and then their errors.
func renderManifests(cmd *cobra.Command, selected *selection) error {
	store := resolveStateStore(selected.store, selected.paths[0])
	local, err := readManifests(cmd.Context(), store, nil, selected.paths...)
	if err != nil {
		return err
	}

	var files []desired.File
	var problems []desired.Problem
	for _, path := range slices.Sorted(maps.Keys(local.units)) {
		unit := local.units[path]
		if selected.name == "" || slices.Contains(unit.Names, selected.name) {
			files = append(files, unit.Files...)
			problems = append(problems, unit.Errors()...)
		}
	}

	if err := printDocuments(cmd.OutOrStdout(), files); err != nil {
		return fmt.Errorf("print the manifests: %w", err)
	}
	for _, problem := range problems {
		fmt.Fprintln(cmd.ErrOrStderr(), problem)
	}

	switch {
	case len(problems) > 0:
		return errProblems
	case len(files) > 0:
		return nil
	case selected.name != "":
		return selected.unknownClusterError(local.clusters)
	}
	return noClusterError(selected.paths, local.problems)
}

// printDocuments writes files as one YAML stream. There is no separator before the first file, so its line numbers stay the same.
func printDocuments(w io.Writer, files []desired.File) error {
	var out bytes.Buffer
	for i, file := range files {
		if i > 0 {
			out.WriteString("\n---\n") // kops takes the first line break for a part of the separator
		}
		out.Write(file.Data)
		if !bytes.HasSuffix(file.Data, []byte("\n")) {
			out.WriteByte('\n')
		}
	}

	_, err := out.WriteTo(w)
	return err
}
