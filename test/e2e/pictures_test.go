//go:build pictures

package e2e

import (
	"testing"
)

// TestPictures regenerates the screenshots in docs/pictures. Run it with make pictures.
func TestPictures(t *testing.T) {
	runScripts(t, scriptParams(install(t, nil)), "testdata/pictures")
}
