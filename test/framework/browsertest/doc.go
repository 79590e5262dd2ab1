// Package browsertest drives a real Chromium for tests of the web UI.
//
// Call [Start], then [Browser.Open]. A test can navigate, type and click in the resulting [Page], and read what the page
// shows on screen and to a screen reader.
//
// The package needs the build tag integration or pictures, so that make test does not compile chromedp.
package browsertest
