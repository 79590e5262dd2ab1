package main

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/desired"
)

func renderCommand() *cobra.Command {
	var chosen selection
	c := &cobra.Command{
		Use:     "render [PATH…]",
		Short:   "Print manifests with their templates expanded",
		Example: "  quorate render clusters/dev\n  quorate render clusters --cluster dev.example.com",
		Long: `Print the manifests (by default those under the current folder) as Quorate reads
them: first a cluster's templates, expanded as by kops toolbox template, then
its other files. Invalid manifests are printed too, because errors in templates
refer to line numbers in this output for a single cluster. Problems go to
standard error. Exits 1 on an error.`,
		RunE: func(c *cobra.Command, _ []string) error {
			m, err := readManifests(c.Context(), stateStore(chosen.store, chosen.paths[0]), nil, chosen.paths...)
			if err != nil {
				return err
			}
			var files []desired.File
			var problems []desired.Problem
			for _, path := range slices.Sorted(maps.Keys(m.units)) {
				if u := m.units[path]; chosen.name == "" || slices.Contains(u.Names, chosen.name) {
					files, problems = append(files, u.Files...), append(problems, u.Errors()...)
				}
			}
			if err := printDocuments(c.OutOrStdout(), files); err != nil {
				return err
			}
			for _, p := range problems {
				fmt.Fprintln(c.ErrOrStderr(), p)
			}
			switch {
			case len(problems) > 0:
				return errProblems
			case len(files) > 0:
				return nil
			case chosen.name != "":
				return fmt.Errorf("no cluster %s can be read in %s", chosen.name, chosen.where())
			}
			return noCluster(chosen.paths, m.problems)
		},
	}
	chosen.flags(c)
	return c
}

// printDocuments writes files as one YAML stream. Nothing precedes the first, so its lines keep their numbers.
func printDocuments(w io.Writer, files []desired.File) error {
	var out bytes.Buffer
	for i, f := range files {
		if i > 0 {
			out.WriteString("---\n")
		}
		if out.Write(f.Data); !bytes.HasSuffix(f.Data, []byte("\n")) {
			out.WriteByte('\n')
		}
	}
	_, err := out.WriteTo(w)
	return err
}
