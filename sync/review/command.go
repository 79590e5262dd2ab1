package review

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/sync/git/host"
)

const (
	// maxCommandAge is the age above which a command is refused, so that commands written during an outage do not run much later.
	maxCommandAge = time.Hour
	// maxAnswers is the number of replies on one pull request beyond which only users with write permission get one.
	maxAnswers = 100
)

// A commandContext holds what is needed to run the commands on one pull request.
type commandContext struct {
	pr    host.PullRequest
	state *pullState
	// ownComments are the service's comments on the pull request, by name.
	ownComments map[string]host.Comment
	// roles caches the role of each author, so that a flood of commands costs one request to the Git host.
	roles map[string]host.Role
}

// parseCommand returns the words after "/quorate" in the first line of a comment, and whether the line starts with it. Later
// lines are ignored, because they could quote another comment.
func parseCommand(body string) (command string, isCommand bool) {
	line, _, _ := strings.Cut(strings.TrimSpace(body), "\n")
	words := strings.Fields(line)
	if len(words) == 0 || !strings.EqualFold(words[0], "/quorate") {
		return "", false
	}
	return strings.Join(words[1:], " "), true
}

// runCommands runs and answers each unanswered command, oldest first.
func (s *Service) runCommands(ctx context.Context, pr host.PullRequest, pull *pullState) error {
	ownComments, err := s.cfg.Host.StickyComments(ctx, pr.Number)
	if err != nil {
		return fmt.Errorf("find the commands that are answered: %w", err)
	}
	cc := commandContext{pr: pr, state: pull, ownComments: ownComments, roles: map[string]host.Role{}}
	cc.restoreForkPermission()

	comments, err := s.cfg.Host.Comments(ctx, pr.Number)
	if err != nil {
		return fmt.Errorf("find new commands: %w", err)
	}

	// A command that fails holds up only the later ones of its author.
	failures := map[string]error{}
	answers := len(ownComments)
	for _, comment := range comments {
		command, isCommand := parseCommand(comment.Body)
		_, answered := ownComments[answerName(comment)]
		if !isCommand || answered || failures[comment.Author] != nil {
			continue
		}

		if answers >= maxAnswers {
			isExempt, err := s.isExemptFromLimit(ctx, cc, comment)
			if err != nil {
				failures[comment.Author] = err
				continue
			}
			if !isExempt {
				continue
			}
		}

		if err := s.answerCommand(ctx, cc, comment, command); err != nil {
			failures[comment.Author] = err
		}
		answers++
	}
	return errors.Join(slices.Collect(maps.Values(failures))...)
}

// answerName returns the name of the service's reply to a comment.
func answerName(comment host.Comment) string { return fmt.Sprintf("answer-%d", comment.ID) }

// answerCommand runs a command, and posts the reply.
func (s *Service) answerCommand(ctx context.Context, cc commandContext, comment host.Comment, command string) error {
	text, err := s.executeCommand(ctx, cc, comment, command)
	if err != nil {
		return fmt.Errorf("run the command in comment %d: %w", comment.ID, err)
	}

	reply := host.StickyComment{Name: answerName(comment), Body: codeSpan(comment.Author) + ": " + text + "\n"}
	if err := s.cfg.Host.UpsertComment(ctx, cc.pr.Number, reply); err != nil {
		return fmt.Errorf("answer the command in comment %d: %w", comment.ID, err)
	}

	s.cfg.Log.Info("command", "number", cc.pr.Number, "by", comment.Author, "verb", shortenText(command), "comment", comment.ID)
	return nil
}

// isExemptFromLimit reports whether a command is answered even beyond maxAnswers, so that strangers cannot silence a reviewer.
func (s *Service) isExemptFromLimit(ctx context.Context, cc commandContext, comment host.Comment) (bool, error) {
	// Every review reads the unanswered commands again. The old ones must not keep costing requests.
	if time.Since(comment.At) > maxCommandAge {
		return false, nil
	}

	role, err := s.findRole(ctx, cc, comment.Author)
	if err != nil {
		return false, err
	}
	return role >= host.Write, nil
}

