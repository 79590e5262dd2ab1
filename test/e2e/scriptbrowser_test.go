//go:build integration || pictures

package e2e

import (
	"fmt"
	"strconv"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/quorate/quorate/test/framework/browsertest"
)

var browserCommands = map[string]func(*testscript.TestScript, bool, []string){
	"browse":     browseCommand,
	"see":        seeCommand,
	"see-at-top": seeAtTopCommand,
	"type":       typeCommand,
	"press":      pressCommand,
	"shoot":      shootCommand,
}

// browserSession is the page that a script has open. The type is also its key in the script's values.
type browserSession struct {
	browser *browsertest.Browser
	page    *browsertest.Page
}

// scriptTB adapts a script to the testing interface that browsertest expects.
type scriptTB struct{ *testscript.TestScript }

func (scriptTB) Helper()            {}
func (s scriptTB) Cleanup(f func()) { s.Defer(f) }

// browseCommand is: browse URL
//
// It opens the page in a browser, and leaves it open.
func browseCommand(ts *testscript.TestScript, neg bool, args []string) {
	requireUsage(ts, !neg && len(args) == 1, "browse URL")
	v := ts.Value(browserSession{}).(*browserSession)
	if v.browser == nil {
		var err error
		v.browser, err = browsertest.Start()
		ts.Check(err)
		ts.Defer(v.browser.Close)
		v.page = v.browser.Open(scriptTB{ts})
	}
	v.page.Visit(args[0])
	v.page.Eval("window.opened = true")
}

// seeCommand is: see REGEXP
//
// It waits until the text of the open page matches, without a reload. Any error in the browser's console fails the script, except
// for network errors, which occur while a killed service restarts.
func seeCommand(ts *testscript.TestScript, neg bool, args []string) {
	requireUsage(ts, !neg && len(args) == 1, "see REGEXP")
	page := ts.Value(browserSession{}).(*browserSession).page
	page.WaitUntil(fmt.Sprintf("window.opened && new RegExp(%q).test(document.querySelector('main').innerText)", args[0]))
	if unexpected := page.Errors(`"source":"network"`); len(unexpected) > 0 {
		ts.Fatalf("the console shows errors: %s", unexpected)
	}
}

// seeAtTopCommand is: see-at-top SELECTOR REGEXP
//
// It waits until the element's text matches. On a phone and on a laptop, the element must be visible without scrolling.
func seeAtTopCommand(ts *testscript.TestScript, neg bool, args []string) {
	requireUsage(ts, !neg && len(args) == 2, "see-at-top SELECTOR REGEXP")
	const screenHeight = 600 // CSS pixels, below the browser's own bars
	page := ts.Value(browserSession{}).(*browserSession).page
	element := fmt.Sprintf("document.querySelector(%q)", args[0])
	page.WaitUntil(fmt.Sprintf("new RegExp(%q).test(%s?.innerText)", args[1], element))
	for _, width := range []int{390, 1280} {
		page.SetWidth(width)
		if bottom := page.Eval(element + ".getBoundingClientRect().bottom + scrollY").(float64); bottom > screenHeight {
			ts.Fatalf("at a width of %d, %s ends at %.0f pixels", width, args[0], bottom)
		}
	}
}

// typeCommand is: type SELECTOR TEXT
func typeCommand(ts *testscript.TestScript, neg bool, args []string) {
	requireUsage(ts, !neg && len(args) == 2, "type SELECTOR TEXT")
	ts.Value(browserSession{}).(*browserSession).page.Type(args[0], args[1])
}

// pressCommand is: press SELECTOR
//
// It clicks a form's submit button, and waits for the next page to load.
func pressCommand(ts *testscript.TestScript, neg bool, args []string) {
	requireUsage(ts, !neg && len(args) == 1, "press SELECTOR")
	page := ts.Value(browserSession{}).(*browserSession).page
	page.Click(args[0])
	page.WaitUntil("!window.opened && document.readyState === 'complete'")
	page.Eval("window.opened = true")
}

// shootCommand is: shoot NAME WIDTH light|dark [SELECTOR]
//
// It saves a screenshot of the open page, or of the elements that the selector matches.
func shootCommand(ts *testscript.TestScript, neg bool, args []string) {
	requireUsage(ts, !neg && (len(args) == 3 || len(args) == 4), "shoot NAME WIDTH light|dark [SELECTOR]")
	width, err := strconv.Atoi(args[1])
	ts.Check(err)
	page := ts.Value(browserSession{}).(*browserSession).page
	page.SetWidth(width)
	page.SetDarkMode(args[2] == "dark")
	if len(args) == 4 {
		page.ScreenshotElements(args[0], args[3])
		return
	}
	page.Screenshot(args[0])
}
