//go:build integration || pictures

package browsertest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/chromedp/cdproto"
	"github.com/chromedp/cdproto/accessibility"
	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
)

const (
	// waitTimeout limits each wait for the browser. It is far longer than any test needs.
	waitTimeout = 2 * time.Minute
	// pollInterval is the delay between two evaluations of a condition.
	pollInterval = 20 * time.Millisecond
)

// T is the subset of [testing.TB] that a page needs. Test scripts implement it too.
type T interface {
	Helper()
	Fatalf(format string, args ...any)
	Cleanup(f func())
}

// A Page is a browser tab with its own browser context, so it starts without cookies.
type Page struct {
	t   T
	ctx context.Context // identifies the tab to chromedp

	mu            sync.Mutex
	consoleErrors []string
}

// Open opens a blank page with the width of a phone.
func (b *Browser) Open(t T) *Page {
	t.Helper()
	p := &Page{t: t}
	ctx, closeTab := chromedp.NewContext(b.ctx, chromedp.WithNewBrowserContext(), chromedp.WithListener(p.recordConsoleError))
	t.Cleanup(closeTab)
	p.ctx = ctx

	// The tab lives as long as the context of its first action, so that one has no timeout.
	if err := chromedp.Do(ctx); err != nil {
		t.Fatalf("open a tab: %v", err)
	}

	p.SetWidth(360)
	call(p, emulation.SetScrollbarsHidden, emulation.SetScrollbarsHiddenParams{Hidden: true})
	// An alert would block the page.
	call(p, page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{Source: "alert = console.error"})
	return p
}

// run runs an action in the page, for at most waitTimeout.
func run[R any](p *Page, action chromedp.Action[R]) (R, error) {
	ctx, cancel := context.WithTimeout(p.ctx, waitTimeout)
	defer cancel()
	return chromedp.Run(ctx, action)
}

// call sends a DevTools command for which chromedp has no action. An error fails the test.
func call[P, R any](p *Page, command cdp.Command[P, R], params P) R {
	p.t.Helper()
	result, err := run(p, func(ctx context.Context, tab *chromedp.Target) (R, error) { return cdp.Call(ctx, tab, command, params) })
	if err != nil {
		p.t.Fatalf("%s: %v", command.Method, err)
	}
	return result
}

// recordConsoleError keeps the event if it is an exception or a console error.
func (p *Page) recordConsoleError(event any) {
	var isError bool
	switch event := event.(type) {
	case *runtime.EventExceptionThrown:
		isError = true
	case *runtime.EventConsoleAPICalled:
		isError = event.Type == runtime.ConsoleAPICalledTypeError
	case *log.EventEntryAdded:
		isError = event.Entry.Level == log.EntryLevelError
	}
	if !isError {
		return
	}

	text, _ := json.Marshal(event) // it was decoded from JSON
	p.mu.Lock()
	defer p.mu.Unlock()
	p.consoleErrors = append(p.consoleErrors, string(text))
}

// Errors returns the DevTools events, as JSON, of the errors that the console has shown. It omits those that contain an ignored text.
func (p *Page) Errors(ignored ...string) []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(p.consoleErrors), func(event string) bool {
		return slices.ContainsFunc(ignored, func(text string) bool { return strings.Contains(event, text) })
	})
}

// SetWidth sets the width of the viewport. Below 500 pixels, the browser emulates a mobile device.
func (p *Page) SetWidth(width int) {
	p.t.Helper()
	call(p, emulation.SetDeviceMetricsOverride, emulation.SetDeviceMetricsOverrideParams{
		Width:             int64(width),
		Height:            800,
		DeviceScaleFactor: 1,
		Mobile:            width < 500,
	})
}

// SetDarkMode sets whether the user prefers a dark color scheme.
func (p *Page) SetDarkMode(dark bool) {
	p.t.Helper()
	scheme := &emulation.MediaFeature{Name: "prefers-color-scheme", Value: "light"}
	if dark {
		scheme.Value = "dark"
	}
	call(p, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{scheme}})
}

// Visit navigates to url, follows redirects, and waits until the page has loaded.
func (p *Page) Visit(url string) {
	p.t.Helper()
	if _, err := run(p, chromedp.Navigate(url)); err != nil {
		p.t.Fatalf("navigate to %s: %v", url, err)
	}
}

// WaitUntil waits until a JavaScript expression is true. Unlike chromedp.Poll, it keeps waiting across navigations.
func (p *Page) WaitUntil(expression string) {
	p.t.Helper()
	for end := time.Now().Add(waitTimeout); p.Eval(expression) != true; <-time.After(pollInterval) {
		if time.Now().After(end) {
			shown := p.Eval("location.href + ': ' + document.body.innerText")
			p.t.Fatalf("timed out waiting for %s to be true; the page shows:\n%v", expression, shown)
		}
	}
}

// Eval returns the value of a JavaScript expression. It returns nil if the evaluation fails, for example during a navigation.
func (p *Page) Eval(expression string) any {
	p.t.Helper()
	value, err := run(p, chromedp.Evaluate[any](expression, chromedp.EvalAwaitPromise))
	_, threw := errors.AsType[*chromedp.ExceptionError](err)
	_, rejected := errors.AsType[*cdproto.Error](err)
	if err != nil && !threw && !rejected {
		p.t.Fatalf("evaluate an expression: %v", err)
	}
	return value
}

// Type types text into the first field that matches selector.
func (p *Page) Type(selector, text string) {
	p.t.Helper()
	p.WaitUntil(fmt.Sprintf("(document.querySelector(%q).focus(), true)", selector))
	call(p, input.InsertText, input.InsertTextParams{Text: text})
}

// Click clicks the first element that matches selector.
func (p *Page) Click(selector string) {
	p.t.Helper()
	p.WaitUntil(fmt.Sprintf("(document.querySelector(%q).click(), true)", selector))
}

// AccessibilityTree returns the role and name of every node in the accessibility tree, which is what a screen reader announces.
func (p *Page) AccessibilityTree() []string {
	p.t.Helper()
	var all []string
	for _, node := range call(p, accessibility.GetFullAXTree, accessibility.GetFullAXTreeParams{}).Nodes {
		all = append(all, textOf(node.Role)+" "+textOf(node.Name))
	}
	return all
}

// textOf returns a property of an accessibility node, or "" if it is missing or not a string.
func textOf(property *accessibility.Value) string {
	var text string
	if property != nil {
		_ = json.Unmarshal(property.Value, &text)
	}
	return text
}
