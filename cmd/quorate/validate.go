package main

import (
	"fmt"
	"io"
	"runtime"
	"slices"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/cli"
	"github.com/quorate/quorate/internal/kopsbin"
	"github.com/quorate/quorate/internal/printable"
)

func validateCommand() *cobra.Command {
	var output string
	selected := selection{renderOffline: true}
	cmd := &cobra.Command{
		Use:     "validate [PATH…]",
		Short:   "Validate manifests without calling AWS",
		Example: "  quorate validate clusters",
		Long: fmt.Sprintf(`Check manifests (by default those under the current folder) and quorate.yaml,
without calling AWS. All problems, including those that kops finds, are printed
with file, line, column and YAML path. Exits %d on an error, and %d if there are
only warnings.

Clusters are checked in parallel, with at most one kops process for each
processor. What kops says is cached in the user's cache directory, by the
content of the manifests and the kops binary, so kops runs again only for
clusters that have changed.`, exitFailure, exitOK),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return validateManifests(cmd, &selected, output)
		},
	}

	selected.addPathFlags(cmd)
	cli.AddOutputFlag(cmd, &output, "text", "json")
	return cmd
}

// validateManifests prints the problems of the selected manifests and of their quorate.yaml.
func validateManifests(cmd *cobra.Command, selected *selection, output string) error {
	ctx := kopsbin.WithProcesses(cmd.Context(), runtime.GOMAXPROCS(0))
	local, err := selected.loadManifests(ctx)
	if err != nil {
		return err
	}

	isEmpty := len(local.clusters) == 0 && len(local.rules) == 0
	if isEmpty && !slices.ContainsFunc(local.problems, isError) {
		return noClusterError(selected.paths, local.problems)
	}

	problems := checkRules(local.rules, local.clusters)
	if len(local.rules) == 0 { // any quorate.yaml is above the paths, so its other clusters are unknown
		nearest, invalid := findRules(selected.paths[0])
		paths := map[string]string{}
		for _, cluster := range local.clusters {
			paths[cluster.Name] = nearest.relativePath(cluster.File)
		}
		problems = append(invalid, nearest.FindUncovered(paths)...)

		// The manifests report a link in place of the rules too.
		problems = slices.DeleteFunc(problems, func(own desired.Problem) bool {
			return slices.ContainsFunc(local.problems, func(other desired.Problem) bool { return other.Message == own.Message })
		})
	}
	return printProblems(cmd, output, local.clusters, append(problems, local.problems...))
}

// printProblems prints the problems, and a summary of each valid cluster. It returns errProblems if one of them is an error.
func printProblems(cmd *cobra.Command, output string, clusters []desired.Cluster, problems []desired.Problem) error {
	if output == "json" {
		if err := writeValidationJSON(cmd.OutOrStdout(), clusters, problems); err != nil {
			return fmt.Errorf("print the problems: %w", err)
		}
	} else {
		writeValidationText(cmd.OutOrStdout(), clusters, problems)
	}

	if slices.ContainsFunc(problems, isError) {
		return errProblems
	}
	return nil
}

func writeValidationJSON(w io.Writer, clusters []desired.Cluster, problems []desired.Problem) error {
	names := []string{}
	addons := map[string][]string{}
	for _, cluster := range clusters {
		names = append(names, cluster.Name)
		if clusterAddons := cluster.Addons(); len(clusterAddons) > 0 {
			addons[cluster.Name] = clusterAddons
		}
	}

	out := map[string]any{"clusters": names, "problems": nonNil(problems)}
	if len(addons) > 0 {
		out["addons"] = addons
	}
	return writeJSON(w, out)
}

func writeValidationText(w io.Writer, clusters []desired.Cluster, problems []desired.Problem) {
	for _, problem := range problems {
		fmt.Fprintln(w, problem)
	}
	for _, cluster := range clusters {
		fmt.Fprintf(w, "%s: ok, %d resources in %s besides the files of its state store\n",
			cluster.Name, cluster.Topology.Len(), cluster.Region)
		for _, addon := range cluster.Addons() {
			fmt.Fprintf(w, "%s: installs as an addon: %s\n", cluster.Name, printable.Line(addon))
		}
	}
}

func isError(p desired.Problem) bool { return p.Severity == desired.Error }
