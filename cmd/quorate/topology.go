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
	"github.com/quorate/quorate/internal/cli"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
	"github.com/quorate/quorate/topology"
)

func topologyCommand() *cobra.Command {
	var output string
	var chosen selection
	c := &cobra.Command{
		Use:     "topology [PATH…]",
		Short:   "Print the AWS resources that a manifest describes",
		Example: "  quorate topology clusters/ha.example.com --output json",
		Long: `Print the AWS resources that a manifest describes, without calling AWS.
Manifests do not contain the account ID; set AWS_ACCOUNT_ID to supply it.`,
		RunE: func(c *cobra.Command, _ []string) error {
			cluster, warnings, err := chosen.cluster(c.Context(), c.ErrOrStderr())
			if err != nil {
				return err
			}
			for _, warning := range warnings {
				fmt.Fprintln(c.ErrOrStderr(), warning)
			}
			kops, err := access.NewOfflineRenderer()
			if err != nil {
				return err
			}
			account := cmp.Or(os.Getenv("AWS_ACCOUNT_ID"), bootfiles.SomeAccount)
			if cluster, err = bootfiles.Sketch(c.Context(), kops, cluster, account); err != nil {
				return err
			}
			var text strings.Builder
			if err := printTopology(&text, output, cluster); err != nil {
				return err
			}
			_, err = io.WriteString(c.OutOrStdout(), cluster.HidePlaceholders(text.String()))
			return err
		},
	}
	chosen.flags(c)
	cli.AddOutputFlag(c, &output, "text", "json")
	return c
}

func printTopology(w io.Writer, output string, cluster desired.Cluster) error {
	if output == "json" {
		return writeJSON(w, cluster.Topology)
	}
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "KIND\tNAME\tWHAT")
	for ref, r := range cluster.Topology.All() {
		fmt.Fprintf(table, "%s\t%s\t%s\n", ref.Kind, ref.Name, what(r))
	}
	return table.Flush()
}

// what tells the facts of a resource that users need first.
func what(r topology.Resource) string {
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
	case topology.ScheduledAction:
		return fmt.Sprintf("%d to %d at %s", r.Min, r.Max, strings.TrimSpace(r.Recurrence+" "+r.TimeZone))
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
