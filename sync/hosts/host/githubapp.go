package host

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/bradleyfalzon/ghinstallation/v2"
	jwt "github.com/golang-jwt/jwt/v4"
	"github.com/google/go-github/v88/github"

	"github.com/quorate/quorate/internal/netutil"
)

// App is a GitHub App that is installed on the repository. Comments and statuses appear under its name, its tokens expire
// after an hour, and no personal account is needed.
type App struct {
	ID           int64
	Installation int64
	KeyFile      string // its private key in PEM, as GitHub gives it; read anew when a token is needed
}

// installation is the credential of a GitHub App. It signs a JWT with the app's key (RS256) and exchanges it for a token that
// is valid for an hour.
type installation struct {
	app    App
	api    string
	repo   string       // tokens are restricted to this repository
	client *http.Client // without a credential

	mu     netutil.Mutex
	key    string
	signer *ghinstallation.AppsTransport
	tokens *ghinstallation.Transport
}

// newInstallation returns the credential of an app for this repository.
func (a address) newInstallation(app App) *installation {
	_, name, _ := strings.Cut(a.path, "/")
	return &installation{app: app, api: a.apiURL().String(), repo: name, client: a.newHTTPClient(nil)}
}

func (i *installation) token(ctx context.Context) (string, error) {
	if err := i.mu.LockContext(ctx); err != nil {
		return "", err
	}
	defer i.mu.Unlock()

	if err := i.reloadKey(); err != nil {
		return "", err
	}

	token, err := i.tokens.Token(ctx)
	if refusal, ok := errors.AsType[*Error](err); ok && refusal.Status == http.StatusUnprocessableEntity {
		// The token is requested for a repository by name. This must not be ErrRejected, which drops the queued statuses.
		return "", &Error{
			Class:  ErrRefused,
			Status: refusal.Status,
			Detail: refusal.Detail + "; " + movedHint,
		}
	}
	return token, err
}

// invalidate makes the next request ask for a new token. GitHub can revoke one before its hour is over.
func (i *installation) invalidate() {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.key = ""
}

// reloadKey reads the key file, and creates a new signer and token source if the key has changed.
func (i *installation) reloadKey() error {
	key, err := readSecretFile(i.app.KeyFile)
	if err != nil {
		return err
	}
	if string(key) == i.key {
		return nil
	}

	private, err := jwt.ParseRSAPrivateKeyFromPEM(key)
	if err != nil {
		// The parser's error is left out, because it may describe the content of a private key.
		return &Error{Class: ErrCredential, Detail: i.app.KeyFile + " is not an RSA key in PEM"}
	}
	rsaSigner := appSigner{Signer: ghinstallation.NewRSASigner(jwt.SigningMethodRS256, private)}
	signer, err := ghinstallation.NewAppsTransportWithOptions(i.client.Transport, i.app.ID, ghinstallation.WithSigner(rsaSigner))
	if err != nil {
		return &Error{Class: ErrCredential, Detail: err.Error()}
	}

	signer.BaseURL = strings.TrimSuffix(i.api, "/")
	tokens := ghinstallation.NewFromAppsTransport(signer, i.app.Installation)
	tokens.Client = i.client
	tokens.InstallationTokenOptions = &github.InstallationTokenOptions{Repositories: []string{i.repo}}

	i.key = string(key)
	i.signer = signer
	i.tokens = tokens
	return nil
}

// GitHub rejects a JWT that is issued in the future or expires more than ten minutes from now, and recommends backdating it
// by a minute:
// https://docs.github.com/en/apps/creating-github-apps/authenticating-with-a-github-app/generating-a-json-web-token-jwt-for-a-github-app
const (
	jwtBackdate = time.Minute
	jwtLifetime = 8 * time.Minute
)

// appSigner sets the times of a JWT so that a minute of clock skew is tolerated.
type appSigner struct{ ghinstallation.Signer }

func (s appSigner) Sign(claims jwt.Claims) (string, error) {
	if registered, ok := claims.(*jwt.RegisteredClaims); ok {
		now := time.Now().Truncate(time.Second)
		registered.IssuedAt = jwt.NewNumericDate(now.Add(-jwtBackdate))
		registered.ExpiresAt = jwt.NewNumericDate(now.Add(jwtLifetime))
	}
	return s.Signer.Sign(claims)
}

// botLogin returns the login that the app's comments appear under.
func (i *installation) botLogin(ctx context.Context) (string, error) {
	signer, err := i.currentSigner(ctx)
	if err != nil {
		return "", err
	}

	// Only the app itself may read its name, so the request carries the JWT and not a token of the installation.
	client, err := github.NewClient(
		github.WithURLs(&i.api, nil),
		github.WithHTTPClient(&http.Client{Transport: signer, Timeout: requestTimeout, CheckRedirect: checkRedirect}),
		github.WithDisableRateLimitCheck(),
	)
	if err != nil {
		return "", fmt.Errorf("create a client for the GitHub App: %w", err)
	}

	app, _, err := client.Apps.Get(ctx, "")
	if err != nil {
		return "", err
	}
	return app.GetSlug() + "[bot]", nil
}

// currentSigner returns a transport that signs requests with the app's current key.
func (i *installation) currentSigner(ctx context.Context) (*ghinstallation.AppsTransport, error) {
	if err := i.mu.LockContext(ctx); err != nil {
		return nil, err
	}
	defer i.mu.Unlock()

	if err := i.reloadKey(); err != nil {
		return nil, err
	}
	return i.signer, nil
}
