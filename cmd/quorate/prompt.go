package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/internal/printable"
)

// promptTimeout limits the wait for an answer. Meanwhile this command holds the cluster's lease, so the service cannot make repairs.
const promptTimeout = 5 * time.Minute

// A prompter asks the operator questions. Use one for all questions of a command, because it may have buffered the next answer.
type prompter struct {
	in  *bufio.Reader
	out io.Writer
}

func newPrompter(cmd *cobra.Command) *prompter {
	return &prompter{in: bufio.NewReader(cmd.InOrStdin()), out: cmd.OutOrStdout()}
}

// askForConfirmation prompts, and reports whether the answer is "yes". Ctrl-C counts as no. The end of input is an error, because
// a script that runs this command expects it to apply. So is a timeout.
func (p *prompter) askForConfirmation(ctx context.Context, question string) (bool, error) {
	fmt.Fprint(p.out, question+" Only 'yes' is accepted: ")

	// A read cannot be canceled, so it runs in a goroutine.
	answers := make(chan string, 1)
	go func() {
		defer close(answers)
		if line, _ := p.in.ReadString('\n'); line != "" { // a read error counts as the end of input
			answers <- line
		}
	}()

	select {
	case answer, given := <-answers:
		if !given {
			fmt.Fprintln(p.out)
			return false, errors.New("nothing was changed: there was no answer; --yes applies without asking")
		}
		if strings.TrimSpace(answer) == "yes" {
			return true, nil
		}
	case <-time.After(promptTimeout):
		fmt.Fprintln(p.out)
		return false, fmt.Errorf("nothing was changed: there was no answer within %s; run it again", printable.Duration(promptTimeout))
	case <-ctx.Done():
	}

	fmt.Fprintln(p.out, "Nothing was changed.")
	return false, nil
}
