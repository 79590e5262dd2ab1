package cli

import (
	"context"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"k8s.io/klog/v2"
)

// Exit codes after a signal. As in shells, they are 128 plus the signal's number.
const (
	ExitInterrupted = 130 // SIGINT
	ExitTerminated  = 143 // SIGTERM
)

// Main calls run with a context that the first SIGINT or SIGTERM cancels, and returns the exit code. A second signal
// ends the process at once. If run returns [ExitInterrupted] after a SIGTERM, the code is [ExitTerminated].
func Main(run func(ctx context.Context, args []string) int) int {
	klog.SetSlogLogger(slog.New(slog.DiscardHandler)) // client-go would log errors that it also returns

	// The context ends on either signal, so this channel tells them apart.
	terminated := make(chan os.Signal, 1)
	signal.Notify(terminated, syscall.SIGTERM)
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)

	// Once both handlers are removed, the next signal has its default effect.
	stop := func() {
		cancel()
		signal.Stop(terminated)
	}
	context.AfterFunc(ctx, stop)

	code := run(ctx, os.Args[1:])
	stop()

	if code == ExitInterrupted && len(terminated) > 0 {
		return ExitTerminated
	}
	return code
}
