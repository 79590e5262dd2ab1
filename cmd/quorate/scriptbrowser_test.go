package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/quorate/quorate/sim/browsertest"
)

// viewer is somebody who has a page open while a script goes on; the script keeps it by its type.
type viewer struct {
	browser *browsertest.Browser
	page    *browsertest.Page
}

// scripted is a script for those who know tests.
type scripted struct{ *testscript.TestScript }

func (scripted) Helper()            {}
func (s scripted) Cleanup(f func()) { s.Defer(f) }

// browseCommand is: browse URL
//
// It opens the page in a browser, and leaves it open.
func browseCommand(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, !neg && len(args) == 1, "browse URL")
	v := ts.Value(viewer{}).(*viewer)
	if v.browser == nil {
		var err error
		v.browser, err = browsertest.Start(ts.MkAbs(".browser"))
		ts.Check(err)
		ts.Defer(v.browser.End)
		v.page = v.browser.Open(scripted{ts})
	}
	v.page.Visit(args[0])
	v.page.Eval("window.opened = true")
}

// seeCommand is: see REGEXP
//
// It waits until the open page says that, by itself: nobody loads it anew. The browser may only complain of what it is
// answered, as by a service that was killed and begins again.
func seeCommand(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, !neg && len(args) == 1, "see REGEXP")
	page := ts.Value(viewer{}).(*viewer).page
	page.Until(fmt.Sprintf("window.opened && new RegExp(%q).test(document.querySelector('main').innerText)", args[0]))
	odd := slices.DeleteFunc(slices.Clone(page.Errors), func(text string) bool { return strings.Contains(text, `"source":"network"`) })
	if len(odd) > 0 {
		ts.Fatalf("the console shows errors: %s", odd)
	}
}

// typeCommand is: type SELECTOR TEXT
func typeCommand(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, !neg && len(args) == 2, "type SELECTOR TEXT")
	ts.Value(viewer{}).(*viewer).page.Type(args[0], args[1])
}

// pressCommand is: press SELECTOR
//
// It submits a form by its button, and waits for the page that follows.
func pressCommand(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, !neg && len(args) == 1, "press SELECTOR")
	page := ts.Value(viewer{}).(*viewer).page
	page.Click(args[0])
	page.Until("!window.opened && document.readyState === 'complete'")
	page.Eval("window.opened = true")
}

// shootCommand is: shoot NAME WIDTH light|dark [SELECTOR]
//
// It saves a picture of the open page, or of the elements that the selector matches.
func shootCommand(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, !neg && (len(args) == 3 || len(args) == 4), "shoot NAME WIDTH light|dark [SELECTOR]")
	width, err := strconv.Atoi(args[1])
	ts.Check(err)
	page := ts.Value(viewer{}).(*viewer).page
	page.Size(width)
	page.Dark(args[2] == "dark")
	if len(args) == 4 {
		page.ShootElements(args[0], args[3])
		return
	}
	page.Shoot(args[0])
}
