package review

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/approval"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/state"
)

const (
	// maxCommandAge is how old a command may be: what was said while no service ran is not done later.
	maxCommandAge = time.Hour
	// maxAnswers bounds what is answered on one pull request.
	maxAnswers = 100
	// explainLimit bounds what is written to explain one cluster, in bytes.
	explainLimit = 10_000
)

// hearing is one check of what users said on a pull request.
type hearing struct {
	pr   host.PullRequest
	p    *pull
	ours map[string]host.Comment
}

// runCommands answers each command that has no answer yet, in the order in which they were given. A command that
// was carried out and not answered, because the process ended, is carried out again: each is such that
// this changes nothing more.
func (s *Service) runCommands(ctx context.Context, pr host.PullRequest, p *pull) error {
	ours, err := s.cfg.Host.StickyComments(ctx, pr.Number)
	if err != nil {
		return err
	}
	h := hearing{pr, p, ours}
	h.permit()
	comments, err := s.cfg.Host.Comments(ctx, pr.Number, time.Time{})
	if err != nil {
		return err
	}
	answers := len(ours)
	for _, c := range comments {
		name := fmt.Sprintf("answer-%d", c.ID)
		cmd, complaint, addressed := parse(c.Body)
		if _, answered := ours[name]; !addressed || answered || answers >= maxAnswers {
			continue
		}
		text, err := s.answer(ctx, h, c, cmd, complaint)
		if err != nil {
			return err
		}
		if err := s.cfg.Host.Keep(ctx, pr.Number, host.StickyComment{Name: name, Body: text}); err != nil {
			return err
		}
		answers++
		s.cfg.Log.Info("command", "number", pr.Number, "by", c.Author, "verb", cmd.verb, "comment", c.ID)
	}
	if s.cfg.PlanOnly || p.merged != nil {
		return nil
	}
	return s.takeApprovals(ctx, h, comments)
}

// answer carries out a command, or says why not. Only what is worth another try is an error.
func (s *Service) answer(ctx context.Context, h hearing, c host.Comment, cmd command, complaint string) (string, error) {
	reply := func(text string) string { return span(c.Author) + ": " + text + "\n" }
	if complaint == "" {
		role, err := s.cfg.Host.Role(ctx, c.Author)
		if err != nil {
			return "", err
		}
		complaint = cmd.allow(c, role)
	}
	if age := time.Since(c.At); complaint == "" && age > maxCommandAge {
		complaint = "this comment is too old, because Quorate was not running; comment again if you still want it"
	}
	complaint = cmp.Or(complaint, h.p.refuseAfterMerge(cmd.verb))
	if complaint == "" && h.p.closed && cmd.verb == "plan" {
		complaint = "the pull request is closed, so it is not planned"
	}
	if complaint == "" && s.cfg.PlanOnly && cmd.verb != "plan" && cmd.verb != "explain" {
		complaint = "Quorate runs with --plan-only, so there is nothing to " + cmd.verb
	}
	if complaint == "" && len(h.p.touched.changes) == 0 {
		complaint = "this pull request has no cluster that could be planned"
	}
	if complaint != "" {
		return reply(span(complaint)), nil
	}
	do := map[string]func(context.Context, hearing, host.Comment, command) (string, error){
		"plan": s.replan, "explain": s.explain, "pause": s.pause, "resume": s.resume, "roll": s.roll, "approve": s.approve,
	}[cmd.verb]
	text, err := do(ctx, h, c, cmd)
	return reply(text), err
}

// shownTo says why a comment cannot be about the present head: it was made before our comment showed that, or
// what ours shows is not what we wrote. Hosts count in seconds: what came in the same one may have come before.
func (h hearing) shownTo(c host.Comment) (saw shown, why string) {
	plan := h.ours[commentName]
	saw = readShown(plan.Body)
	switch {
	case saw.head != h.pr.Head:
		why = fmt.Sprintf("commit %.12s was pushed after the plan that you saw; review it, and comment again", h.pr.Head)
	case saw.hasOtherMerge(h.p.touched.changes):
		why = "the base branch has changed the plan; review the new plan, and comment again"
	case h.p.edited(plan):
		why = "another user has edited the comment above; restore it with /quorate plan, review it, and comment again"
	case !c.At.After(plan.At):
		why = "the plan above is newer than your comment; review it, and comment again"
	}
	return saw, why
}

var permitted = regexp.MustCompile(`(?m)^<!-- plans ([0-9a-f]{40}) -->\s*$`)

// permit lets a fork be planned if a reviewer asked for that before, as our answer tells.
func (h hearing) permit() {
	for name, c := range h.ours {
		if m := permitted.FindStringSubmatch(c.Body); m != nil && m[1] == h.pr.Head && strings.HasPrefix(name, "answer-") {
			h.p.permitted = h.pr.Head
		}
	}
}

func (s *Service) replan(_ context.Context, h hearing, c host.Comment, _ command) (string, error) {
	if h.pr.Fork && s.cfg.NoSandbox != nil {
		return span(condition.Of(condition.ForkNeedsSandbox, "why", s.cfg.NoSandbox).String()), nil //nolint:nilerr // it is the answer
	}
	if h.pr.Fork && !s.cfg.Forks && h.p.permitted != h.pr.Head {
		if _, why := h.shownTo(c); why != "" {
			return span(why), nil
		}
		h.p.permitted = h.pr.Head
	}
	h.p.rows = nil
	h.p.told = "" // also if the comment was edited
	return fmt.Sprintf("`%.12s` is planned; see the comment above.\n<!-- plans %s -->", h.pr.Head, h.pr.Head), nil
}

