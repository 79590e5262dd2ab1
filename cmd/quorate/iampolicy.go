package main

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/cli"
	"github.com/quorate/quorate/internal/permissions"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/access"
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
	cmd := &cobra.Command{
		Use:     "iam-policy --plan | --apply [CLUSTER | PATH…]",
		Short:   "Print the least-privilege IAM policy that Quorate needs",
		Example: "  quorate iam-policy --apply clusters --account 123456789012 --dir policies",
		Long: `Print, as JSON, the least-privilege IAM policy that Quorate needs to plan
(--plan) or to apply changes (--apply). It asks AWS only for the account's
default EBS key, and the roles of instance profiles that the manifests name.

With paths, the policy is limited to the clusters in those manifests and the
resources that they reference. Without manifests, it covers every cluster in
the state store, or the one that --cluster and --region name.

A managed policy is limited to 6,144 characters, so --apply produces several.
They are printed one after another, or with --dir written to separate files.
--output cloudformation prints a template of the whole role instead.`,
		Args: func(_ *cobra.Command, args []string) error {
			opts.paths = append(args, *files...)
			if len(args) == 1 && isClusterName(args[0]) && !isFolder(args[0]) {
				opts.name = args[0]
				opts.paths = []string{"."}
				if len(*files) > 0 {
					opts.paths = *files
				}
			}

			if len(opts.paths) > 0 && opts.cluster != "" {
				return errors.New("use either --cluster (if there is no manifest yet) or paths, not both")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, _ []string) error { return opts.run(cmd) },
	}

	files = addFileFlag(cmd)
	flags := cmd.Flags()
	flags.BoolVar(&opts.plan, "plan", false, "print the policy for a read-only role that only plans")
	flags.BoolVar(&opts.apply, "apply", false, "print the policy for a role that also applies changes")
	flags.StringVar(&opts.cluster, "cluster", "", "cluster name, if there is no manifest yet")
	flags.StringVar(&opts.region, "region", "", "region of the cluster named by --cluster")
	flags.StringVar(&opts.account, "account", "", "12-digit AWS account ID")
	flags.StringVar(&opts.dir, "dir", "", "write the policies to this folder (quorate-plan-1.json and so on) instead of printing them")
	addStateStoreFlag(cmd, &opts.store)
	cli.AddOutputFlag(cmd, &opts.output, "json", "cloudformation")

	cmd.MarkFlagsMutuallyExclusive("dir", "output")
	cmd.MarkFlagsOneRequired("plan", "apply")
	cmd.MarkFlagsMutuallyExclusive("plan", "apply")
	return cmd
}

// run prints the policies, or writes one file for each to --dir.
func (o iamPolicyOptions) run(cmd *cobra.Command) error {
	scope, err := o.buildScope(cmd)
	if err != nil {
		return err
	}

	buildPolicies := permissions.Plan
	name := "plan"
	if o.apply {
		buildPolicies = permissions.Apply
		name = "apply"
	}
	policies, err := buildPolicies(scope)
	if err != nil {
		return fmt.Errorf("build the policy: %w", err)
	}

	if permissions.CanEscalate(policies) {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning: this role can make itself an administrator of the account, by way of the nodes' roles;",
			"to prevent that, set spec.iam.permissionsBoundary in each cluster, and run this command on the manifests")
	}

	if o.output == "cloudformation" {
		return permissions.WriteCloudFormation(cmd.OutOrStdout(), policies...)
	}
	if o.dir == "" {
		return permissions.Write(cmd.OutOrStdout(), policies...)
	}
	return writePolicyFiles(cmd.OutOrStdout(), o.dir, name, policies)
}

// writePolicyFiles writes each policy to quorate-NAME-NUMBER.json in dir, and says so to w.
func writePolicyFiles(w io.Writer, dir, name string, policies []permissions.Document) error {
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return fmt.Errorf("create the folder for the policies: %w", err)
	}
	for i, policy := range policies {
		var document bytes.Buffer
		if err := permissions.Write(&document, policy); err != nil {
			return fmt.Errorf("encode policy %d: %w", i+1, err)
		}

		file := filepath.Join(dir, fmt.Sprintf("quorate-%s-%d.json", name, i+1))
		if err := os.WriteFile(file, document.Bytes(), 0o666); err != nil {
			return fmt.Errorf("write policy %d: %w", i+1, err)
		}
		fmt.Fprintln(w, "wrote", file)
	}
	return nil
}

// buildScope returns the clusters and resources that the policy is limited to. They come from the manifests or, if no path is
// given, from the flags.
func (o iamPolicyOptions) buildScope(cmd *cobra.Command) (permissions.Scope, error) {
	scope := permissions.Scope{Account: o.account, WritesACL: awsapi.StateACL() != ""}
	if len(o.paths) == 0 {
		folder := resolveConfigBase(o.store, "", ".", cmp.Or(o.cluster, "*"))
		if folder == "" {
			return permissions.Scope{}, errPolicyNeedsStore
		}
		scope.Clusters = []permissions.Cluster{{Name: o.cluster, Region: o.region, Folder: folder}}
		return scope, nil
	}

	clusters, _, err := o.loadClusters(cmd.Context(), cmd.ErrOrStderr())
	if err != nil {
		return permissions.Scope{}, err
	}

	provider := access.New(access.Config{ReadOnly: true})
	for _, cluster := range clusters {
		if cluster.ConfigBase == "" {
			return permissions.Scope{}, errPolicyNeedsStore
		}
		scope.Clusters = append(scope.Clusters, o.describeCluster(cmd, provider, cluster))
	}

	o.addDefaultKeys(cmd, provider, clusters, scope.Clusters)
	return scope, nil
}

// addDefaultKeys gives each of described the default EBS key of its cluster's account, and warns once if AWS does not tell some.
func (o iamPolicyOptions) addDefaultKeys(
	cmd *cobra.Command, provider *access.Provider, clusters []desired.Cluster, described []permissions.Cluster,
) {
	errs := make([]error, len(clusters))
	var reading sync.WaitGroup // without credentials, each read takes seconds to fail
	for i, cluster := range clusters {
		reading.Go(func() {
			described[i].DefaultEBSKey, errs[i] = provider.ReadDefaultEBSKey(cmd.Context(), cluster, o.account)
		})
	}
	reading.Wait()

	if err := cmp.Or(errs...); err != nil {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: if the account has its own default KMS key for EBS, the policy lacks it; "+
			"run this command with credentials for the account: %v\n", explainAWSError(err))
	}
}

var errPolicyNeedsStore = errors.New(
	"name the state store with --state-store or KOPS_STATE_STORE, so that the policy opens no other bucket")

// describeCluster returns what the policy must allow for one cluster. It warns if AWS does not tell the roles of instance profiles.
func (o iamPolicyOptions) describeCluster(cmd *cobra.Command, provider *access.Provider, cluster desired.Cluster) permissions.Cluster {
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
	for _, volume := range topology.EtcdVolumes(cluster.Topology) {
		described.BackupStores = append(described.BackupStores, cluster.BackupStore(volume.EtcdCluster))
	}
	if !o.apply {
		return described
	}

	roles, err := provider.ReadProfileRoles(cmd.Context(), cluster)
	if err != nil {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: %s: iam:PassRole assumes that each instance profile's role has the profile's name; "+
			"run this command with credentials for the account to get the real roles: %v\n", cluster.Name, explainAWSError(err))
		return described
	}

	described.ProfileRoles = roles
	return described
}
