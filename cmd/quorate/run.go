package main

import (
	"errors"
	"fmt"
	"math"
	"net/url"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorate/quorate/internal/cli"
	"github.com/quorate/quorate/internal/prices"
	"github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/sync/report/web"
)

func runCommand() *cobra.Command {
	var cfg sync.Config
	var ui webFlags
	cmd := &cobra.Command{
		Use:     "run --repo URL",
		Short:   "Watch a Git repository and reconcile its clusters",
		Example: "  quorate run --plan-only --repo https://github.com/acme/clusters.git --listen 127.0.0.1:8081",
		Long: `Watch a branch or tag of a Git repository, and keep every cluster under --path
in sync with its manifests: pushes are applied, and drift is corrected on a
schedule. Results are posted as commit statuses or, without a Git host, as Git
notes (git log --notes=quorate).

With --plan-only it changes nothing, and posts what it would do. A role with the
policy from quorate iam-policy --plan is then enough.

On SIGTERM it finishes the AWS calls in progress, posts its statuses, and exits.
It is also safe to kill: the next start reads Git and AWS, and continues.

For HTTPS, the token comes from $QUORATE_GIT_TOKEN, a file, or the Git host's
credentials. SSH uses the agent or --ssh-key, and known_hosts.`,
		Args: cobra.NoArgs,
	}

	addServiceFlags(cmd, &cfg)
	ui.addFlags(cmd)
	accessConfig := addAccessFlags(cmd, keysByDefault)
	rateLimit := addRateLimitFlag(cmd)

	addServiceChecks(cmd, &cfg)
	cli.AddCheck(cmd, func() error { return checkPlanRoles(accessConfig().Roles, cfg.PullRequests) })

	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		log, err := cli.NewLogger(cmd)
		if err != nil {
			return err
		}
		priceTable, err := prices.Bundled()
		if err != nil {
			return err
		}

		cfg.Log = log
		cfg.Prices = priceTable
		cfg.Repository.Git.Auth.Token = os.Getenv("QUORATE_GIT_TOKEN")
		cfg.Access = accessConfig()
		cfg.Access.RateLimit = *rateLimit
		cfg.Web = ui.webConfig()
		cfg.Version = versionText()

		service, err := sync.New(cfg)
		if err != nil {
			return err
		}
		return service.Run(cmd.Context())
	}
	return cmd
}

// addServiceChecks rejects invalid combinations of the flags of quorate run.
func addServiceChecks(cmd *cobra.Command, cfg *sync.Config) {
	cli.AddCheck(cmd, func() error {
		if cfg.Repository.Git.URL == "" {
			return errors.New("--repo is required")
		}
		return nil
	})
	cli.AddCheck(cmd, func() error {
		if cfg.WebhookAddress != "" && cfg.Repository.WebhookSecretFile == "" {
			return errors.New("--webhook-listen needs --webhook-secret-file: unsigned webhooks are rejected")
		}
		return nil
	})
	cli.AddCheck(cmd, func() error {
		if cfg.Shard != "" && cfg.Repository.Path == "" {
			return errors.New("--shard needs --path: each shard manages one folder")
		}
		return nil
	})
}

func addServiceFlags(cmd *cobra.Command, cfg *sync.Config) {
	addRepositoryFlags(cmd, &cfg.Repository)
	addPullRequestFlags(cmd, &cfg.PullRequests)
	addGroupedFlags(cmd, groupService, func(f *pflag.FlagSet) {
		f.BoolVar(&cfg.PlanOnly, "plan-only", false, "report planned changes and drift, but change nothing")
		f.StringVar(&cfg.StateDir, "cache-dir", "",
			"cache folder for Git mirrors and the UI; safe to delete at any time (default in the user's cache folder)")
		f.StringVar(&cfg.StateStore, "state-store", "",
			"state store of the clusters, s3://BUCKET; used to find the service's state if Git is down and --cache-dir is empty")
	})
	addGroupedFlags(cmd, groupRepository, func(f *pflag.FlagSet) {
		f.StringVar(&cfg.Shard, "shard", "",
			"name of this service among several that each manage one --path of the repository; see https://github.com/quorate/quorate/blob/main/docs/how-to/run-many-clusters.md#shard-a-repository")
	})
	addGroupedFlags(cmd, groupGitHost, func(f *pflag.FlagSet) {
		f.StringVar(&cfg.WebhookAddress, "webhook-listen", "",
			"address to listen on for the Git host's webhooks, such as :8080 (default none)")
	})
	addGroupedFlags(cmd, groupScheduling, func(f *pflag.FlagSet) {
		f.DurationVar(&cfg.Schedule.Poll, "poll", 30*time.Second, "interval between polls of the repository")
		f.StringVar(&cfg.Schedule.Drift, "drift", "*/10 * * * *", "cron schedule for drift checks")
		f.IntVar(&cfg.Parallel, "parallel", 4, "number of clusters to reconcile at once")
		f.DurationVar(&cfg.Schedule.WaitInterval, "soon", 5*time.Second, "shortest interval between reconciles of a waiting cluster")
	})
	addGroupedFlags(cmd, groupNotifications, func(f *pflag.FlagSet) {
		f.StringVar(&cfg.NotifyFile, "notify-file", "",
			"file of notification receivers, one per line: slack, teams, webhook or email, the address, and optionally "+
				"environments=, clusters= and kinds= (default the lines in $QUORATE_NOTIFY)")
	})
}

