package main

import (
	"os"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorate/quorate/internal/cli"
	"github.com/quorate/quorate/sync/access"
)

const externalIDUsage = "external ID to send when a role is assumed, if its trust policy requires sts:ExternalId"

// The defaults of --keys-from-state. quorate plan often runs with a role that may not read the keys.
const (
	keysByDefault = true
	keysOnRequest = false
)

// addAccessFlags adds the flags for access to AWS and to the clusters. Call the returned function after parsing to get their
// values. useKeys is the default of --keys-from-state.
func addAccessFlags(cmd *cobra.Command, useKeys bool) func() access.Config {
	var cfg access.Config
	var proxies []string
	addGroupedFlags(cmd, groupAWSAccess, func(f *pflag.FlagSet) {
		f.StringVar(&cfg.Role, "role-arn", "", "IAM role to assume for the cluster's account")
		f.StringToStringVar(&cfg.Roles, "cluster-role-arn", nil,
			"IAM role to assume for one cluster, overriding --role-arn, as `CLUSTER=ARN`; may be repeated")
		f.StringVar(&cfg.ExternalID, "external-id", "", externalIDUsage)
		f.StringToStringVar(&cfg.ExternalIDs, "cluster-external-id", nil,
			"external ID for one cluster's role, overriding --external-id, as `CLUSTER=ID`; may be repeated")
	})
	addGroupedFlags(cmd, groupClusterAccess, func(f *pflag.FlagSet) {
		f.StringVar(&cfg.Kubeconfig, "kubeconfig", "",
			"kubeconfig file with a context named after the cluster (as kops export kubeconfig writes it), "+
				"or a folder with one file named after each cluster")
		f.BoolVar(&cfg.UseKeys, "keys-from-state", useKeys,
			"use the CA keys in the kops state store, if the role can read them, to issue in-memory client certificates: "+
				"for etcd health checks, and for admin access to clusters that --kubeconfig does not cover")
		f.StringArrayVar(&proxies, "proxy", nil,
			"SOCKS5 or HTTP proxy for the Kubernetes API and etcd, such as socks5://127.0.0.1:1080 (ssh -D), "+
				"as `[CLUSTER=]URL`; may be repeated (default $QUORATE_PROXY, then $HTTPS_PROXY)")
	})

	// --proxy is parsed here and not as a pflag.Value, because pflag would print an invalid URL with its password.
	cli.AddCheck(cmd, func() error {
		for _, value := range append([]string{os.Getenv("QUORATE_PROXY")}, proxies...) {
			if err := cfg.SetProxy(value); err != nil {
				return err
			}
		}
		return nil
	})

	return func() access.Config {
		cfg.RequireKeys = cmd.Flags().Changed("keys-from-state")
		return cfg
	}
}
