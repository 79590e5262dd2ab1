package main

import (
	"context"
	"os"
	"path/filepath"
	"sync"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/sync/view/notify"
)

// notifying is whom the service tells that a cluster needs action.
type notifying struct {
	file string
	// notifier is nil if there are no receivers.
	notifier *notify.Notifier
}

func (n *notifying) flags(c *cobra.Command) {
	c.Flags().StringVar(&n.file, "notify-file", "", "file that lists who is notified, a line for each: slack, teams, webhook or email, a space, and the address (default the lines in $QUORATE_NOTIFY)")
}

// receivers are read once: addresses are secrets, and who changes them restarts the service.
func (n *notifying) receivers() ([]notify.Receiver, error) {
	if n.file != "" {
		return notify.ReadReceivers(n.file)
	}
	return notify.ParseReceivers(os.Getenv("QUORATE_NOTIFY"))
}

// notify starts the notifier. The returned function sends what is left, and ends.
func (s *serving) notify() (end func(), err error) {
	receivers, err := s.notifying.receivers()
	if err != nil || len(receivers) == 0 {
		return func() {}, err
	}
	for i, r := range receivers {
		receivers[i] = caller{r, s.leader.silent}
	}
	c := notify.Config{Receivers: receivers, File: filepath.Join(s.state, "notified.json"), Page: s.site.pageOf(), Log: s.log}
	if s.site.metrics != nil {
		c.Told = s.site.metrics.Notified
	}
	s.notifying.notifier = notify.New(c)
	ctx, stop := context.WithCancel(context.Background()) // until the last reconcile has ended
	var task sync.WaitGroup
	task.Go(func() { s.notifying.notifier.Run(ctx) })
	return func() { stop(); task.Wait() }, nil
}
