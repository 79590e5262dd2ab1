package gitrepo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/format/packfile"
	"github.com/go-git/go-git/v5/plumbing/protocol/packp"
	"github.com/go-git/go-git/v5/plumbing/protocol/packp/capability"
	"github.com/go-git/go-git/v5/plumbing/storer"
	"github.com/go-git/go-git/v5/plumbing/transport"
	"github.com/go-git/go-git/v5/plumbing/transport/client"

	"github.com/quorate/quorate/internal/printable"
)

// errConcurrentUpdate means that another writer moved the ref. The caller should read it again and retry.
var errConcurrentUpdate = errors.New("another writer has moved the ref")

// errPushRefused is followed by the host's own words. The protocol does not tell a push rule from a lost race.
var errPushRefused = errors.New("the Git host refused the push")

// maxHostMessage limits, in characters, what is shown of a host's hooks.
const maxHostMessage = 300

// A hostMessage keeps the beginning of what the host prints during a push.
type hostMessage struct{ text []byte }

func (m *hostMessage) Write(p []byte) (int, error) {
	if len(m.text) < maxHostMessage {
		m.text = append(m.text, p...)
	}
	return len(p), nil
}

// pushSession is one session with the remote's receive-pack. It replaces go-git's Remote.Push, which walks the whole history
// to find new objects. Callers here already know which objects they created.
type pushSession struct {
	session    transport.ReceivePackSession
	advertised *packp.AdvRefs
}

// openPush connects to the remote and reads its advertised refs. The caller closes the session.
func (r *Repo) openPush(ctx context.Context) (*pushSession, error) {
	endpoint := *r.endpoint // a copy: go-git overwrites it with the target of a redirect
	gitClient, err := client.NewClient(&endpoint)
	if err != nil {
		return nil, fmt.Errorf("create a Git client: %w", err)
	}
	auth, err := r.cfg.Auth.authMethod(ctx, r.endpoint)
	if err != nil {
		return nil, err
	}

	session, err := gitClient.NewReceivePackSession(&endpoint, auth)
	if err != nil {
		return nil, classifyError(ctx, err)
	}
	advertised, err := session.AdvertisedReferencesContext(ctx)
	if err != nil {
		closeErr := session.Close()
		return nil, classifyError(ctx, errors.Join(err, closeErr))
	}
	return &pushSession{session: session, advertised: advertised}, nil
}

// compareAndSwapRef moves a remote ref from old to next, and sends the given objects of store. It returns errPushRefused
// if the remote refuses, as it does when the ref is no longer at old.
func (s *pushSession) compareAndSwapRef(
	ctx context.Context,
	name plumbing.ReferenceName,
	old, next plumbing.Hash,
	store storer.EncodedObjectStorer,
	objects []plumbing.Hash,
) error {
	req := packp.NewReferenceUpdateRequestFromCapabilities(s.advertised.Capabilities)
	req.Commands = []*packp.Command{{Name: name, Old: old, New: next}}

	// The side band carries what the host's hooks print, which explains a refusal.
	var message hostMessage
	if s.advertised.Capabilities.Supports(capability.Sideband64k) {
		if err := req.Capabilities.Set(capability.Sideband64k); err == nil {
			req.Progress = &message
		}
	}

	pack := encodePack(store, objects)
	req.Packfile = pack
	report, err := s.session.ReceivePack(ctx, req)
	// A refused push leaves the encoder blocked unless its reader goes away.
	pack.CloseWithError(io.ErrClosedPipe)

	// A refusal comes with an error too, but the report says more.
	if report != nil && report.Error() != nil {
		words := append(strings.Fields(string(message.text)), fmt.Sprintf("(%v)", report.Error()))
		return fmt.Errorf("%w: %s", errPushRefused, printable.Shorten(strings.Join(words, " "), maxHostMessage))
	}
	if err != nil {
		return classifyError(ctx, err)
	}
	return nil
}

// encodePack streams a pack of the objects. The caller closes it.
func encodePack(store storer.EncodedObjectStorer, objects []plumbing.Hash) *io.PipeReader {
	reader, writer := io.Pipe()
	go func() {
		const noDeltas = 0 // a handful of small objects
		_, err := packfile.NewEncoder(writer, store, false).Encode(objects, noDeltas)
		writer.CloseWithError(err)
	}()
	return reader
}
