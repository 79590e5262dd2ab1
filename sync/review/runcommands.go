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
	// maxCommandAge is the age above which a command is refused, so that commands written during an outage do not run much later.
	maxCommandAge = time.Hour
	// maxAnswers limits the number of replies on one pull request.
	maxAnswers = 100
	// maxExplainBytes limits the reply to "/quorate explain" for one cluster.
	maxExplainBytes = 10_000
)

// A commandContext holds what is needed to run the commands on one pull request.
type commandContext struct {
	pr    host.PullRequest
	state *pullState
	// ownComments are the service's comments on the pull request, by name.
	ownComments map[string]host.Comment
}

// runCommands runs and answers each unanswered command, oldest first, and then updates the stored approvals. If the process stops
// between running a command and answering it, the command runs again, so all commands are idempotent.
func (s *Service) runCommands(ctx context.Context, pr host.PullRequest, p *pullState) error {
	ownComments, err := s.cfg.Host.StickyComments(ctx, pr.Number)
	if err != nil {
		return err
	}
	cc := commandContext{pr, p, ownComments}
	cc.restoreForkPermission()
	comments, err := s.cfg.Host.Comments(ctx, pr.Number, time.Time{})
	if err != nil {
		return err
	}
	answers := len(ownComments)
	for _, c := range comments {
		name := fmt.Sprintf("answer-%d", c.ID)
		cmd, usageError, isCommand := parseCommand(c.Body)
		if _, answered := ownComments[name]; !isCommand || answered || answers >= maxAnswers {
			continue
		}
		text, err := s.executeCommand(ctx, cc, c, cmd, usageError)
		if err != nil {
			return err
		}
		if err := s.cfg.Host.UpsertComment(ctx, pr.Number, host.StickyComment{Name: name, Body: text}); err != nil {
			return err
		}
		answers++
		s.cfg.Log.Info("command", "number", pr.Number, "by", c.Author, "verb", cmd.verb, "comment", c.ID)
	}
	if s.cfg.PlanOnly || p.merged != nil {
		return nil
	}
	return s.syncApprovals(ctx, cc, comments)
}

// executeCommand runs a command and returns the reply, which may be a refusal. refusal starts as the usage error from parsing, if
// any. It returns an error only if a retry could help.
func (s *Service) executeCommand(ctx context.Context, cc commandContext, c host.Comment, cmd command, refusal string) (string, error) {
	reply := func(text string) string { return codeSpan(c.Author) + ": " + text + "\n" }
	if refusal == "" {
		role, err := s.cfg.Host.Role(ctx, c.Author)
		if err != nil {
			return "", err
		}
		refusal = cmd.authorizationRefusal(c, role)
	}
	if age := time.Since(c.At); refusal == "" && age > maxCommandAge {
		refusal = "this comment is too old, because Quorate was not running; comment again if you still want it"
	}
	refusal = cmp.Or(refusal, cc.state.refuseAfterMerge(cmd.verb))
	if refusal == "" && cc.state.closed && cmd.verb == "plan" {
		refusal = "the pull request is closed, so it is not planned"
	}
	isReadOnly := cmd.verb == "plan" || cmd.verb == "explain"
	if refusal == "" && s.cfg.PlanOnly && !isReadOnly {
		refusal = "Quorate runs with --plan-only, so there is nothing to " + cmd.verb
	}
	if refusal == "" && len(cc.state.impact.changes) == 0 {
		refusal = "this pull request has no cluster that could be planned"
	}
	if refusal != "" {
		return reply(codeSpan(refusal)), nil
	}
	handler := map[string]func(context.Context, commandContext, host.Comment, command) (string, error){
		"plan": s.runPlan, "explain": s.runExplain, "pause": s.runPause, "resume": s.runResume, "roll": s.runRoll, "approve": s.runApprove,
	}[cmd.verb]
	text, err := handler(ctx, cc, c, cmd)
	return reply(text), err
}

// checkPlanWasSeen checks that the author of c could have seen the current plan. It returns the metadata of the plan comment, and
// a refusal if that comment is outdated, was edited by a user, or is not older than c. Git hosts have timestamps of whole
// seconds, so a comment from the same second may have come first.
func (cc commandContext) checkPlanWasSeen(c host.Comment) (seen commentMetadata, refusal string) {
	plan := cc.ownComments[commentName]
	seen = parseCommentMetadata(plan.Body)
	switch {
	case seen.head != cc.pr.Head:
		refusal = fmt.Sprintf("commit %.12s was pushed after the plan that you saw; review it, and comment again", cc.pr.Head)
	case seen.hasOutdatedManifests(cc.state.impact.changes):
		refusal = "the base branch has changed the plan; review the new plan, and comment again"
	case cc.state.wasCommentEdited(plan):
		refusal = "another user has edited the comment above; restore it with /quorate plan, review it, and comment again"
	case !c.At.After(plan.At):
		refusal = "the plan above is newer than your comment; review it, and comment again"
	}
	return seen, refusal
}

