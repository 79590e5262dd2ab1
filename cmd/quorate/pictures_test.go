//go:build pictures

package main

import (
	"testing"
)

// TestPictures takes those in docs/pictures anew, for make pictures.
func TestPictures(t *testing.T) {
	runScripts(t, scriptParams(install(t, nil)), "testdata/pictures")
}
