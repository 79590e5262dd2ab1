package main

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/cli"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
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
		Long: fmt.Sprintf(`Print the manifests (by default those under the current folder) as Quorate reads
them: first a cluster's templates, expanded as by kops toolbox template, then
its other files. Invalid manifests are printed too, because errors in templates
refer to line numbers in this output for a single cluster. Problems go to
standard error. Exits %d on an error.

With --resources, print the AWS resources that one cluster's manifests describe,
without calling AWS. Manifests do not contain the account ID; set AWS_ACCOUNT_ID
to supply it.`, exitFailure),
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

// renderResources prints the AWS resources of the selected cluster, for quorate render --resources. It runs kops offline.
func renderResources(cmd *cobra.Command, selected *selection, output string) error {
	cluster, warnings, err := selected.loadSingleCluster(cmd.Context(), cmd.ErrOrStderr())
	if err != nil {
		return err
	}
	for _, warning := range warnings {
		fmt.Fprintln(cmd.ErrOrStderr(), warning)
	}

	kops, err := access.NewOfflineRenderer()
	if err != nil {
		return err
	}

	account := cmp.Or(os.Getenv("AWS_ACCOUNT_ID"), bootfiles.PlaceholderAccount)
	sketched, err := bootfiles.Sketch(cmd.Context(), kops, cluster, account)
	if err != nil {
		return err
	}

	var text strings.Builder
	if err := printResources(&text, output, sketched); err != nil {
		return fmt.Errorf("format the resources: %w", err)
	}
	if _, err := io.WriteString(cmd.OutOrStdout(), sketched.HidePlaceholders(text.String())); err != nil {
		return fmt.Errorf("print the resources: %w", err)
	}
	return nil
}

func printResources(w io.Writer, output string, cluster desired.Cluster) error {
	if output == "json" {
		return writeJSON(w, cluster.Topology)
	}

	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "KIND\tNAME\tWHAT")
	for ref, resource := range cluster.Topology.All() {
		fmt.Fprintf(table, "%s\t%s\t%s\n", ref.Kind, ref.Name, describeResource(resource))
	}
	return table.Flush()
}

// describeResource returns the most important attributes of a resource, for the WHAT column. It is empty for some kinds.
func describeResource(r topology.Resource) string {
	switch r := r.(type) {
	case topology.VPC:
		return r.CIDR.String()
	case topology.Subnet:
		return r.Zone + " " + r.CIDR.String()
	case topology.RouteTable:
		return fmt.Sprintf("%d routes, %d subnets", len(r.Routes), len(r.Subnets))
	case topology.Volume:
		return fmt.Sprintf("%s %d GiB %s", r.Zone, r.SizeGiB, r.Type)
	case topology.EventRule:
		return "to " + r.Target.Name
	case topology.LifecycleHook:
		return fmt.Sprintf("%s after %d s", r.DefaultResult, r.Heartbeat)
	case topology.ScalingPolicy:
		return fmt.Sprintf("%s near %g", r.Metric, r.Target)
	case topology.Alarm:
		return fmt.Sprintf("%s of %s", r.Metric, r.Watches.Name)
	case topology.TargetGroup:
		return fmt.Sprintf("%s %d", r.Protocol, r.Port)
	case topology.Listener:
		return r.Protocol + " to " + r.TargetGroup.Name
	case topology.DNSRecord:
		if r.Alias.IsZero() {
			return "kept by the dns-controller"
		}
		return "alias of " + r.Alias.Name
	case topology.LaunchTemplate:
		return r.InstanceType + " " + r.Image
	case topology.AutoScalingGroup:
		return fmt.Sprintf("%s, %d to %d in %s", r.Role, r.Min, r.Max, strings.Join(r.Zones, " "))
	}
	return ""
}
