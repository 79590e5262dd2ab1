// Package browsertest answers: what does a user see on this page?
//
// It drives a real Chromium for tests of the web pages. Begin with [Start], then [Browser.Open]. A test can navigate,
// type and click in the resulting [Page], and read what it shows on screen and to a screen reader.
package browsertest
