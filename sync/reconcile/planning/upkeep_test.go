package planning

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/channel"
	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/test/framework/sketchtest"
)

func TestAPullRequestCannotChooseTheChannelThatIsRead(t *testing.T) {
	const own, other = "https://" + channel.Host + "/acme/channel", "https://" + channel.Host + "/mallory/channel"
	withChannel := func(location string) *desired.Cluster {
		cluster := sketchtest.Cluster(t, strings.Replace(string(examples.HA), "channel: stable", "channel: "+location, 1))
		return &cluster
	}

	for name, c := range map[string]struct {
		merge  Merge
		isRead bool
	}{
		"the channel of the base branch": {Merge{Base: withChannel(own), Result: *withChannel(own)}, true},
		"another one":                    {Merge{Base: withChannel(own), Result: *withChannel(other)}, false},
		"another name":                   {Merge{Base: withChannel(own), Result: *withChannel("alpha")}, false},
		"a new cluster's own":            {Merge{Result: *withChannel(other)}, false},
		"a new cluster with kops's":      {Merge{Result: *withChannel("stable")}, true},
	} {
		t.Run(name, func(t *testing.T) {
			var isRead atomic.Bool
			planner := Planner{Channels: channel.NewWatcher(func(context.Context, string) (string, error) {
				isRead.Store(true)
				return "spec: {}", nil
			})}

			_, err := planner.startChannel(t.Context(), c.merge.Result, c.merge.planOptions())()
			if isRead.Load() != c.isRead || (err == nil) != c.isRead {
				t.Errorf("read = %t, error = %v; want read = %t", isRead.Load(), err, c.isRead)
			}
		})
	}
}
