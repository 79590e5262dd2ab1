package web

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/quorate/quorate/internal/netutil"
)

// verifyIDToken returns the user of a valid ID token, or an error if that user is neither a viewer nor an operator. An empty
// nonce is not checked.
func (a *authenticator) verifyIDToken(ctx context.Context, raw, nonce string) (user, error) {
	provider, err := a.discoverProvider(ctx)
	if err != nil {
		return user{}, err
	}

	token, err := provider.Verifier(&oidc.Config{ClientID: a.ClientID}).Verify(ctx, raw)
	if err != nil {
		return user{}, fmt.Errorf("verify the ID token: %w", err)
	}
	if nonce != "" && token.Nonce != nonce {
		return user{}, errors.New("the ID token belongs to another sign-in")
	}

	claims := map[string]any{}
	if err := token.Claims(&claims); err != nil {
		return user{}, fmt.Errorf("read the claims of the ID token: %w", err)
	}
	return a.authorizeUser(token.Subject, claims)
}

// authorizeUser returns the user that the claims of a verified token describe, or an error if none of their groups has access.
func (a *authenticator) authorizeUser(subject string, claims map[string]any) (user, error) {
	// The last of these claims that is set wins.
	name := subject
	for _, claim := range []string{"name", "preferred_username", "email"} {
		if text, _ := claims[claim].(string); text != "" {
			name = text
		}
	}

	groups, _ := claims[cmp.Or(a.GroupsClaim, "groups")].([]any)
	isMemberOfAny := func(allowed []string) bool {
		return slices.ContainsFunc(allowed, func(group string) bool { return group == "*" || slices.Contains(groups, any(group)) })
	}

	isOperator := isMemberOfAny(a.Operators)
	if !isOperator && !isMemberOfAny(a.Viewers) {
		return user{}, fmt.Errorf("%s is in none of the groups that may see these pages", name)
	}
	return user{Name: name, Operator: isOperator}, nil
}

// discoverProvider runs OIDC discovery on first use and caches the result, so that the service can start while the provider is
// down.
func (a *authenticator) discoverProvider(ctx context.Context) (*oidc.Provider, error) {
	if err := a.providerMu.LockContext(ctx); err != nil {
		return nil, fmt.Errorf("the identity provider does not answer: %w", err)
	}
	defer a.providerMu.Unlock()

	if a.provider == nil {
		provider, err := oidc.NewProvider(withProviderClient(context.WithoutCancel(ctx)), a.Issuer)
		if err != nil {
			return nil, fmt.Errorf("the identity provider does not answer: %w", err)
		}
		a.provider = provider
	}
	return a.provider, nil
}

// withProviderClient returns a context with the HTTP client for requests to the identity provider. The client has a timeout. It
// does not follow the redirect of a POST, which carries the client secret.
func withProviderClient(ctx context.Context) context.Context {
	return oidc.ClientContext(ctx, &http.Client{
		Transport: limitedTransport{},
		Timeout:   10 * time.Second,
		CheckRedirect: func(_ *http.Request, via []*http.Request) error {
			if via[0].Method == http.MethodPost {
				return http.ErrUseLastResponse
			}
			return nil
		},
	})
}

// maxProviderBytes bounds a response of the identity provider. Its keys and its configuration have a few kilobytes.
const maxProviderBytes = 1 << 20

// limitedTransport bounds the responses that the OIDC library reads whole.
type limitedTransport struct{}

func (limitedTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := netutil.Transport.RoundTrip(request)
	if err == nil {
		response.Body = http.MaxBytesReader(nil, response.Body, maxProviderBytes)
	}
	return response, err
}

// oauthConfig returns the OAuth 2.0 client configuration, with the current client secret.
func (a *authenticator) oauthConfig(ctx context.Context) (oauth2.Config, error) {
	provider, err := a.discoverProvider(ctx)
	if err != nil {
		return oauth2.Config{}, err
	}

	secret, err := a.Secret()
	if err != nil {
		return oauth2.Config{}, fmt.Errorf("read the client secret: %w", err)
	}

	// Providers that do not list the groups scope reject it, and send the groups without it.
	scopes := []string{oidc.ScopeOpenID, "profile", "email"}
	if supportsScope(provider, "groups") {
		scopes = append(scopes, "groups")
	}

	return oauth2.Config{
		ClientID:     a.ClientID,
		ClientSecret: secret,
		Endpoint:     provider.Endpoint(),
		RedirectURL:  a.absoluteURL("signin"),
		Scopes:       scopes,
	}, nil
}

// supportsScope reports whether the provider's discovery document lists the scope.
func supportsScope(provider *oidc.Provider, scope string) bool {
	var metadata struct {
		Scopes []string `json:"scopes_supported"`
	}
	if err := provider.Claims(&metadata); err != nil {
		return false
	}
	return slices.Contains(metadata.Scopes, scope)
}