const (
	rateLimitFlag     = "aws-rate-limit"
	rateLimitVariable = "QUORATE_AWS_RATE_LIMIT"
)

// addRateLimitFlag adds --aws-rate-limit. The default is half of the request rates, because load balancer controllers and
// external-dns share the same quotas.
func addRateLimitFlag(cmd *cobra.Command) *float64 {
	share := new(float64)
	addGroupedFlags(cmd, groupAWSAccess, func(f *pflag.FlagSet) {
		f.Float64Var(share, rateLimitFlag, 0.5,
			"share of AWS's default request rates to use in each account and region, also read from $"+rateLimitVariable+"; 0 for no limit")
		cli.AllowZero(f, rateLimitFlag)
	})

	cli.AddCheck(cmd, func() error {
		if text := os.Getenv(rateLimitVariable); text != "" && !cmd.Flags().Changed(rateLimitFlag) {
			parsed, err := strconv.ParseFloat(text, 64)
			if err != nil || parsed < 0 { // package cli checks only the flag for a negative number
				return fmt.Errorf("$%s is %q: write a share such as 0.5, or 0 for no limit", rateLimitVariable, text)
			}
			*share = parsed
		}
		return checkRateLimit(*share)
	})
	return share
}

func checkRateLimit(share float64) error {
	isTooHigh := share > 10               // a value such as 50 was meant as a percentage, and would in effect turn the limit off
	isTooLow := 0 < share && share < 0.01 // one reconcile would take minutes
	if math.IsNaN(share) || isTooHigh || isTooLow {
		return fmt.Errorf("--%s is %v: write a share from 0.01 to 10, such as 0.5 for half, or 0 for no limit", rateLimitFlag, share)
	}
	return nil
}

// checkPlanRoles fails if --plan-role-arn is set, but a cluster with its own IAM role in roles has no --plan-cluster-role-arn.
// Pull requests for that cluster would otherwise be planned with a role that can write.
func checkPlanRoles(roles map[string]string, plans sync.PullRequestConfig) error {
	for cluster, role := range roles {
		if role != "" && plans.Role != "" && plans.Roles[cluster] == "" {
			return fmt.Errorf("--plan-role-arn does not cover a cluster with its own role: add --plan-cluster-role-arn %s=ARN", cluster)
		}
	}
	return nil
}

func addPullRequestFlags(cmd *cobra.Command, cfg *sync.PullRequestConfig) {
	addGroupedFlags(cmd, groupPullRequests, func(f *pflag.FlagSet) {
		f.BoolVar(&cfg.PlanForks, "plan-forks", false,
			"plan pull requests from forks automatically; "+
				"otherwise they are only validated until a user with write access comments /quorate plan")
		f.BoolVar(&cfg.WithoutSandbox, "plan-without-sandbox", false,
			"plan pull requests even if the kernel cannot confine kops, which lets their authors read the service's files")
		f.StringVar(&cfg.Role, "plan-role-arn", "",
			"IAM role to assume when planning pull requests, such as a read-only one (default --role-arn)")
		f.StringToStringVar(&cfg.Roles, "plan-cluster-role-arn", nil,
			"like --plan-role-arn, for one cluster, as `CLUSTER=ARN`; may be repeated (default --cluster-role-arn)")
		f.DurationVar(&cfg.MaxAge, "plan-age", 0,
			"maximum age of an open pull request's plan before it is refreshed, even if nothing changed; 0 for no limit")
		f.IntVar(&cfg.MaxClusters, "plan-clusters", 20, "maximum number of clusters that one pull request may change")
	})
}

// webFlags are the flags of the UI, the health probes and the metrics.
type webFlags struct {
	listen         string
	rawPublicURL   string
	hostNames      []string
	signIn         web.SignIn
	secretFile     string
	localOperators bool
	publicURL      *url.URL // rawPublicURL, once the flags are validated
}

