package standalone

import (
	"os"

	"github.com/spf13/cobra"
)

// Command returns the command quorate sim.
func Command() *cobra.Command {
	s := Simulation{OpenEtcdPorts: os.Getenv("QUORATE_SIM_OPEN_ETCD") == "1"}
	c := &cobra.Command{
		Use:     "sim",
		Short:   "Serve a simulated AWS region over HTTP",
		Example: "  quorate sim --speed 50 --latency 30ms",
		Long: `Serve a simulated AWS region in AWS's own wire protocols, for the SDKs, the aws
command and any other client:

  AWS_ENDPOINT_URL=http://127.0.0.1:4566 AWS_ACCESS_KEY_ID=x AWS_SECRET_ACCESS_KEY=x \
    aws --region us-east-1 ec2 describe-vpcs

Its instances boot from what kops writes for them, and those of the control
plane run real etcd members. You reach their simulated addresses through the
SOCKS5 proxy, as those of a private cluster through ssh -D:

  quorate apply examples/ha.example.com --proxy socks5://127.0.0.1:4567

As with kops's security groups, etcd can be reached only through the Kubernetes
API. QUORATE_SIM_OPEN_ETCD=1 opens its ports to the proxy.

Flags set the region's faults. A fault on every n-th call spares a client's
final retry, unless n is 1.

A PUT replaces all faults later, so a zone that it does not name comes up again:

  curl -X PUT -d '{"zonesDown": ["us-east-1b"], "throttle": 5}' http://127.0.0.1:4566/_faults`,
		Args: cobra.NoArgs,
	}
	f := c.Flags()
	f.StringVar(&s.Listen, "listen", "127.0.0.1:4566", "address to serve AWS's APIs on")
	f.StringVar(&s.Socks, "socks", "127.0.0.1:4567", "address of the SOCKS5 proxy to the instances; empty for none")
	f.StringVar(&s.Region, "region", "us-east-1", "region to simulate")
	f.StringVar(&s.Account, "account", "", "AWS account ID (default 123456789012)")
	f.StringSliceVar(&s.Zones, "zones", nil, "availability zones (default a, b and c)")
	f.Uint8Var(&s.Network.Octet, "loopback", 0, "run all instances in 127.N.0.0/16 (default N from their simulated addresses, unless another simulated region uses it)")
	f.StringVar(&s.Dir, "dir", "", "folder for volumes (default a temporary one)")
	f.StringVar(&s.EtcdLog, "etcd-log", "", "file to log to what the etcd-managers of all instances do")
	f.DurationVar(&s.Latency, "latency", 0, "time added to every call, e.g. 30ms")
	f.Float64Var(&s.Speed, "speed", 20, "speed of the simulation, as a multiple of real time")
	addFaultFlags(c, &s.Faults)
	f.StringSliceVar(&s.Domains, "hosted-zone", []string{"example.com"}, "public hosted zone to create at startup; may be repeated")
	f.Uint64Var(&s.Seed, "seed", 0, "seed for resource IDs, to make them reproducible (default random)")
	f.StringSliceVar(&s.Policies, "iam-policy", nil, "enforce the IAM policies in this file, as iam-policy prints them, and those of assumed roles; may be repeated (default: every caller may do everything)")
	f.StringSliceVar(&s.Buckets, "bucket", []string{"state.example.com"}, "S3 bucket to create at startup, for use as a state store; may be repeated")
	f.StringSliceVar(&s.Users, "user", nil, "IAM user to create, with its name as its access key ID; may be repeated (default: all keys belong to the user simulated)")
	c.RunE = func(c *cobra.Command, _ []string) error {
		s.Refusals = c.ErrOrStderr()
		return s.Run(c.Context(), c.OutOrStdout())
	}
	return c
}

func addFaultFlags(c *cobra.Command, f *Faults) {
	set := c.Flags()
	set.StringSliceVar(&f.Deny, "deny", nil, "actions to deny as IAM does, e.g. ec2:CreateVpc or iam:*")
	set.IntVar(&f.Throttle, "throttle", 0, "throttle every n-th call")
	set.IntVar(&f.ServerErrors, "server-errors", 0, "answer every n-th call with an internal error")
	set.IntVar(&f.LoseAnswers, "lose-answers", 0, "drop the response to every n-th mutating call, after it has taken effect")
	set.BoolVar(&f.RefuseKeys, "refuse-keys", false, "refuse all credentials")
	set.StringSliceVar(&f.ZonesDown, "zone-down", nil, "zones that are down")
	set.StringSliceVar(&f.Unoffered, "unoffered", nil, "instance types that a zone does not have, e.g. m5.large@us-east-1b")
	set.StringSliceVar(&f.Unbootable, "unbootable", nil, "instance types whose new instances run, but never boot")
	set.StringToInt64Var(&f.Quotas, "quota", nil, "quotas of the account by their `codes`, e.g. L-F678F1CE=1 for one VPC")
	set.DurationVar(&f.Stale.Duration, "stale", 0, "make reads return data that is this old (in simulated time)")
	set.DurationVar(&f.IAMLag.Duration, "iam-lag", 0, "propagation delay of a new instance profile, role or OIDC provider (in simulated time)")
	set.DurationVar(&f.InterfaceLag.Duration, "interface-lag", 0, "delay between the creation of a new load balancer's network interfaces (in simulated time)")
	set.StringSliceVar(&f.SCPs, "scp", nil, "service control policies of the account: conditional, require-imdsv2")
	set.StringSliceVar(&f.ForeignBuckets, "foreign-bucket", nil, "buckets that belong to another account, and deny GetBucketLocation")
	set.IntVar(&f.ALBAddresses, "alb-addresses", 0, "public addresses that AWS manages for Application Load Balancers")
}
