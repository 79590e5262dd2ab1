package gitrepo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/go-git/go-git/v5"
	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/transport"
	"golang.org/x/crypto/ssh/knownhosts"

	"github.com/quorate/quorate/internal/filetree"
	"github.com/quorate/quorate/internal/printable"
)

// The classes of failure, for errors.Is. Their texts are sentences a user can act on.
var (
	ErrEmpty         = errors.New("the repository is empty: nothing has been pushed to it yet")
	ErrNotFound      = errors.New("there is no Git repository at this address")
	ErrUnreachable   = errors.New("the repository cannot be reached")
	ErrAuth          = errors.New("the Git host refused the credentials")
	ErrHostKey       = errors.New("the SSH host key is not the one in known_hosts")
	ErrBranchMissing = errors.New("the branch does not exist")
	ErrTagMissing    = errors.New("the tag does not exist")
	ErrCommitMissing = errors.New("no branch or tag contains the commit")
	ErrNoCommit      = errors.New("the tag does not name a commit")

	// A fetch and a read of a [filetree.Tree] fail in the same classes, so that a caller needs one check for both.
	ErrTooLarge = filetree.ErrTooLarge
	ErrCorrupt  = filetree.ErrCorrupt
)

// DescribeExcess returns the part of an [ErrTooLarge] that names the limit, such as "a fetch of more than 100 bytes". It is short
// enough for a commit status.
func DescribeExcess(err error) string {
	_, excess, _ := strings.Cut(err.Error(), ErrTooLarge.Error()+": ")
	return cmp.Or(excess, err.Error())
}

// classifyError maps an error of go-git or the network to one of the error classes above.
func classifyError(ctx context.Context, err error) error {
	class := ErrUnreachable
	switch {
	case errors.Is(err, ErrRedirected):
		return printable.WithoutURL(err)
	case errors.Is(ctx.Err(), context.Canceled):
		return context.Canceled
	case ctx.Err() != nil:
		// go-git reports a closed connection in many ways, and some look like an empty repository or a damaged mirror.
		err = ctx.Err()
	case errors.Is(err, syscall.ENOSPC):
		return fmt.Errorf("the disk of the cache folder is full: %w", err)
	case errors.Is(err, transport.ErrEmptyRemoteRepository):
		return ErrEmpty
	case errors.Is(err, transport.ErrRepositoryNotFound), errors.Is(err, git.ErrRepositoryNotExists):
		return ErrNotFound
	case hasErrorType[*knownhosts.KeyError](err):
		class = ErrHostKey
	case isAuthError(err):
		class = ErrAuth
	case hasErrorType[git.NoMatchingRefSpecError](err):
		return ErrBranchMissing
	case errors.Is(err, plumbing.ErrObjectNotFound):
		class = ErrCorrupt
	}

	if errors.Is(err, class) {
		return shortError{cause: err, shown: err}
	}
	return fmt.Errorf("%w: %w", class, shortError{cause: err, shown: printable.WithoutURL(err)})
}

// shortError wraps an error and prints shown as one short line, because a server may answer with a page of HTML.
type shortError struct{ cause, shown error }

func (e shortError) Unwrap() error { return e.cause }

func (e shortError) Error() string {
	const maxLength = 300
	return printable.Shorten(e.shown.Error(), maxLength)
}

func isAuthError(err error) bool {
	return errors.Is(err, ErrAuth) ||
		errors.Is(err, transport.ErrAuthenticationRequired) ||
		errors.Is(err, transport.ErrAuthorizationFailed) ||
		errors.Is(err, os.ErrPermission) ||
		strings.Contains(err.Error(), "ssh: unable to authenticate") // the SSH client has no typed error for this
}

// isNetworkError reports whether err is a connection failure rather than a problem with the local disk.
func isNetworkError(err error) bool {
	return hasErrorType[net.Error](err) ||
		errors.Is(err, io.EOF) ||
		errors.Is(err, io.ErrUnexpectedEOF) ||
		errors.Is(err, context.DeadlineExceeded)
}

func hasErrorType[T error](err error) bool {
	_, ok := errors.AsType[T](err)
	return ok
}

// missingRefError returns ErrBranchMissing or ErrTagMissing with some of the names that do exist. The usual cause is "main"
// instead of "master".
func missingRefError(want plumbing.ReferenceName, refs []*plumbing.Reference) error {
	const maxListed = 5
	class := ErrBranchMissing
	if want.IsTag() {
		class = ErrTagMissing
	}

	var names []string
	for _, ref := range refs {
		bothBranches := ref.Name().IsBranch() && want.IsBranch()
		bothTags := ref.Name().IsTag() && want.IsTag()
		if bothBranches || bothTags {
			names = append(names, strconv.Quote(ref.Name().Short()))
		}
	}
	slices.Sort(names)

	if len(names) == 0 {
		return class
	}
	return fmt.Errorf("%w; there are %s", class, printable.JoinFirst(names, maxListed, ", "))
}

// redactURL removes user name and password from a URL; paths and user@host:path stay as they are.
func redactURL(raw string) string {
	u, err := url.Parse(raw)
	if err != nil {
		// The cause may be a password that is not percent-encoded, so drop everything up to the last @.
		scheme, rest, hasScheme := strings.Cut(raw, "://")
		if !hasScheme {
			return raw
		}
		return scheme + "://" + rest[strings.LastIndex(rest, "@")+1:]
	}
	if u.Host == "" {
		return raw
	}

	// Over HTTP, a token can be given as the user. The user of an SSH URL is no secret.
	if _, hasPassword := u.User.Password(); hasPassword || strings.HasPrefix(u.Scheme, "http") {
		u.User = nil
	}
	return u.String()
}
