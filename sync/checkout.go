package sync

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/git/signature"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/view/web"
)

// A checkout reads commits of the watched ref and folder from the mirror.
type checkout struct {
	RepositoryConfig
	git *manifests.Branch
	log *slog.Logger
}

// verifyCommit returns the fingerprint of the trusted key that signed a commit, or "" if signatures are not required. An error
// is a [condition.FailureError], and means that nothing in the commit may be used.
//
//nolint:unparam // the controller uses the fingerprint, through its interface
func (c *checkout) verifyCommit(commit string) (fingerprint string, err error) {
	if c.TrustedKeysFile == "" {
		return "", nil
	}

	short := printable.ShortHash(commit)
	keys, err := signature.ReadKeys(c.TrustedKeysFile)
	if err != nil {
		return "", condition.Fail(condition.Of(condition.SignaturesUnchecked, "commit", short, "why", err))
	}
	payload, sig, err := c.git.Signature(commit)
	if err != nil {
		return "", condition.Fail(condition.Of(condition.CommitUnreadable, "why", err))
	}

	fingerprint, err = keys.Verify(payload, sig)
	if errors.Is(err, signature.ErrUnsigned) {
		return "", condition.Fail(condition.Of(condition.CommitUnsigned, "commit", short))
	}
	if err != nil {
		return "", condition.Fail(condition.Of(condition.SignatureRefused, "commit", short, "why", err))
	}
	return fingerprint, nil
}

// isTrusted reports whether a commit has a trusted signature, or needs none. The leader's poll reports why one is refused.
func (c *checkout) isTrusted(commit string) bool {
	_, err := c.verifyCommit(commit)
	return err == nil
}

// sourceID identifies where the manifests come from: the URL, the followed ref and the folder.
func (c *checkout) sourceID() string {
	return c.git.String() + " " + c.Git.DescribeRef() + " " + c.Path
}

// trustedClusters returns the clusters of the newest commit, or none if its signature is refused.
func (c *checkout) trustedClusters(ctx context.Context) ([]desired.Cluster, error) {
	commit, err := c.git.Peek(ctx)
	if err != nil {
		return nil, err
	}
	if !c.isTrusted(commit) {
		return nil, nil
	}

	all, _, err := c.clustersAt(ctx, commit)
	return all, err
}

// maxInvalidCommits bounds the search through history for valid manifests. All manifests are parsed again for each commit.
const maxInvalidCommits = 20

// lastReadableClusters returns the clusters of the newest commit that is trusted and has valid manifests.
func (c *checkout) lastReadableClusters(ctx context.Context) ([]desired.Cluster, error) {
	commit, err := c.git.Peek(ctx)
	if err != nil {
		return nil, err
	}

	for tried := 0; commit != "" && tried < maxInvalidCommits; tried++ {
		if c.isTrusted(commit) {
			clusters, invalid, err := c.clustersAt(ctx, commit)
			if err != nil {
				return nil, err
			}
			if len(clusters) > 0 || !invalid {
				return clusters, nil
			}
		}

		commit, err = c.git.Parent(commit)
		if err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// clustersAt returns the clusters that a commit describes, and whether any of its manifests are invalid.
func (c *checkout) clustersAt(ctx context.Context, commit string) (all []desired.Cluster, invalid bool, err error) {
	data, err := c.git.File(commit, rules.File)
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // without the rules, each manifest must name its state store
		c.log.Warn("cannot read the rules", "commit", commit, "error", err)
	}
	book, _ := rules.Read(data) // problems are reported in the commit's status

	reader := manifests.Reader{Repository: c.git, Path: c.Path, Expand: access.ExpandTemplates(ctx)}
	units, err := reader.At(commit, book.StateStore)
	if err != nil {
		return nil, false, err
	}

	for _, name := range slices.Sorted(maps.Keys(units)) {
		all = append(all, units[name].Clusters...)
		invalid = invalid || len(units[name].Errors()) > 0
	}
	return all, invalid, nil
}

// describeCommit returns the author and subject of a commit for the UI. They are empty if they cannot be read.
func (c *checkout) describeCommit(commit string) web.Commit {
	if commit == "" {
		return web.Commit{} // return early, to avoid waiting for a mirror that is being fetched
	}
	author, subject, _ := c.git.AuthorAndSubject(commit)
	return web.Commit{Hash: commit, Subject: subject, Author: author}
}

// configureGitAuth chooses the credential for Git over HTTPS: the operator's token, or else the credential for the Git host's
// API.
func configureGitAuth(r *RepositoryConfig) error {
	auth := &r.Git.Auth
	switch {
	case r.TokenFile != "":
		auth.GetCredentials = func(context.Context) (string, string, error) {
			token, err := host.ReadSecret(r.TokenFile)
			return "", token, err
		}
	case auth.Token == "" && acceptsToken(r.Git.URL):
		cfg := r.Host
		cfg.Repository = r.Git.URL
		login, err := host.GitLogin(cfg)
		if err != nil {
			return err
		}
		auth.GetCredentials = login.Get
		auth.DropCredentials = login.Drop
	}
	return nil
}

// acceptsToken reports whether Git sends a token to a URL. That is so for HTTPS, and for HTTP to localhost.
func acceptsToken(repository string) bool {
	address, err := url.Parse(repository)
	if err != nil || !strings.HasPrefix(address.Scheme, "http") {
		return false
	}

	_, err = host.RequireHTTPS(address)
	return err == nil
}

// openHost opens the Git host of a repository. If no kind of host is configured and there is no API credential, statuses are
// posted as Git notes.
func openHost(r RepositoryConfig, notes commitstatus.Poster, log *slog.Logger) (host.StatusHost, error) {
	cfg := r.Host
	cfg.Repository = r.Git.URL
	cfg.Notes = notes

	hasCredential := cfg.TokenFile != "" || cfg.App != host.App{}
	detected := host.DetectKind(r.Git.URL)
	if cfg.Kind == "" && detected != host.Git && !hasCredential {
		log.Info("posting statuses as Git notes, because there is no credential for the Git host's API", "host", detected)
		cfg.Kind = host.Git
	}
	return host.Open(cfg)
}
