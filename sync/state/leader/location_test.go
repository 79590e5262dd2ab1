package leader

import (
	"context"
	"errors"
	"testing"

	"github.com/aws/smithy-go"

	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/test/framework/statetest"
)

// stores has the bucket of each state store, by its URL.
type stores map[string]*statetest.Bucket

// newCandidate returns an elector whose repository has the clusters at the given locations.
func (s stores) newCandidate(t *testing.T, locations *[]Location) *Elector {
	t.Helper()
	e := New(Config{
		StateDir: t.TempDir(),
		Open:     func(_ context.Context, at Location) (kopsstore.Notes, error) { return s[at.Store()], nil },
	})
	e.candidacy.Source = "repo"
	e.candidacy.Locations = func(context.Context) (map[string]Location, error) {
		byStore := map[string]Location{}
		for _, at := range *locations {
			byStore[at.Store()] = at
		}
		return byStore, nil
	}
	return e
}

func findLease(t *testing.T, e *Elector) kopsstore.Notes {
	t.Helper()
	notes, err := e.openLeaseFolder(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return notes
}

// A service that expects the lease in another state store finds it free, and becomes a second leader.
func TestNoCommitMovesTheLease(t *testing.T) {
	t.Parallel()
	original := Location{Cluster: "old", ConfigBase: "s3://original/old"}
	added := Location{Cluster: "new", ConfigBase: "s3://added/new"} // it is searched first
	for name, c := range map[string]struct {
		afterCommit []Location
		wasStandby  bool
		announced   bool
	}{
		"a store is added": {
			afterCommit: []Location{original, added},
		},
		"a standby remembers a store that has no cluster left": {
			afterCommit: []Location{added},
			wasStandby:  true,
		},
		"a new service follows the leader's pointer": {
			afterCommit: []Location{added},
			announced:   true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			buckets := stores{original.Store(): {}, added.Store(): {}}
			locations := []Location{original}
			leader := buckets.newCandidate(t, &locations)
			if _, err := findLease(t, leader).Put(t.Context(), leader.Folder()+"leader.json", []byte("{}"), kopsstore.AnyETag); err != nil {
				t.Fatal(err)
			}
			other := buckets.newCandidate(t, &locations)
			if c.wasStandby {
				findLease(t, other)
			}

			locations = c.afterCommit
			if c.announced {
				if err := leader.Announce(t.Context(), added); err != nil {
					t.Fatal(err)
				}
			}
			if findLease(t, other) != buckets[original.Store()] {
				t.Errorf("the lease is expected in %s, want %s", other.location.Store(), original.Store())
			}
		})
	}
}

func TestADeniedStoreDoesNotHideOneThatMayHaveTheLease(t *testing.T) {
	t.Parallel()
	errTimeout := errors.New("timeout")
	locations := []Location{{ConfigBase: "s3://denied/a"}, {ConfigBase: "s3://empty/b"}, {ConfigBase: "s3://slow/c"}}
	e := stores{}.newCandidate(t, &locations)
	e.cfg.Open = func(_ context.Context, at Location) (kopsstore.Notes, error) {
		switch at {
		case locations[0]:
			return nil, &smithy.GenericAPIError{Code: "AccessDenied"}
		case locations[1]:
			return &statetest.Bucket{}, nil
		}
		return nil, errTimeout
	}

	if _, err := e.openLeaseFolder(t.Context()); !errors.Is(err, errTimeout) {
		t.Errorf("openLeaseFolder() = %v, want the timeout instead of a second lease", err)
	}
}
