package host

import (
	"context"

	"github.com/quorate/quorate/sync/git/commitstatus"
)

// A Leader reports whether this replica may write statuses and comments.
type Leader interface {
	MayPost(ctx context.Context) bool
}

// WhileLeading returns a Host that drops statuses and comments once this replica has lost the leadership. It returns nil if h is nil.
func WhileLeading(h Host, leader Leader) Host {
	if h == nil {
		return nil
	}
	return leaderHost{Host: h, leader: leader}
}

// PosterWhileLeading is like [WhileLeading], for statuses alone. The poster supports batches if statuses are Git notes. The APIs of
// Git hosts accept only one status at a time.
func PosterWhileLeading(h StatusHost, notes *commitstatus.Notes, leader Leader) commitstatus.Poster {
	if api := API(h); api != nil {
		return WhileLeading(api, leader)
	}
	return leaderNotes{notes: notes, leader: leader}
}

type leaderHost struct {
	Host
	leader Leader
}

func (h leaderHost) Post(ctx context.Context, s commitstatus.Status) error {
	if !h.leader.MayPost(ctx) {
		return nil
	}
	return h.Host.Post(ctx, s)
}

func (h leaderHost) UpsertComment(ctx context.Context, number int, c StickyComment) error {
	if !h.leader.MayPost(ctx) {
		return nil
	}
	return h.Host.UpsertComment(ctx, number, c)
}

type leaderNotes struct {
	notes  *commitstatus.Notes
	leader Leader
}

func (n leaderNotes) Post(ctx context.Context, s commitstatus.Status) error {
	if !n.leader.MayPost(ctx) {
		return nil
	}
	return n.notes.Post(ctx, s)
}

func (n leaderNotes) PostAll(ctx context.Context, statuses []commitstatus.Status) error {
	if !n.leader.MayPost(ctx) {
		return nil
	}
	return n.notes.PostAll(ctx, statuses)
}
