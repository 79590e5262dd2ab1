package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/internal/permissions"
	"github.com/quorate/quorate/topology"
)

// iamPolicyOptions holds the flags of quorate iam-policy.
type iamPolicyOptions struct {
	selection
	plan, apply                   bool
	dir, account, cluster, region string
}

func iamPolicyCommand() *cobra.Command {
	r := iamPolicyOptions{selection: selection{renderOffline: true}}
	var files *[]string
	c := &cobra.Command{
		Use:     "iam-policy --plan | --apply [PATH…]",
		Short:   "Print the least-privilege IAM policy that Quorate needs",
		Example: "  quorate iam-policy --apply clusters --account 123456789012 --dir policies",
		Long: `Print, as JSON, the least-privilege IAM policy that Quorate needs to plan
(--plan) or to apply changes (--apply). It needs no access to AWS.

With paths, the policy is limited to the clusters in those manifests and the
resources that they reference. Without manifests, limit it with --cluster,
--region and --state-store. Otherwise it covers every cluster in the account.

A managed policy is limited to 6,144 characters, so --apply produces several.
They are printed one after another, or with --dir written to separate files.`,
		RunE: func(c *cobra.Command, paths []string) error {
			r.paths = append(paths, *files...)
			if len(r.paths) > 0 && r.cluster != "" {
				return errors.New("use either --cluster (if there is no manifest yet) or paths, not both")
			}
			return r.run(c)
		},
	}
	files = addFileFlag(c)
	f := c.Flags()
	f.BoolVar(&r.plan, "plan", false, "print the policy for a read-only role that only plans")
	f.BoolVar(&r.apply, "apply", false, "print the policy for a role that also applies changes")
	f.StringVar(&r.cluster, "cluster", "", "cluster name, if there is no manifest yet")
	f.StringVar(&r.region, "region", "", "region of the cluster named by --cluster")
	f.StringVar(&r.account, "account", "", "12-digit AWS account ID")
	f.StringVar(&r.dir, "dir", "", "write the policies to this folder (quorate-plan-1.json and so on) instead of printing them")
	addStateStoreFlag(c, &r.store)
	c.MarkFlagsOneRequired("plan", "apply")
	c.MarkFlagsMutuallyExclusive("plan", "apply")
	return c
}

// run prints the policies, or writes one file for each to --dir.
func (r iamPolicyOptions) run(c *cobra.Command) error {
	scope, err := r.buildScope(c)
	if err != nil {
		return err
	}
	buildPolicies := permissions.Plan
	name := "plan"
	if r.apply {
		buildPolicies = permissions.Apply
		name = "apply"
	}
	policies, err := buildPolicies(scope)
	if err != nil {
		return err
	}
	if r.dir == "" {
		return permissions.Write(c.OutOrStdout(), policies...)
	}
	if err := os.MkdirAll(r.dir, 0o750); err != nil {
		return err
	}
	for i, policy := range policies {
		file, err := os.Create(filepath.Join(r.dir, fmt.Sprintf("quorate-%s-%d.json", name, i+1)))
		if err != nil {
			return err
		}
		if err := errors.Join(permissions.Write(file, policy), file.Close()); err != nil {
			return err
		}
		fmt.Fprintln(c.OutOrStdout(), "wrote", file.Name())
	}
	return nil
}

// buildScope returns the clusters and resources that the policy is limited to. They come from the manifests or, if no path is
// given, from the flags.
func (r iamPolicyOptions) buildScope(c *cobra.Command) (permissions.Scope, error) {
	scope := permissions.Scope{Account: r.account}
	if len(r.paths) == 0 {
		store := strings.TrimSuffix(r.store, "/")
		if store != "" {
			store += "/" + cmp.Or(r.cluster, "*")
		}
		if r.cluster != "" || r.region != "" || store != "" {
			scope.Clusters = []permissions.Cluster{{Name: r.cluster, Region: r.region, Folder: store}}
		}
		return scope, nil
	}
	clusters, _, err := r.loadClusters(c.Context(), c.ErrOrStderr())
	for _, c := range clusters {
		cluster := permissions.Cluster{Name: c.Name, Region: c.Region, Folder: c.ConfigBase, CustomStores: c.CustomStores(), DiscoveryStore: c.DiscoveryStore(), Images: c.Images(), Topology: c.Topology}
		cluster.Lifecycles = c.Policy.Lifecycles
		cluster.VerifyBackups = c.Policy.VerifyBackups > 0 || c.Policy.Restore.Text != ""
		for _, v := range topology.EtcdVolumes(c.Topology) {
			cluster.BackupStores = append(cluster.BackupStores, c.BackupStore(v.EtcdCluster))
		}
		scope.Clusters = append(scope.Clusters, cluster)
	}
	return scope, err
}
