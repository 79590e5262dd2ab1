// Package kopsbin answers: where is the kops binary of a version, and how does it run in a sandbox?
//
// [Finder.Find] returns a [Binary]. A [Workspace] runs it with a scratch directory as its only files and an
// [net/http.Handler] as its only network.
package kopsbin
