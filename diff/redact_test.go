package diff

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestANumberCanBeASecret(t *testing.T) {
	got := redactValue("", map[string]any{"password": 123456, "port": 443})
	if d := cmp.Diff(map[string]any{"password": redacted, "port": 443}, got); d != "" {
		t.Errorf("(-want +got):\n%s", d)
	}
}
