package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/cli"
	"github.com/quorate/quorate/internal/permissions"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/topology"
)

// iamPolicyOptions holds the flags of quorate iam-policy.
type iamPolicyOptions struct {
	selection
	plan, apply                   bool
	dir, account, cluster, region string
	output                        string
}

func iamPolicyCommand() *cobra.Command {
	opts := iamPolicyOptions{selection: selection{renderOffline: true}}
	var files *[]string
	c := &cobra.Command{
		Use:     "iam-policy --plan | --apply [PATH…]",
		Short:   "Print the least-privilege IAM policy that Quorate needs",
		Example: "  quorate iam-policy --apply clusters --account 123456789012 --dir policies",
		Long: `Print, as JSON, the least-privilege IAM policy that Quorate needs to plan
(--plan) or to apply changes (--apply). It asks AWS only for the roles of
instance profiles that the manifests name.

With paths, the policy is limited to the clusters in those manifests and the
resources that they reference. Without manifests, it covers every cluster in
the state store, or the one that --cluster and --region name.

A managed policy is limited to 6,144 characters, so --apply produces several.
They are printed one after another, or with --dir written to separate files.
--output cloudformation prints a template of the whole role instead.`,
		RunE: func(c *cobra.Command, paths []string) error {
			opts.paths = append(paths, *files...)
			if len(opts.paths) > 0 && opts.cluster != "" {
				return errors.New("use either --cluster (if there is no manifest yet) or paths, not both")
			}
			return opts.run(c)
		},
	}

	files = addFileFlag(c)
	f := c.Flags()
	f.BoolVar(&opts.plan, "plan", false, "print the policy for a read-only role that only plans")
	f.BoolVar(&opts.apply, "apply", false, "print the policy for a role that also applies changes")
	f.StringVar(&opts.cluster, "cluster", "", "cluster name, if there is no manifest yet")
	f.StringVar(&opts.region, "region", "", "region of the cluster named by --cluster")
	f.StringVar(&opts.account, "account", "", "12-digit AWS account ID")
	f.StringVar(&opts.dir, "dir", "", "write the policies to this folder (quorate-plan-1.json and so on) instead of printing them")
	addStateStoreFlag(c, &opts.store)
	cli.AddOutputFlag(c, &opts.output, "json", "cloudformation")

	c.MarkFlagsMutuallyExclusive("dir", "output")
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
	if permissions.CanEscalate(policies) {
		fmt.Fprintln(c.ErrOrStderr(), "warning: this role can make itself an administrator of the account, by way of the nodes' roles;",
			"to prevent that, set spec.iam.permissionsBoundary in each cluster, and run this command on the manifests")
	}

	if r.output == "cloudformation" {
		return permissions.WriteCloudFormation(c.OutOrStdout(), policies...)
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
	scope := permissions.Scope{Account: r.account, WritesACL: awsapi.StateACL() != ""}
	if len(r.paths) == 0 {
		folder := resolveConfigBase(r.store, "", ".", cmp.Or(r.cluster, "*"))
		if folder == "" {
			return scope, errPolicyNeedsStore
		}
		scope.Clusters = []permissions.Cluster{{Name: r.cluster, Region: r.region, Folder: folder}}
		return scope, nil
	}

	clusters, _, err := r.loadClusters(c.Context(), c.ErrOrStderr())
	if err != nil {
		return scope, err
	}
	for _, cluster := range clusters {
		if cluster.ConfigBase == "" {
			return scope, errPolicyNeedsStore
		}
		scope.Clusters = append(scope.Clusters, r.describeCluster(c, cluster))
	}
	return scope, nil
}

var errPolicyNeedsStore = errors.New("name the state store with --state-store or KOPS_STATE_STORE, so that the policy opens no other bucket")

func (r iamPolicyOptions) describeCluster(c *cobra.Command, cluster desired.Cluster) permissions.Cluster {
	described := permissions.Cluster{
		Name:           cluster.Name,
		Region:         cluster.Region,
		Folder:         cluster.ConfigBase,
		CustomStores:   cluster.CustomStores(),
		DiscoveryStore: cluster.DiscoveryStore(),
		Images:         cluster.Images(),
		Topology:       cluster.Topology,
		Lifecycles:     cluster.Policy.Lifecycles,
		VerifyBackups:  cluster.Policy.VerifyBackups > 0 || cluster.Policy.Restore.Text != "",
	}
	for _, v := range topology.EtcdVolumes(cluster.Topology) {
		described.BackupStores = append(described.BackupStores, cluster.BackupStore(v.EtcdCluster))
	}
	if !r.apply {
		return described
	}

	var err error
	described.ProfileRoles, err = access.New(access.Config{ReadOnly: true}).ReadProfileRoles(c.Context(), cluster)
	if err != nil {
		fmt.Fprintf(c.ErrOrStderr(), "warning: %s: iam:PassRole assumes that each instance profile's role has the profile's name; "+
			"run this command with credentials for the account to get the real roles: %v\n", cluster.Name, explainAWSError(err))
	}
	return described
}
