package main

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
)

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
