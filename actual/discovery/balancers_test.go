package discovery

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/topology"
)

func TestWaitingCallersShareTheNextListing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shared := newSharedList[int]()
		responses := make(chan int)
		list := func() ([]int, error) { return []int{<-responses}, nil }
		for caller, want := range []int{1, 2, 2} {
			go func() {
				if got, err := shared.get(t.Context(), list); err != nil || got[0] != want {
					t.Errorf("caller %d got listing %v and error %v, want listing %d", caller, got, err, want)
				}
			}()
			synctest.Wait()
		}

		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := shared.get(canceled, list); err == nil {
			t.Error("a caller that has given up got no error")
		}
		responses <- 1
		responses <- 2
		synctest.Wait()
	})
}

func TestOnlyRecentTagsOfOtherOwnersAreReused(t *testing.T) {
	const name = "a.example.com"
	for title, c := range map[string]struct {
		tags topology.Tags
		age  time.Duration
		want bool
	}{
		"another cluster's":                {tags: topology.BaseTags("b.example.com", "tcp"), want: true},
		"another cluster's, but old":       {tags: topology.BaseTags("b.example.com", "tcp"), age: 2 * foreignTagsMaxAge},
		"no cluster's":                     {tags: topology.Tags{"team": "shop"}, want: true},
		"the cluster's":                    {tags: topology.BaseTags(name, "tcp")},
		"the cluster's, with one tag left": {tags: topology.Tags{"kubernetes.io/cluster/" + name: "owned"}},
		"no tags yet":                      {},
	} {
		b := NewBalancers()
		b.saveTags("arn", c.tags)
		b.tagsExpire = b.tagsExpire.Add(-c.age)
		if _, got := b.foreignTags("arn", name); got != c.want {
			t.Errorf("%s: reused = %t, want %t", title, got, c.want)
		}
	}
}
