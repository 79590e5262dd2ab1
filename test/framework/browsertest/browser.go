//go:build integration || pictures

package browsertest

import (
	"context"
	"fmt"

	"github.com/chromedp/chromedp"
)

// A Browser is a headless Chromium process with a temporary profile.
type Browser struct {
	ctx context.Context // identifies the browser to chromedp
}

// Start starts the chromium that is on the PATH.
func Start() (*Browser, error) {
	// Chromium's sandbox does not run as root. It is not needed, because the tests load only their own pages.
	options := chromedp.WithAllocatorOptions(chromedp.ExecPath("chromium"), chromedp.NoSandbox, chromedp.DisableGPU)
	ctx, cancel := chromedp.NewContext(context.Background(), options)
	if err := chromedp.Do(ctx); err != nil {
		cancel()
		return nil, fmt.Errorf("start Chromium: %w", err)
	}
	return &Browser{ctx: ctx}, nil
}

// Close closes the browser, waits for it to exit, and removes its profile.
func (b *Browser) Close() {
	_ = chromedp.Cancel(b.ctx)
}
