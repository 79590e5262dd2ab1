package main

import (
	"context"
	"os"
	"path/filepath"
	"testing"
)

func TestInterruptedCommandPrintsOneLineAndExits130(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()
	stderr, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
	if err != nil {
		t.Fatal(err)
	}
	defer stderr.Close()
	terminal := os.Stderr
	os.Stderr = stderr
	code := run(ctx, []string{"plan", "../../test/e2e/testdata/small.yaml"})
	os.Stderr = terminal
	if text, err := os.ReadFile(stderr.Name()); code != 130 || string(text) != "quorate: interrupted\n" {
		t.Errorf("got exit code %d and stderr %q (read error: %v), want 130 and only \"quorate: interrupted\"", code, text, err)
	}
}
