package host

import (
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"unicode"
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