func (s *Service) findRole(ctx context.Context, cc commandContext, user string) (host.Role, error) {
	if role, known := cc.roles[user]; known {
		return role, nil
	}

	role, err := s.cfg.Host.Role(ctx, user)
	if err != nil {
		return host.None, fmt.Errorf("check the permission of %s: %w", user, err)
	}
	cc.roles[user] = role
	return role, nil
}

// executeCommand runs a command and returns the reply, which may be a refusal. It returns an error only if a retry could help.
func (s *Service) executeCommand(ctx context.Context, cc commandContext, comment host.Comment, command string) (string, error) {
	if command != "plan" {
		return "the only command is `/quorate plan`.", nil
	}

	role, err := s.findRole(ctx, cc, comment.Author)
	if err != nil {
		return "", err
	}
	if refusal := s.findPlanRefusal(cc, comment, role); refusal != "" {
		return codeSpan(refusal), nil
	}

	cc.state.permittedHead = cc.pr.Head
	cc.state.plans = nil
	cc.state.lastComment = "" // rewrite the comment too, in case a user edited it
	return fmt.Sprintf("`%.12s` is planned; see the comment above.\n<!-- plans %s -->", cc.pr.Head, cc.pr.Head), nil
}

// findPlanRefusal returns why "/quorate plan" from a user with the given role is refused, or an empty string.
func (s *Service) findPlanRefusal(cc commandContext, comment host.Comment, role host.Role) string {
	switch {
	case comment.Edited:
		return "edited comments are ignored, because other users can edit them; write a new one"
	case role < host.Write:
		return "plan needs write permission"
	case time.Since(comment.At) > maxCommandAge:
		return "this comment is too old, because Quorate was not running; comment again if you still want it"
	case len(cc.state.impact.changes) == 0:
		return "this pull request has no cluster that could be planned"
	case s.mayPlan(cc.pr, cc.state):
		return ""
	case s.cfg.NoSandbox != nil:
		return s.checkSandbox(cc.pr).String()
	}
	return cc.checkHeadWasSeen(comment)
}

// headMark returns the hidden line at the top of the plan comment that records which commit the comment shows.
func headMark(head string) string { return "<!-- head " + head + " -->" }

// checkHeadWasSeen returns a refusal unless the plan comment showed the current head before comment was written. Git hosts have
// timestamps of whole seconds, so a comment from the same second may have come first.
func (cc commandContext) checkHeadWasSeen(comment host.Comment) string {
	plan := cc.ownComments[commentName]
	_, body, _ := strings.Cut(plan.Body, "\n") // the first line has the comment's name
	if !strings.HasPrefix(body, headMark(cc.pr.Head)) {
		return fmt.Sprintf("commit %.12s was pushed after the plan that you saw; review it, and comment again", cc.pr.Head)
	}
	if !comment.At.After(plan.At) {
		return "the plan above is newer than your comment; review it, and comment again"
	}
	return ""
}

// permittedHeadMark matches the hidden line in a reply to "/quorate plan" that records which commit a reviewer has allowed to be
// planned.
var permittedHeadMark = regexp.MustCompile(`(?m)^<!-- plans ([0-9a-f]{40}) -->\s*$`)

// restoreForkPermission permits planning a fork's head if one of the service's earlier replies shows that a reviewer asked for
// it.
func (cc commandContext) restoreForkPermission() {
	for name, comment := range cc.ownComments {
		if !strings.HasPrefix(name, "answer-") {
			continue
		}

		mark := permittedHeadMark.FindStringSubmatch(comment.Body)
		if mark != nil && mark[1] == cc.pr.Head {
			cc.state.permittedHead = cc.pr.Head
		}
	}
}