func (w *webFlags) addFlags(cmd *cobra.Command) {
	addGroupedFlags(cmd, groupWebUI, func(f *pflag.FlagSet) {
		f.StringVar(&w.listen, "listen", "",
			"address to serve the web UI, /healthz, /readyz and /metrics on, such as :8081 (default none); "+
				"health and metrics need no sign-in")
		f.StringVar(&w.rawPublicURL, "public-url", "", "external URL of the web UI; commit statuses link to it")
		f.StringVar(&w.signIn.Issuer, "oidc-issuer", "",
			"OIDC issuer URL for signing in to the web UI; without it, the UI is available only from this host "+
				"(https://github.com/quorate/quorate/blob/main/docs/how-to/use-the-web-ui.md)")
		f.StringVar(&w.signIn.ClientID, "oidc-client-id", "", "OIDC client ID")
		f.StringVar(&w.secretFile, "oidc-client-secret-file", "", "file with the OIDC client secret")
		f.StringVar(&w.signIn.GroupsClaim, "oidc-groups-claim", "groups", "OIDC claim that lists a user's groups")
		f.StringSliceVar(&w.signIn.Viewers, "viewers", nil, "groups that may view the web UI; \"*\" allows every signed-in user")
		f.StringSliceVar(&w.signIn.Operators, "operators", nil, "groups that may also press Check now, Pause and Resume")
		f.BoolVar(&w.localOperators, "local-operators", false, "without sign-in, let every user of this host press Pause and Resume")
		f.StringSliceVar(&w.hostNames, "listen-name", nil,
			"additional host name that the web UI accepts, besides localhost, IP addresses and the host of --public-url")
	})

	cli.AddCheck(cmd, func() error {
		publicURL, urlErr := parsePublicURL(w.rawPublicURL)
		w.publicURL = publicURL

		// All mistakes are reported at once.
		return errors.Join(urlErr, w.validateListen(cmd.Flags()), w.validateSignIn())
	})
}

func (w *webFlags) webConfig() sync.WebConfig {
	cfg := sync.WebConfig{Address: w.listen, PublicURL: w.publicURL, HostNames: w.hostNames, LocalOperators: w.localOperators}
	if w.signIn.Issuer != "" {
		w.signIn.Secret = func() (string, error) { return host.ReadSecret(w.secretFile) }
		cfg.SignIn = &w.signIn
	}
	return cfg
}

// listenerFlags have no effect without --listen.
var listenerFlags = []string{
	"public-url", "oidc-issuer", "oidc-client-id", "oidc-client-secret-file",
	"oidc-groups-claim", "viewers", "operators", "local-operators", "listen-name",
}

// validateListen returns an error for each flag of the UI that is given without --listen.
func (w *webFlags) validateListen(flags *pflag.FlagSet) error {
	if w.listen != "" {
		return nil
	}

	var errs []error
	for _, name := range listenerFlags {
		if flags.Changed(name) {
			errs = append(errs, fmt.Errorf("--%s needs --listen", name))
		}
	}
	return errors.Join(errs...)
}

// validateSignIn fails if some of the sign-in flags are given, but not all that are required.
func (w *webFlags) validateSignIn() error {
	oidcFlags := []string{w.signIn.Issuer, w.signIn.ClientID, w.secretFile}
	groups := len(w.signIn.Viewers) + len(w.signIn.Operators)
	hasOIDCFlag := slices.ContainsFunc(oidcFlags, func(value string) bool { return value != "" })

	switch {
	case !hasOIDCFlag && groups == 0:
		return nil
	case w.localOperators:
		return errors.New("--local-operators has no effect with sign-in; use --operators")
	case slices.Contains(oidcFlags, "") || w.rawPublicURL == "":
		return errors.New("sign-in needs --oidc-issuer, --oidc-client-id, --oidc-client-secret-file and --public-url")
	case groups == 0:
		return errors.New("sign-in needs --viewers or --operators, or no one may see the pages")
	}
	return nil
}

// parsePublicURL parses --public-url. It returns nil if the flag is empty.
func parsePublicURL(text string) (*url.URL, error) {
	if text == "" {
		return nil, nil
	}

	errInvalid := fmt.Errorf("--public-url %q: write an address such as https://quorate.example.com", text)
	u, err := url.Parse(text)
	if err != nil {
		return nil, errInvalid
	}
	if !isHTTPBaseURL(u) {
		return nil, errInvalid
	}
	return u, nil
}

// isHTTPBaseURL reports whether u is an absolute HTTP or HTTPS URL without credentials, query or fragment.
func isHTTPBaseURL(u *url.URL) bool {
	isHTTP := u.Scheme == "http" || u.Scheme == "https"
	hasExtraParts := u.User != nil || u.RawQuery != "" || u.Fragment != ""
	return isHTTP && u.Host != "" && !hasExtraParts
}
