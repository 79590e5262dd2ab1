package apply

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// A client token makes a creating call idempotent: AWS answers the second call of one
// token with what the first one made, so that a lost answer never makes a second
// resource. The hard part is the other direction. A user may delete what we made,
// at the same commit, and making it again is then right although AWS would answer
// with the lost one. Hence a token stands for
//
//   - cluster, commit and reference;
//   - all parameters of the call, parents' ids included: what is made in another
//     place or with other content is another thing. AWS would refuse the token then;
//   - for a template version also the version that it follows, so that a version
//     made by hand on top of ours can be answered by one more of ours;
//   - the ids of those that this token's ancestors made and that AWS shows as dead.
//     A NAT gateway deleted by hand is shown as deleted for an hour, so the next
//     token of the chain makes a new one at once;
//   - a window of time, because the other kinds vanish without a trace, and "deleted
//     by a user" then looks like "made a second ago, and AWS's reads lag
//     behind". Within the window we take it for the second and wait.
//
// The window is that in which this reconcile observed AWS, and near its end nothing is made
// any more: then a reconcile that observes in the next window sees all that was made in this one,
// and no two reconciles make one thing under two tokens.
const (
	// tokenWindow is many times what a reconcile takes, for a reconcile that observed in one window
	// makes nothing in the next; and it is not much longer than drift waits to be seen.
	tokenWindow = 15 * time.Minute
	// readLag is how far AWS's reads may lag behind, with the time of a call: the EC2
	// guide to eventual consistency speaks of seconds.
	readLag = 15 * time.Second
)

// tokens makes the client tokens of one cluster at one commit.
type tokens struct {
	cluster, commit string
	now             func() time.Time
}

type observedKey struct{}

// withObservedAt tells the calls of a run when AWS was checked for its plan.
func withObservedAt(ctx context.Context, at time.Time) context.Context {
	return context.WithValue(ctx, observedKey{}, at)
}

// window is the number of the window that ctx's run observed in. It is an error that time
// repairs if nothing may be made in it any more.
func (t tokens) window(ctx context.Context) (int64, error) {
	now := t.now()
	observed, told := ctx.Value(observedKey{}).(time.Time)
	if !told || observed.IsZero() {
		observed = now
	}
	window := observed.Truncate(tokenWindow)
	if now.After(window.Add(tokenWindow - readLag)) {
		return 0, &condition.WaitError{Reason: condition.Of(condition.LeftToNext, "why", "whether an earlier reconcile made it already is not certain"), Idle: true}
	}
	return window.Unix(), nil
}

func (e env) tokens() tokens { return tokens{e.cluster, e.commit, e.now} }

// token derives the token for the call that makes ref. What are the call's
// parameters without the token, and whatever else tells this making from others.
func (t tokens) token(ctx context.Context, ref topology.Ref, what ...any) (string, error) {
	window, err := t.window(ctx)
	if err != nil {
		return "", err
	}
	content, err := json.Marshal([]any{t.cluster, t.commit, ref, window, what})
	if err != nil {
		return "", fmt.Errorf("derive a client token: %w", err)
	}
	sum := sha256.Sum256(content)
	return hex.EncodeToString(sum[:]), nil // 64 characters, which is EC2's limit
}

// life is what AWS shows of an id that a creating call answered with.
type life int

const (
	// alive is there, or on its way.
	alive life = iota
	// dead is shown as deleted: the answer was to an earlier call of the token.
	dead
	// unseen is not shown: made just now, or gone without a trace.
	unseen
)

// chain bounds how many dead predecessors are followed in one window.
const chain = 8

// make makes ref by a creating call that takes a token. It follows the chain of
// tokens past the dead, and returns an id together with a [condition.WaitError] if AWS does
// not show what it answered with.
func (t tokens) make(ctx context.Context, ref topology.Ref, input any, create func(token string) (string, error), lifeOf func(ctx context.Context, id string) (life, error)) (string, error) {
	var buried []string
	for range chain {
		token, err := t.token(ctx, ref, input, buried)
		if err != nil {
			return "", err
		}
		id, err := create(token)
		if err != nil {
			return "", settling(err, notKnown("all that it needs"))
		}
		switch state, err := lifeOf(ctx, id); {
		case err != nil && !awsapi.NotFound(err):
			return id, err
		case state == alive:
			return id, nil
		case err != nil, state == unseen:
			return id, condition.Wait(notShown(id))
		}
		buried = append(buried, id)
	}
	return "", condition.Wait(condition.Of(condition.MadeAndDeleted, "ids", strings.Join(buried, ", ")))
}
