package main

import (
	"fmt"
	"runtime"
	"slices"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/kopsbin"
	"github.com/quorate/quorate/internal/cli"
	"github.com/quorate/quorate/internal/printable"
)

func validateCommand() *cobra.Command {
	var output string
	chosen := selection{sketched: true}
	c := &cobra.Command{
		Use:     "validate [PATH…]",
		Short:   "Validate manifests without calling AWS",
		Example: "  quorate validate clusters",
		Long: `Check manifests (by default those under the current folder) and quorate.yaml,
without calling AWS. All problems, including those that kops finds, are printed
with file, line, column and YAML path. Exits 1 on an error, and 0 if there are
only warnings.

Clusters are checked in parallel, with at most one kops process for each
processor. What kops says is cached in the user's cache directory, by the
content of the manifests and the kops binary, so kops runs again only for
clusters that have changed.`,
		RunE: func(c *cobra.Command, _ []string) error {
			m, err := chosen.read(kopsbin.WithProcesses(c.Context(), runtime.GOMAXPROCS(0)))
			if err != nil {
				return err
			}
			if len(m.clusters) == 0 && len(m.rules) == 0 && !slices.ContainsFunc(m.problems, isError) {
				return noCluster(chosen.paths, m.problems)
			}
			return printProblems(c, output, m.clusters, append(checkRules(m.rules, m.clusters), m.problems...))
		},
	}
	chosen.pathFlags(c)
	cli.AddOutputFlag(c, &output, "text", "json")
	return c
}

func printProblems(c *cobra.Command, output string, clusters []desired.Cluster, problems []desired.Problem) error {
	w := c.OutOrStdout()
	if output == "json" {
		names := []string{}
		addons := map[string][]string{}
		for _, cluster := range clusters {
			names = append(names, cluster.Name)
			if own := cluster.Addons(); len(own) > 0 {
				addons[cluster.Name] = own
			}
		}
		out := map[string]any{"clusters": names, "problems": append([]desired.Problem{}, problems...)}
		if len(addons) > 0 {
			out["addons"] = addons
		}
		if err := writeJSON(w, out); err != nil {
			return err
		}
	} else {
		for _, p := range problems {
			fmt.Fprintln(w, p)
		}
		for _, cluster := range clusters {
			fmt.Fprintf(w, "%s: ok, %d resources in %s besides the files of its state store\n", cluster.Name, cluster.Topology.Len(), cluster.Region)
			for _, addon := range cluster.Addons() {
				fmt.Fprintf(w, "%s: installs as an addon: %s\n", cluster.Name, printable.Line(addon))
			}
		}
	}
	if slices.ContainsFunc(problems, isError) {
		return exitError(codeError)
	}
	return nil
}

func isError(p desired.Problem) bool { return p.Severity == desired.Error }