// permittedHeadMark matches the hidden line in a reply to "/quorate plan" that records which commit a reviewer has allowed to be
// planned.
var permittedHeadMark = regexp.MustCompile(`(?m)^<!-- plans ([0-9a-f]{40}) -->\s*$`)

// restoreForkPermission permits planning a fork's head if one of the service's earlier replies shows that a reviewer asked for
// it.
func (cc commandContext) restoreForkPermission() {
	for name, c := range cc.ownComments {
		if m := permittedHeadMark.FindStringSubmatch(c.Body); m != nil && m[1] == cc.pr.Head && strings.HasPrefix(name, "answer-") {
			cc.state.permittedHead = cc.pr.Head
		}
	}
}

// runPlan handles "/quorate plan". It permits planning a fork, and discards the cached plans so that they are redone.
func (s *Service) runPlan(_ context.Context, cc commandContext, c host.Comment, _ command) (string, error) {
	if cc.pr.Fork && s.cfg.NoSandbox != nil {
		return codeSpan(condition.Of(condition.ForkNeedsSandbox, "why", s.cfg.NoSandbox).String()), nil //nolint:nilerr // it is the answer
	}
	if cc.pr.Fork && !s.cfg.PlanForks && cc.state.permittedHead != cc.pr.Head {
		if _, why := cc.checkPlanWasSeen(c); why != "" {
			return codeSpan(why), nil
		}
		cc.state.permittedHead = cc.pr.Head
	}
	cc.state.plans = nil
	cc.state.lastComment = "" // rewrite the comment too, in case a user edited it
	return fmt.Sprintf("`%.12s` is planned; see the comment above.\n<!-- plans %s -->", cc.pr.Head, cc.pr.Head), nil
}

// runExplain handles "/quorate explain". The reply has the current status of each cluster that the pull request changes.
func (s *Service) runExplain(_ context.Context, cc commandContext, _ host.Comment, _ command) (string, error) {
	var b strings.Builder
	b.WriteString("this is the status of the clusters on the branch\n")
	for _, c := range cc.state.impact.changes {
		if _, known := cc.state.impact.baseClusters[c.name]; !known {
			fmt.Fprintf(&b, "\n%s is not on the branch yet.\n", codeSpan(c.name))
			continue
		}
		b.WriteString("\n" + codeBlock(s.cfg.Explain(c.name)))
	}
	return b.String(), nil
}

// codeBlock formats text as a Markdown code block, truncated at about maxExplainBytes. It indents the lines instead of fencing
// them, so that a fence in the text cannot end the block.
func codeBlock(text string) string {
	var b strings.Builder
	for line := range strings.SplitSeq(text, "\n") {
		if b.Len() > maxExplainBytes {
			b.WriteString("    …\n")
			break
		}
		b.WriteString("    " + printable.StripUnprintable(line) + "\n")
	}
	return b.String()
}

// runPause handles "/quorate pause REASON" for each cluster that the pull request changes.
func (s *Service) runPause(ctx context.Context, cc commandContext, c host.Comment, cmd command) (string, error) {
	paused, err := s.updateClusters(ctx, cc, func(store *state.Store) (bool, error) {
		_, err := store.SetPause(ctx, state.Request{Reason: shortenText(cmd.argument), By: c.Author, Source: "comment", PullRequest: cc.pullRequestURL()})
		return true, err
	})
	var text []string
	if len(paused) > 0 {
		text = append(text, fmt.Sprintf("paused %s. A node that is being replaced is finished first. Comment `/quorate resume` to continue.", codeSpanList(paused)))
	}
	if others := slices.DeleteFunc(cc.state.clusterNames(), func(name string) bool { return slices.Contains(paused, name) }); len(others) > 0 {
		text = append(text, fmt.Sprintf("%s was not paused, because the branch does not name its state store; annotate it with `quorate.dev/paused`.", codeSpanList(others)))
	}
	return strings.Join(text, " "), err
}

