package host

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"
	"unicode"

	"github.com/bradleyfalzon/ghinstallation/v2"
	jwt "github.com/golang-jwt/jwt/v4"
	"github.com/google/go-github/v88/github"

	"github.com/quorate/quorate/internal/netutil"
)

// credential supplies the token for each request.
type credential interface {
	token(ctx context.Context) (string, error)
	// invalidate forgets a token that the host has refused.
	invalidate()
}

// maxSecretFile bounds what is read of a file with a credential in it.
const maxSecretFile = 64 << 10

// ReadSecret reads a file that holds one secret and nothing else. Errors name the file and never show
// what is in it.
func ReadSecret(path string) (string, error) {
	text, err := readSecretFile(path)
	if err != nil {
		return "", err
	}

	secret := strings.TrimSpace(string(text))
	if secret == "" {
		return "", &Error{Class: ErrCredential, Detail: path + " is empty"}
	}
	if strings.ContainsFunc(secret, func(c rune) bool { return unicode.IsSpace(c) || !unicode.IsPrint(c) }) {
		return "", &Error{Class: ErrCredential, Detail: path + " must hold one word on one line"}
	}
	return secret, nil
}

func readSecretFile(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, &Error{Class: ErrCredential, Detail: err.Error()}
	}
	defer file.Close()

	text, err := io.ReadAll(io.LimitReader(file, maxSecretFile+1))
	if err != nil {
		return nil, &Error{Class: ErrCredential, Detail: err.Error()}
	}
	if len(text) > maxSecretFile {
		return nil, &Error{Class: ErrCredential, Detail: path + " is too long for a credential"}
	}
	return text, nil
}

// newCredential returns the token file or the GitHub App that is configured for the repository at addr.
func (cfg Config) newCredential(addr address) (credential, error) {
	hasApp := cfg.App != App{}
	switch {
	case hasApp && cfg.TokenFile != "":
		return nil, errors.New("give a token file or a GitHub App, not both")
	case hasApp && addr.kind == GitHub:
		return addr.newInstallation(cfg.App), nil
	case cfg.TokenFile == "":
		return nil, errors.New("it needs a file with an access token")
	}
	return tokenFile(cfg.TokenFile), nil
}

// tokenFile is the path of an access token. The file is read for each request, so that the token can be rotated.
type tokenFile string

func (t tokenFile) token(context.Context) (string, error) { return ReadSecret(string(t)) }

func (tokenFile) invalidate() {}

// A Login supplies the host's credentials for Git over HTTPS.
type Login struct {
	// Get returns the current credentials. Drop must be called if the host refuses them.
	Get  func(ctx context.Context) (username, password string, err error)
	Drop func()
}

// GitLogin returns the login for a repository. It is zero for plain Git, and if no credential is configured. It is also zero if cfg.URL
// is set, because the API may then be on another server than the repository, and the credential is only for the API.
func GitLogin(cfg Config) (Login, error) {
	addr, err := resolveAddress(cfg)
	if err != nil {
		return Login{}, err
	}

	hasCredential := cfg.TokenFile != "" || cfg.App != (App{})
	if addr.kind == Git || cfg.URL != "" || !hasCredential {
		return Login{}, nil
	}

	cred, err := cfg.newCredential(addr)
	if err != nil {
		return Login{}, err
	}

	get := func(ctx context.Context) (string, string, error) {
		token, err := cred.token(ctx)
		return addr.provider.info().gitUser, token, err
	}
	return Login{Get: get, Drop: cred.invalidate}, nil
}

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
