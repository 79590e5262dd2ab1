//go:build !linux || !(amd64 || arm64)

package sandbox

import (
	"context"
	"fmt"
	"runtime"
)

// Check returns nil if the sandbox is enforced on this host, and otherwise the reason.
func Check() error {
	return fmt.Errorf("it needs Linux on amd64 or arm64, and this is %s on %s", runtime.GOOS, runtime.GOARCH)
}

func runConfined(context.Context, *run) error { return Check() }
