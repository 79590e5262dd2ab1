// Package image builds the container image of quorate.
//
// It makes the image without a Docker daemon and without a base image: the static binaries, what a program cannot do
// without on an empty root, and nothing else. Start with [Build], which puts an image together from binaries. The Makefile
// builds those, and root.go lists the files around them. The same input makes the same digest. [User], [State] and
// [Program] must be the same as in the Helm chart; a test compares them.
package image
