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

func (c *commenter) addFlags(cmd *cobra.Command) {
	addGroupedFlags(cmd, groupPullRequests, func(f *pflag.FlagSet) {
		f.IntVar(&c.number, "pull-request", 0,
			"post the plan as a comment on this pull request or merge request, or update the comment that is there")
		f.StringVar(&c.host.Repository, "repo", "", "URL of the repository, for --pull-request")
		f.StringVar((*string)(&c.host.Kind), "host", "",
			"type of Git host, such as github, gitlab or gitea (default detected from --repo)")
		f.StringVar(&c.host.URL, "host-url", "", "base URL of the Git host, if it differs from the repository's")
		f.StringVar(&c.host.TokenFile, "host-token-file", "", "file with an access token that can comment")
	})

	cli.AddCheck(cmd, c.validate)
}

// validate fails if some of the flags for a comment are given, but not enough to post one.
func (c *commenter) validate() error {
	if c.number == 0 && c.host == (host.Config{}) {
		return nil
	}
	if c.number <= 0 || c.host.Repository == "" || c.host.TokenFile == "" {
		return errors.New("to post a comment, give all of --pull-request, --repo and --host-token-file")
	}

	kind, _, err := host.Locate(c.host)
	if err != nil {
		return fmt.Errorf("find the Git host of --repo: %w", err)
	}
	if kind == host.Git {
		return errors.New("the type of Git host cannot be detected from --repo; give it with --host")
	}
	return nil
}

// postPlans creates or updates the plan comment. It includes the problems, so that a commit that could not be planned still
// replaces the plan of an older commit.
func (c *commenter) postPlans(ctx context.Context, plans []render.Plan, problems string) error {
	var body strings.Builder
	if problems != "" {
		body.WriteString("### Quorate: problems\n\n")
		for line := range strings.Lines(problems) {
			fmt.Fprintf(&body, "- `%s`\n", render.EscapeCode(strings.TrimSpace(line)))
		}
		body.WriteString("\n")
	}
	_ = render.Markdown(&body, plans...) // writing to a strings.Builder cannot fail

	target, err := host.Open(c.host)
	if err != nil {
		return fmt.Errorf("connect to the Git host to post the plan: %w", err)
	}

	comment := host.StickyComment{Name: "ci-plan", Body: body.String()}
	if err := target.UpsertComment(ctx, c.number, comment); err != nil {
		return fmt.Errorf("post the plan: %w", err)
	}
	return nil
}
