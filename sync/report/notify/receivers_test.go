package notify

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"
)

func TestReceiversAreReadAgainWhenTheirFileChanges(t *testing.T) {
	file := filepath.Join(t.TempDir(), "notify")
	reread := (&Source{File: file, Log: slog.New(slog.DiscardHandler)}).NewReader(nil)

	var current string
	for _, step := range []struct{ name, text, want string }{
		{name: "the first read", text: "webhook https://hooks.example.com/a", want: "webhook"},
		{name: "a rotation", text: "slack https://hooks.example.com/b", want: "slack"},
		{name: "a mistake keeps the last receivers", text: "slak https://hooks.example.com/c", want: "slack"},
	} {
		if err := os.WriteFile(file, []byte(step.text), 0o600); err != nil {
			t.Fatal(err)
		}

		if routes, hasChanged := reread(); hasChanged {
			current = routes[0].Service()
		}
		if current != step.want {
			t.Errorf("%s: the receiver is %s, want %s", step.name, current, step.want)
		}
	}
}
