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

// policyRequest is what the iam-policy command is asked for.
type policyRequest struct {
	selection
	plan, apply                  bool
	dir, account, cluster, where string
}

func iamPolicyCommand() *cobra.Command {
	r := policyRequest{selection: selection{sketched: true}}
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
			if r.paths = append(paths, *files...); len(r.paths) > 0 && r.cluster != "" {
				return errors.New("use either --cluster (if there is no manifest yet) or paths, not both")
			}
			return r.run(c)
		},
	}
	files = fileFlag(c)
	f := c.Flags()
	f.BoolVar(&r.plan, "plan", false, "print the policy for a read-only role that only plans")
	f.BoolVar(&r.apply, "apply", false, "print the policy for a role that also applies changes")
	f.StringVar(&r.cluster, "cluster", "", "cluster name, if there is no manifest yet")
	f.StringVar(&r.where, "region", "", "region of the cluster named by --cluster")
	f.StringVar(&r.account, "account", "", "12-digit AWS account ID")
	f.StringVar(&r.dir, "dir", "", "write the policies to this folder (quorate-plan-1.json and so on) instead of printing them")
	stateStoreFlag(c, &r.store)
	c.MarkFlagsOneRequired("plan", "apply")
	c.MarkFlagsMutuallyExclusive("plan", "apply")
	return c
}

func (r policyRequest) run(c *cobra.Command) error {
	scope, err := r.scope(c)
	if err != nil {
		return err
	}
	write := permissions.Plan
	name := "plan"
	if r.apply {
		write = permissions.Apply
		name = "apply"
	}
	policies, err := write(scope)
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

// scope is that of the manifests, or of the flags.
func (r policyRequest) scope(c *cobra.Command) (permissions.Scope, error) {
	scope := permissions.Scope{Account: r.account}
	if len(r.paths) == 0 {
		store := strings.TrimSuffix(r.store, "/")
		if store != "" {
			store += "/" + cmp.Or(r.cluster, "*")
		}
		if r.cluster+r.where+store != "" {
			scope.Clusters = []permissions.Cluster{{Name: r.cluster, Region: r.where, Folder: store}}
		}
		return scope, nil
	}
	clusters, _, err := r.clusters(c.Context(), c.ErrOrStderr())
	for _, c := range clusters {
		cluster := permissions.Cluster{Name: c.Name, Region: c.Region, Folder: c.ConfigBase, Elsewhere: c.Elsewhere(), DiscoveryStore: c.DiscoveryStore(), Images: c.Images(), Topology: c.Topology}
		cluster.Lifecycles = c.Policy.Lifecycles
		cluster.VerifyBackups = c.Policy.VerifyBackups > 0 || c.Policy.Restore.Text != ""
		for _, v := range topology.EtcdVolumes(c.Topology) {
			cluster.BackupStores = append(cluster.BackupStores, c.BackupStore(v.EtcdCluster))
		}
		scope.Clusters = append(scope.Clusters, cluster)
	}
	return scope, err
}