func (s *Service) explain(_ context.Context, h hearing, _ host.Comment, _ command) (string, error) {
	var b strings.Builder
	b.WriteString("this is the status of the clusters on the branch\n")
	for _, c := range h.p.touched.changes {
		if _, known := h.p.touched.branch[c.name]; !known {
			fmt.Fprintf(&b, "\n%s is not on the branch yet.\n", span(c.name))
			continue
		}
		b.WriteString("\n" + block(s.cfg.Explain(c.name)))
	}
	return b.String(), nil
}

// block is a text as it is, line by line, indented so that no fence in it could end it.
func block(text string) string {
	var b strings.Builder
	for line := range strings.SplitSeq(text, "\n") {
		if b.Len() > explainLimit {
			b.WriteString("    …\n")
			break
		}
		b.WriteString("    " + printable.Keep(line) + "\n")
	}
	return b.String()
}

func (s *Service) pause(ctx context.Context, h hearing, c host.Comment, cmd command) (string, error) {
	paused, err := s.updateClusters(ctx, h, func(store *state.Store) (bool, error) {
		_, err := store.SetPause(ctx, state.Request{Reason: clip(cmd.argument), By: c.Author, Source: "comment", PullRequest: h.url()})
		return true, err
	})
	var text []string
	if len(paused) > 0 {
		text = append(text, fmt.Sprintf("paused %s. A node that is being replaced is finished first. Comment `/quorate resume` to continue.", spans(paused)))
	}
	if others := slices.DeleteFunc(h.p.clusters(), func(name string) bool { return slices.Contains(paused, name) }); len(others) > 0 {
		text = append(text, fmt.Sprintf("%s was not paused, because the branch does not name its state store; annotate it with `quorate.dev/paused`.", spans(others)))
	}
	return strings.Join(text, " "), err
}

func (s *Service) resume(ctx context.Context, h hearing, c host.Comment, _ command) (string, error) {
	resumed, err := s.updateClusters(ctx, h, func(store *state.Store) (bool, error) {
		ended, err := store.Resume(ctx, state.Request{By: c.Author, Source: "comment", PullRequest: h.url()})
		return ended != nil, err
	})
	if len(resumed) == 0 {
		return fmt.Sprintf("no command paused %s. To end a pause in the manifest, or to resume a halted rollout, push a commit.", spans(h.p.clusters())), err
	}
	annotated := slices.DeleteFunc(slices.Clone(resumed), func(name string) bool { return h.p.touched.branch[name].Policy.Paused == "" })
	if len(annotated) > 0 {
		return fmt.Sprintf("resumed %s, but `quorate.dev/paused` still pauses %s; remove it in a commit.", spans(resumed), spans(annotated)), err
	}
	return fmt.Sprintf("%s goes on.", spans(resumed)), err
}

// updateClusters calls update for each cluster of the pull request whose state store the branch names, and returns those
// that it changed: the author of a pull request could name any other. One store that
// fails does not keep the others from being updated.
func (s *Service) updateClusters(ctx context.Context, h hearing, update func(*state.Store) (bool, error)) (changed []string, failed error) {
	for _, ch := range h.p.touched.changes {
		name := ch.name
		cluster, known := h.p.touched.branch[name]
		if !known {
			if cluster = ch.want; !ch.store {
				continue
			}
		}
		store, err := s.cfg.ClusterStore(ctx, cluster)
		updated := false
		if err == nil {
			updated, err = update(store)
		}
		if failed = errors.Join(failed, err); err == nil && updated {
			changed = append(changed, name)
			s.cfg.OnCommand(name)
		}
	}
	return changed, failed
}

func (h hearing) url() string { return cmp.Or(h.pr.URL, fmt.Sprintf("#%d", h.pr.Number)) }

func (s *Service) roll(ctx context.Context, h hearing, c host.Comment, cmd command) (string, error) {
	var of []string
	for _, ch := range h.p.touched.changes {
		was, known := h.p.touched.branch[ch.name]
		if _, found := approval.FindGroup(was, cmd.argument); known && found {
			of = append(of, ch.name)
		}
	}
	if len(of) != 1 {
		return fmt.Sprintf("%s is an instance group of %d of the clusters that this pull request changes; it must be in exactly one, on the branch.", span(cmd.argument), len(of)), nil
	}
	if err := s.cfg.Approvals.RequestRollout(of[0], cmd.argument, c.At); err != nil {
		return "", err
	}
	s.cfg.OnCommand(of[0])
	if err := s.audit(ctx, h, c, cmd, of[0]); err != nil {
		return "", err
	}
	return fmt.Sprintf("the instances of %s in %s that were launched before now will be replaced in a rolling update.", span(cmd.argument), span(of[0])), nil
}

func (p *pull) clusters() []string {
	var all []string
	for _, c := range p.touched.changes {
		all = append(all, c.name)
	}
	return all
}

func spans(names []string) string {
	var all []string
	for _, name := range names {
		all = append(all, span(name))
	}
	return printable.Some(all, maxListed, ", ")
}

// Command is a command in a comment that was carried out.
type Command struct {
	Cluster string
	// Verb is roll or approve, and Argument what was written behind it.
	Verb, Argument string
	By             string
	// Pull is the URL of the pull request, Head its commit, and Commit that of the branch.
	Pull, Head, Commit string
}

// audit records a command for each of the clusters.
func (s *Service) audit(ctx context.Context, h hearing, by host.Comment, cmd command, clusters ...string) error {
	for _, cluster := range clusters {
		err := s.cfg.Audit(ctx, Command{
			Cluster: cluster, Verb: cmd.verb, Argument: clip(cmd.argument), By: by.Author,
			Pull: h.url(), Head: h.pr.Head, Commit: h.pr.BaseCommit,
		})
		if err != nil {
			return err
		}
	}
	return nil
}
