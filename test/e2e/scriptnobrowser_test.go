//go:build !integration && !pictures

package e2e

import "github.com/rogpeppe/go-internal/testscript"

// The scripts of make test have no browser, so that it need not compile chromedp. See scriptbrowser_test.go.
var browserCommands map[string]func(*testscript.TestScript, bool, []string)

type browserSession struct{}
