// Package kopsbin finds or downloads the kops binary of a version, and runs it in a sandbox.
//
// [Finder.Find] returns a [Binary]. A [Workspace] runs it with access to only a scratch directory, and with an
// [net/http.Handler] as its only network.
package kopsbin
