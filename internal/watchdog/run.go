package watchdog

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
)

// ErrAbandoned means that [Watchdog.Run] has stopped waiting for its work.
var ErrAbandoned = errors.New("these loops did not stop")

// Run calls work with a context whose tasks w tracks, and returns its error. If work has not returned within grace after ctx has
// ended, Run abandons it and returns an error that names the busy loops. The caller should then exit.
func (w *Watchdog) Run(ctx context.Context, grace time.Duration, work func(context.Context) error) error {
	result := make(chan error, 1)
	go func() { result <- work(NewContext(ctx, w)) }()

	select {
	case err := <-result:
		return err
	case <-ctx.Done():
	}

	select {
	case err := <-result:
		return err
	case <-time.After(grace):
		busy := w.listLoops((*Task).isBusy)
		return fmt.Errorf("%w within %s: %s", ErrAbandoned, grace, strings.Join(busy, ", "))
	}
}
