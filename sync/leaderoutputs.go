package sync

import (
	"context"

	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/leader"
	"github.com/quorate/quorate/sync/view/notify"
)

// leaderHost wraps a Git host, and drops statuses and comments once this service has lost the leadership.
type leaderHost struct {
	host.Host
	elector *leader.Elector
}

func (h leaderHost) Post(ctx context.Context, s commitstatus.Status) error {
	if !h.elector.MayPost(ctx) {
		return nil
	}
	return h.Host.Post(ctx, s)
}

func (h leaderHost) UpsertComment(ctx context.Context, number int, c host.StickyComment) error {
	if !h.elector.MayPost(ctx) {
		return nil
	}
	return h.Host.UpsertComment(ctx, number, c)
}

// leaderNotes posts batches of statuses as Git notes, unless this service has lost the leadership.
type leaderNotes struct {
	leaderHost
	notes *commitstatus.Notes
}

func (n leaderNotes) PostAll(ctx context.Context, statuses []commitstatus.Status) error {
	if !n.elector.MayPost(ctx) {
		return nil
	}
	return n.notes.PostAll(ctx, statuses)
}

// leaderReceiver wraps a receiver, and drops notifications once this service has lost the leadership.
type leaderReceiver struct {
	notify.Receiver
	elector *leader.Elector
}

func (r leaderReceiver) Send(ctx context.Context, n notify.Notice) error {
	if r.elector.IsDeposed(ctx) {
		return nil
	}
	return r.Receiver.Send(ctx, n)
}
