// Package image builds the container image of quorate.
//
// It needs no Docker daemon and no base image. The image contains only the static binaries, their license notices, and the few
// files that a program needs on an empty root file system.
//
// Start with [Build], which assembles an image from binaries. The Makefile builds the binaries, and root.go lists the other files.
// The same input yields the same digest. [User], [State] and [Program] must match the Helm chart; a test compares them.
package image
