package host

import (
	"context"

	"github.com/quorate/quorate/sync/hosts/commitstatus"
)

// A Leader reports whether this replica may write statuses and comments.
type Leader interface {
	MayPost(ctx context.Context) bool
}

// WhileLeading returns a Host that drops statuses and comments once this replica has lost the leadership.
func WhileLeading(h Host, leader Leader) Host { return leaderHost{Host: h, leader: leader} }

// PosterWhileLeading is like [WhileLeading], for statuses alone. The poster supports batches if statuses are Git notes. The APIs of
// Git hosts accept only one status at a time.
func PosterWhileLeading(h Host, notes *commitstatus.Notes, leader Leader) commitstatus.Poster {
	poster := leaderHost{Host: h, leader: leader}
	if HasPullRequests(h) {
		return poster
	}
	return leaderNotes{leaderHost: poster, notes: notes}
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
	leaderHost
	notes *commitstatus.Notes
}

func (n leaderNotes) PostAll(ctx context.Context, statuses []commitstatus.Status) error {
	if !n.leader.MayPost(ctx) {
		return nil
	}
	return n.notes.PostAll(ctx, statuses)
}
