package main

import (
	"bytes"
	"context"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"
)

func TestPromptAcceptsOnlyYes(t *testing.T) {
	cases := []struct {
		name  string
		input io.Reader
		want  bool
	}{
		{"yes", strings.NewReader("yes\n"), true},
		{"yes with spaces, without an end of line", strings.NewReader(" yes "), true},
		{"no", strings.NewReader("no\n"), false},
		{"y", strings.NewReader("y\n"), false},
		{"nobody there", strings.NewReader(""), false},
		{"a broken terminal", iotest.ErrReader(io.ErrClosedPipe), false},
	}
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			var out bytes.Buffer
			got, err := confirmWithInput(t.Context(), &out, tc.input)
			if got != tc.want {
				t.Errorf("confirmed = %t, want the opposite", got)
			}
			if said := strings.Contains(out.String(), "Nothing was changed.") || err != nil; said == tc.want {
				t.Errorf("got output %q and error %v, want a notice or an error exactly when the answer is not yes", out.String(), err)
			}
		})
	}
}

func TestCtrlCAtPromptDeclines(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	stop()
	silence, _ := io.Pipe()
	var out bytes.Buffer
	if yes, err := confirmWithInput(ctx, &out, silence); yes || err != nil || !strings.Contains(out.String(), "Nothing was changed.") {
		t.Errorf("output = %q, want a refusal with \"Nothing was changed.\" and no error", out.String())
	}
}

// The prompt must time out: the lease is renewed while it waits, which blocks every repair by the service.
func TestUnansweredPromptTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithTimeout(t.Context(), 10*time.Minute)
		defer stop()
		silence, terminal := io.Pipe()
		defer terminal.Close()
		if yes, err := confirmWithInput(ctx, io.Discard, silence); yes || err == nil || ctx.Err() != nil {
			t.Errorf("confirmed = %t, error = %v, context error = %v; want the prompt to time out before the context", yes, err, ctx.Err())
		}
	})
}

func confirmWithInput(ctx context.Context, out io.Writer, in io.Reader) (bool, error) {
	c := &cobra.Command{}
	c.SetIn(in)
	c.SetOut(out)
	return newPrompter(c).askForConfirmation(ctx, "Apply?")
}
