package browsertest

import (
	"errors"
	"fmt"
	"time"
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
	// Errors are the errors that were logged to the console.
	Errors []string

	t       T
	browser *Browser
	session string
}

// Open opens a blank page with the width of a phone.
func (b *Browser) Open(t T) *Page {
	t.Helper()
	p := &Page{t: t, browser: b}
	var browserContext struct{ BrowserContextID string }
	p.mustCall("Target.createBrowserContext", nil, &browserContext)
	t.Cleanup(func() {
		p.session = ""
		p.mustCall("Target.disposeBrowserContext", map[string]any{"browserContextId": browserContext.BrowserContextID}, nil)
	})
	var target struct{ TargetID string }
	p.mustCall("Target.createTarget", map[string]any{"url": "about:blank", "browserContextId": browserContext.BrowserContextID}, &target)
	var session struct{ SessionID string }
	p.mustCall("Target.attachToTarget", map[string]any{"targetId": target.TargetID, "flatten": true}, &session)
	p.session = session.SessionID
	p.mustCall("Emulation.setScrollbarsHidden", map[string]any{"hidden": true}, nil)
	p.SetWidth(360)
	for _, domain := range []string{"Page", "Runtime", "Log"} {
		p.mustCall(domain+".enable", nil, nil)
	}
	p.mustCall("Page.addScriptToEvaluateOnNewDocument", map[string]any{"source": "alert = console.error"}, nil) // an alert would block the page
	return p
}

// recordConsoleError adds the event to Errors if it is an exception or a console error.
func (p *Page) recordConsoleError(event message, text string) {
	if event.Session != p.session {
		return // the event belongs to another page
	}
	if event.Method == "Runtime.exceptionThrown" || event.Params.Entry.Level == "error" || event.Method == "Runtime.consoleAPICalled" && event.Params.Type == "error" {
		p.Errors = append(p.Errors, text)
	}
}

func (p *Page) mustCall(method string, params, result any) {
	p.t.Helper()
	if err := p.browser.call(p, method, params, result); err != nil {
		p.t.Fatalf("%s: %v", method, err)
	}
}

// SetWidth sets the width of the viewport. Below 500 pixels, the browser emulates a mobile device.
func (p *Page) SetWidth(width int) {
	p.t.Helper()
	p.mustCall("Emulation.setDeviceMetricsOverride", map[string]any{"width": width, "height": 800, "deviceScaleFactor": 1, "mobile": width < 500}, nil)
}

// SetDarkMode sets whether the user prefers a dark color scheme.
func (p *Page) SetDarkMode(dark bool) {
	p.t.Helper()
	p.mustCall("Emulation.setEmulatedMedia", map[string]any{"features": []map[string]string{{"name": "prefers-color-scheme", "value": map[bool]string{true: "dark", false: "light"}[dark]}}}, nil)
}

// Visit navigates to url, follows redirects, and waits until the page has loaded.
func (p *Page) Visit(url string) {
	p.t.Helper()
	p.Eval("window.left = true")
	var navigation struct{ ErrorText string }
	p.mustCall("Page.navigate", map[string]any{"url": url}, &navigation)
	if navigation.ErrorText != "" {
		p.t.Fatalf("navigate to %s: %s", url, navigation.ErrorText)
	}
	p.WaitUntil("!window.left && document.readyState === 'complete'")
}

// WaitUntil waits until a JavaScript expression is true.
func (p *Page) WaitUntil(expression string) {
	p.t.Helper()
	for end := time.Now().Add(waitTimeout); p.Eval(expression) != true; <-time.After(pollInterval) {
		if time.Now().After(end) {
			p.t.Fatalf("timed out waiting for %s to be true; the page shows:\n%v", expression, p.Eval("location.href + ': ' + document.body.innerText"))
		}
	}
}

// Eval returns the value of a JavaScript expression. It returns nil if the evaluation fails, for example during a navigation.
func (p *Page) Eval(expression string) any {
	p.t.Helper()
	var got struct{ Result struct{ Value any } }
	err := p.browser.call(p, "Runtime.evaluate", map[string]any{"expression": expression, "returnByValue": true, "awaitPromise": true}, &got)
	if _, isProtocolError := errors.AsType[protocolError](err); err != nil && !isProtocolError {
		p.t.Fatalf("evaluate an expression: %v", err)
	}
	return got.Result.Value
}

// Type types text into the first field that matches selector.
func (p *Page) Type(selector, text string) {
	p.t.Helper()
	p.WaitUntil(fmt.Sprintf("(document.querySelector(%q).focus(), true)", selector))
	p.mustCall("Input.insertText", map[string]any{"text": text}, nil)
}

// Click clicks the first element that matches selector.
func (p *Page) Click(selector string) {
	p.t.Helper()
	p.WaitUntil(fmt.Sprintf("(document.querySelector(%q).click(), true)", selector))
}

// AccessibilityTree returns the role and name of every node in the accessibility tree, which is what a screen reader announces.
func (p *Page) AccessibilityTree() []string {
	p.t.Helper()
	var tree struct {
		Nodes []struct{ Role, Name struct{ Value string } }
	}
	p.mustCall("Accessibility.getFullAXTree", nil, &tree)
	var all []string
	for _, n := range tree.Nodes {
		all = append(all, n.Role.Value+" "+n.Name.Value)
	}
	return all
}
