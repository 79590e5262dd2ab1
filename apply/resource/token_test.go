package resource

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

func TestTokenIsTheSameForTheSameMakingOnly(t *testing.T) {
	moment := time.Date(2026, 8, 6, 12, 0, 0, 0, time.UTC)
	at := func(d time.Duration) func() time.Time { return func() time.Time { return moment.Add(d) } }
	first := tokens{testCluster, "c0ffee", at(0)}
	for _, c := range []struct {
		name   string
		tokens tokens
		ref    topology.Ref
		what   any
		same   bool
	}{
		{"again a moment later", tokens{testCluster, "c0ffee", at(tokenWindow - time.Second)}, aVPC().Ref(), "vpc-1", true},
		{"in the next window", tokens{testCluster, "c0ffee", at(tokenWindow)}, aVPC().Ref(), "vpc-1", false},
		{"at another commit", tokens{testCluster, "decaf", at(0)}, aVPC().Ref(), "vpc-1", false},
		{"for another cluster", tokens{"other.example.com", "c0ffee", at(0)}, aVPC().Ref(), "vpc-1", false},
		{"for another resource", first, aDHCPOptions().Ref(), "vpc-1", false},
		{"with other parameters", first, aVPC().Ref(), "vpc-2", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			one, err1 := first.token(aVPC().Ref(), "vpc-1")
			two, err2 := c.tokens.token(c.ref, c.what)
			if err := errors.Join(err1, err2); err != nil {
				t.Fatal(err)
			}
			if (one == two) != c.same {
				t.Errorf("same = %v, want %v", one == two, c.same)
			}
			if len(one) > 64 {
				t.Errorf("EC2 takes no token of %d characters", len(one))
			}
		})
	}
}

// atTheStart makes tokens at the start of a window.
func atTheStart() tokens {
	return tokens{testCluster, "c0ffee", func() time.Time { return time.Time{} }}
}

// memory is an AWS that answers a token with what it made for it, living or not.
type memory struct {
	made map[string]string
	life map[string]life
}

func (m memory) create(token string) (string, error) {
	if _, again := m.made[token]; !again {
		m.made[token] = "nat-" + string(rune('a'+len(m.made)))
	}
	return m.made[token], nil
}

func (m memory) lifeOf(_ context.Context, id string) (life, error) { return m.life[id], nil }

func TestDeletedByHandIsMadeAnewAtTheSameCommit(t *testing.T) {
	aws := memory{map[string]string{}, map[string]life{}}
	tokens := atTheStart()
	create := func() (string, error) {
		return tokens.make(t.Context(), anElasticIP().Ref(), "input", aws.create, aws.lifeOf)
	}
	for _, want := range []string{"nat-a", "nat-b", "nat-c"} {
		for range 2 { // the second time is the next reconcile, after a lost answer
			if got, err := create(); got != want || err != nil {
				t.Fatalf("made %s, %v; want %s", got, err, want)
			}
		}
		aws.life[want] = dead
	}
	if len(aws.made) != 3 {
		t.Errorf("%d were made", len(aws.made))
	}
}

func TestWhatAWSDoesNotShowYetIsWaitedFor(t *testing.T) {
	aws := memory{map[string]string{}, map[string]life{"nat-a": unseen}}
	tokens := atTheStart()
	id, err := tokens.make(t.Context(), anElasticIP().Ref(), "input", aws.create, aws.lifeOf)
	if _, waits := errors.AsType[*condition.WaitError](err); !waits || id != "nat-a" {
		t.Errorf("got %q, %v", id, err)
	}
}

func TestEndlessDeletionIsNotFollowedForever(t *testing.T) {
	aws := memory{map[string]string{}, map[string]life{}}
	tokens := atTheStart()
	buried := func(context.Context, string) (life, error) { return dead, nil }
	_, err := tokens.make(t.Context(), anElasticIP().Ref(), "input", aws.create, buried)
	if _, waits := errors.AsType[*condition.WaitError](err); !waits || len(aws.made) != chain {
		t.Errorf("got %v after %d", err, len(aws.made))
	}
}
