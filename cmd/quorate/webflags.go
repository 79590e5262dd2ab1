package main

import (
	"errors"
	"fmt"
	"net/url"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorate/quorate/internal/cli"
	"github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/view/web"
)

// webFlags are the flags of the UI, the health probes and the metrics.
type webFlags struct {
	listen       string
	rawPublicURL string
	hostNames    []string
	signIn       web.SignIn
	secretFile   string
	publicURL    *url.URL // rawPublicURL, once the flags are validated
}

func (w *webFlags) addFlags(cmd *cobra.Command) {
	addGroupedFlags(cmd, groupWebUI, func(f *pflag.FlagSet) {
		f.StringVar(&w.listen, "listen", "",
			"address to serve the web UI, /healthz, /readyz and /metrics on, such as :8081 (default none); "+
				"health and metrics need no sign-in")
		f.StringVar(&w.rawPublicURL, "public-url", "", "external URL of the web UI; commit statuses link to it")
		f.StringVar(&w.signIn.Issuer, "oidc-issuer", "",
			"OIDC issuer URL for signing in to the web UI; without it, the UI is available only from this host "+
				"(docs/how-to/use-the-web-ui.md)")
		f.StringVar(&w.signIn.ClientID, "oidc-client-id", "", "OIDC client ID")
		f.StringVar(&w.secretFile, "oidc-client-secret-file", "", "file with the OIDC client secret")
		f.StringVar(&w.signIn.GroupsClaim, "oidc-groups-claim", "groups", "OIDC claim that lists a user's groups")
		f.StringSliceVar(&w.signIn.Viewers, "viewers", nil, "groups that may view the web UI; \"*\" allows every signed-in user")
		f.StringSliceVar(&w.signIn.Operators, "operators", nil, "groups that may also press Check now, Pause and Resume")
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
	cfg := sync.WebConfig{Address: w.listen, PublicURL: w.publicURL, HostNames: w.hostNames}
	if w.signIn.Issuer != "" {
		w.signIn.Secret = func() (string, error) { return host.ReadSecret(w.secretFile) }
		cfg.SignIn = &w.signIn
	}
	return cfg
}

// listenerFlags have no effect without --listen.
var listenerFlags = []string{
	"public-url", "oidc-issuer", "oidc-client-id", "oidc-client-secret-file",
	"oidc-groups-claim", "viewers", "operators", "listen-name",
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
