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
	first := clientTokens{testCluster, "c0ffee", at(0)}
	for _, c := range []struct {
		name   string
		tokens clientTokens
		ref    topology.Ref
		what   any
		same   bool
	}{
		{"again a moment later", clientTokens{testCluster, "c0ffee", at(tokenWindow - time.Second)}, aVPC().Ref(), "vpc-1", true},
		{"in the next window", clientTokens{testCluster, "c0ffee", at(tokenWindow)}, aVPC().Ref(), "vpc-1", false},
		{"at another commit", clientTokens{testCluster, "decaf", at(0)}, aVPC().Ref(), "vpc-1", false},
		{"for another cluster", clientTokens{"other.example.com", "c0ffee", at(0)}, aVPC().Ref(), "vpc-1", false},
		{"for another resource", first, aDHCPOptions().Ref(), "vpc-1", false},
		{"with other parameters", first, aVPC().Ref(), "vpc-2", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			one, err1 := first.derive(aVPC().Ref(), "vpc-1")
			two, err2 := c.tokens.derive(c.ref, c.what)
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
func atTheStart() clientTokens {
	return clientTokens{testCluster, "c0ffee", func() time.Time { return time.Time{} }}
}

// memory is an AWS that answers a token with what it made for it, living or not.
type memory struct {
	made map[string]string
	life map[string]liveness
}

func (m memory) create(token string) (string, error) {
	if _, again := m.made[token]; !again {
		m.made[token] = "nat-" + string(rune('a'+len(m.made)))
	}
	return m.made[token], nil
}

func (m memory) lifeOf(_ context.Context, id string) (liveness, error) { return m.life[id], nil }

func TestDeletedByHandIsMadeAnewAtTheSameCommit(t *testing.T) {
	aws := memory{map[string]string{}, map[string]liveness{}}
	tokens := atTheStart()
	create := func() (string, error) {
		return tokens.createWithToken(t.Context(), anElasticIP().Ref(), "input", aws.create, aws.lifeOf)
	}
	for _, want := range []string{"nat-a", "nat-b", "nat-c"} {
		for range 2 { // the second time is the next reconcile, after a lost answer
			if got, err := create(); got != want || err != nil {
				t.Fatalf("made %s, %v; want %s", got, err, want)
			}
		}
		aws.life[want] = resourceDead
	}
	if len(aws.made) != 3 {
		t.Errorf("%d were made", len(aws.made))
	}
}

func TestWhatAWSDoesNotShowYetIsWaitedFor(t *testing.T) {
	aws := memory{map[string]string{}, map[string]liveness{"nat-a": resourceNotVisible}}
	tokens := atTheStart()
	id, err := tokens.createWithToken(t.Context(), anElasticIP().Ref(), "input", aws.create, aws.lifeOf)
	if _, waits := errors.AsType[*condition.WaitError](err); !waits || id != "nat-a" {
		t.Errorf("got %q, %v", id, err)
	}
}

func TestEndlessDeletionIsNotFollowedForever(t *testing.T) {
	aws := memory{map[string]string{}, map[string]liveness{}}
	tokens := atTheStart()
	buried := func(context.Context, string) (liveness, error) { return resourceDead, nil }
	_, err := tokens.createWithToken(t.Context(), anElasticIP().Ref(), "input", aws.create, buried)
	if _, waits := errors.AsType[*condition.WaitError](err); !waits || len(aws.made) != maxTokenAttempts {
		t.Errorf("got %v after %d", err, len(aws.made))
	}
}