// runResume handles "/quorate resume". It ends pauses that a command started, but not a pause annotation in the manifest.
func (s *Service) runResume(ctx context.Context, cc commandContext, c host.Comment, _ command) (string, error) {
	resumed, err := s.updateClusters(ctx, cc, func(store *state.Store) (bool, error) {
		ended, err := store.Resume(ctx, state.Request{By: c.Author, Source: "comment", PullRequest: cc.pullRequestURL()})
		return ended != nil, err
	})
	if len(resumed) == 0 {
		return fmt.Sprintf("no command paused %s. To end a pause in the manifest, or to resume a halted rollout, push a commit.", codeSpanList(cc.state.clusterNames())), err
	}
	annotated := slices.DeleteFunc(slices.Clone(resumed), func(name string) bool { return cc.state.impact.baseClusters[name].Policy.Paused == "" })
	if len(annotated) > 0 {
		return fmt.Sprintf("resumed %s, but `quorate.dev/paused` still pauses %s; remove it in a commit.", codeSpanList(resumed), codeSpanList(annotated)), err
	}
	return fmt.Sprintf("%s goes on.", codeSpanList(resumed)), err
}

// updateClusters calls update with the store of each cluster that the pull request changes, and returns the clusters for which
// update reported a change. It skips state stores that the base branch does not name, because the author could name any bucket.
// An error in one store does not stop the others from being updated.
func (s *Service) updateClusters(ctx context.Context, cc commandContext, update func(*state.Store) (bool, error)) (changed []string, errs error) {
	for _, ch := range cc.state.impact.changes {
		name := ch.name
		cluster, known := cc.state.impact.baseClusters[name]
		if !known {
			if !ch.trustedStore {
				continue
			}
			cluster = ch.want
		}
		store, err := s.cfg.ClusterStore(ctx, cluster)
		updated := false
		if err == nil {
			updated, err = update(store)
		}
		errs = errors.Join(errs, err)
		if err == nil && updated {
			changed = append(changed, name)
			s.cfg.OnCommand(name)
		}
	}
	return changed, errs
}

func (cc commandContext) pullRequestURL() string {
	return cmp.Or(cc.pr.URL, fmt.Sprintf("#%d", cc.pr.Number))
}

// runRoll handles "/quorate roll GROUP". On the base branch, exactly one of the changed clusters must have that instance group.
func (s *Service) runRoll(ctx context.Context, cc commandContext, c host.Comment, cmd command) (string, error) {
	var clusters []string
	for _, ch := range cc.state.impact.changes {
		onBase, known := cc.state.impact.baseClusters[ch.name]
		if _, found := approval.FindGroup(onBase, cmd.argument); known && found {
			clusters = append(clusters, ch.name)
		}
	}
	if len(clusters) != 1 {
		return fmt.Sprintf("%s is an instance group of %d of the clusters that this pull request changes; it must be in exactly one, on the branch.", codeSpan(cmd.argument), len(clusters)), nil
	}
	if err := s.cfg.Approvals.RequestRollout(clusters[0], cmd.argument, c.At); err != nil {
		return "", err
	}
	s.cfg.OnCommand(clusters[0])
	if err := s.auditCommand(ctx, cc, c, cmd, clusters[0]); err != nil {
		return "", err
	}
	return fmt.Sprintf("the instances of %s in %s that were launched before now will be replaced in a rolling update.", codeSpan(cmd.argument), codeSpan(clusters[0])), nil
}

func (p *pullState) clusterNames() []string {
	var all []string
	for _, c := range p.impact.changes {
		all = append(all, c.name)
	}
	return all
}

// codeSpanList formats up to maxListed names as code spans, separated by commas.
func codeSpanList(names []string) string {
	var all []string
	for _, name := range names {
		all = append(all, codeSpan(name))
	}
	return printable.JoinFirst(all, maxListed, ", ")
}

// A Command is the audit record of a pull request command that was run.
type Command struct {
	Cluster string
	// Verb is "roll" or "approve". Argument is the text after the verb.
	Verb, Argument string
	By             string
	// PullRequestURL is the URL of the pull request. Head is its head commit, and Commit is the commit of the base branch.
	PullRequestURL, Head, Commit string
}

// auditCommand records a command for each of the clusters.
func (s *Service) auditCommand(ctx context.Context, cc commandContext, comment host.Comment, cmd command, clusters ...string) error {
	for _, cluster := range clusters {
		err := s.cfg.Audit(ctx, Command{
			Cluster: cluster, Verb: cmd.verb, Argument: shortenText(cmd.argument), By: comment.Author,
			PullRequestURL: cc.pullRequestURL(), Head: cc.pr.Head, Commit: cc.pr.BaseCommit,
		})
		if err != nil {
			return err
		}
	}
	return nil
}
