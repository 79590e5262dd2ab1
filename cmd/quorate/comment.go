package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/cli"
	"github.com/quorate/quorate/sync/hosts/host"
)

// A commenter posts the result of quorate plan on a pull request, for CI jobs that run without the service.
type commenter struct {
	number int // of the pull request; 0 if no comment is wanted
	host   host.Config
}

func (m *commenter) addFlags(c *cobra.Command) {
	addGroupedFlags(c, groupPullRequests, func(f *pflag.FlagSet) {
		f.IntVar(&m.number, "pull-request", 0,
			"post the plan as a comment on this pull request or merge request, or update the comment that is there")
		f.StringVar(&m.host.Repository, "repo", "", "URL of the repository, for --pull-request")
		f.StringVar((*string)(&m.host.Kind), "host", "", "type of Git host, such as github, gitlab or gitea (default detected from --repo)")
		f.StringVar(&m.host.URL, "host-url", "", "base URL of the Git host, if it differs from the repository's")
		f.StringVar(&m.host.TokenFile, "host-token-file", "", "file with an access token that can comment")
	})

	cli.AddCheck(c, func() error {
		if m.number == 0 && m.host == (host.Config{}) {
			return nil
		}
		if m.number <= 0 || m.host.Repository == "" || m.host.TokenFile == "" {
			return errors.New("to post a comment, give all of --pull-request, --repo and --host-token-file")
		}

		kind, _, err := host.Locate(m.host)
		if err != nil {
			return err
		}
		if kind == host.Git {
			return errors.New("the type of Git host cannot be detected from --repo; give it with --host")
		}
		return nil
	})
}

// postPlans creates or updates the plan comment. It includes the problems, so that a commit that could not be planned still
// replaces the plan of an older commit.
func (m *commenter) postPlans(ctx context.Context, plans []render.Plan, problems string) error {
	var body strings.Builder
	if problems != "" {
		body.WriteString("### Quorate: problems\n\n")
		for line := range strings.Lines(problems) {
			fmt.Fprintf(&body, "- `%s`\n", render.EscapeCode(strings.TrimSpace(line)))
		}
		body.WriteString("\n")
	}
	_ = render.Markdown(&body, plans...) // writing to a strings.Builder cannot fail

	target, err := host.Open(m.host)
	if err == nil {
		err = target.UpsertComment(ctx, m.number, host.StickyComment{Name: "ci-plan", Body: body.String()})
	}
	if err != nil {
		return fmt.Errorf("post the plan: %w", err)
	}
	return nil
}
