package review

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/sync/approval"
	"github.com/quorate/quorate/sync/hosts/host"
)

// program matches the accounts of programs, which say what others let them say.
var program = regexp.MustCompile(`\[bot\]$|^(project|group)_\d+_bot(_|$)`)

// mayApprove says why a user's approval does not count for this pull request, whatever they may do at the host.
func (h hearing) mayApprove(who string) string {
	switch {
	case strings.EqualFold(who, h.pr.Author):
		return "you cannot approve your own pull request"
	case program.MatchString(who), strings.EqualFold(who, h.ours[commentName].Author):
		return "a bot cannot approve; ask a reviewer"
	}
	return ""
}

func (s *Service) approve(ctx context.Context, h hearing, c host.Comment, cmd command) (string, error) {
	saw, why := h.shownTo(c)
	if own := h.mayApprove(c.Author); own != "" {
		why = own
	}
	if why != "" {
		return span(why), nil
	}
	if unseen := saw.lacks(h.p.clusters()); len(unseen) > 0 {
		return fmt.Sprintf("there is no plan of %s that can be applied; approve when there is one.", spans(unseen)), nil
	}
	if err := s.note(h, approval.Approval{By: c.Author, At: c.At, Comment: c.ID}, saw); err != nil {
		return "", err
	}
	if err := s.audit(ctx, h, c, cmd, h.p.clusters()...); err != nil {
		return "", err
	}
	return fmt.Sprintf("approved %s at `%.12s`. The approval is withdrawn if the manifests change, or if you edit or delete your comment.", spans(h.p.clusters()), h.pr.Head), nil
}

// note keeps an approval of everything that the pull request touches.
func (s *Service) note(h hearing, a approval.Approval, saw shown) error {
	for _, ch := range h.p.touched.changes {
		a.Cluster = ch.name
		a.Manifest = ch.want.Digest
		a.Plan = saw.plans[ch.name]
		a.CoversUnapplied = a.Plan != "" && !ch.behind
		a.PullRequest = h.pr.Number
		a.Head = h.pr.Head
		a.Author = h.pr.Author
		if err := s.cfg.Approvals.Add(a); err != nil {
			return err
		}
	}
	return nil
}

// takeApprovals keeps approvals that were given in the host's own way, for just this head, by reviewers who may
// write; and takes back what no longer stands, whichever way it was given.
func (s *Service) takeApprovals(ctx context.Context, h hearing, comments []host.Comment) error {
	reviews, err := s.cfg.Host.Reviews(ctx, h.pr.Number)
	if err != nil {
		return err
	}
	roles := map[string]host.Role{}
	role := func(who string) (host.Role, error) {
		known, asked := roles[who]
		if asked {
			return known, nil
		}
		r, err := s.cfg.Host.Role(ctx, who)
		roles[who] = r
		return r, err
	}
	for _, r := range reviews {
		if !r.Approved || r.Commit != h.pr.Head || h.mayApprove(r.Author) != "" {
			continue
		}
		may, err := role(r.Author)
		if err != nil {
			return err
		}
		if may < host.Write {
			continue
		}
		// Unlike a comment, a review names its commit, so one from the same second as the plan cannot be meant for an earlier head.
		saw, why := h.shownTo(host.Comment{At: r.At.Add(time.Nanosecond)})
		if why != "" {
			saw = shown{} // they saw the files, and no plan
		}
		if err := s.note(h, approval.Approval{By: r.Author, At: r.At}, saw); err != nil {
			return err
		}
	}
	return s.recall(h, comments, reviews, role)
}

// recall takes back the approvals of this pull request that no longer stand as they were given: the comment is
// gone or says something else, the review was withdrawn, changes were asked for since, or who gave it may no
// longer write.
func (s *Service) recall(h hearing, comments []host.Comment, reviews []host.Review, role func(string) (host.Role, error)) error {
	for _, a := range s.cfg.Approvals.ForPullRequest(h.pr.Number) {
		may, err := role(a.By)
		if err != nil {
			return err
		}
		if may >= host.Write && stillValid(a, comments, reviews) {
			continue
		}
		if err := s.cfg.Approvals.Remove(a); err != nil {
			return err
		}
		s.cfg.Log.Info("approval taken back", "number", h.pr.Number, "by", a.By, "cluster", a.Cluster)
	}
	return nil
}

func stillValid(a approval.Approval, comments []host.Comment, reviews []host.Review) bool {
	given := slices.ContainsFunc(comments, func(c host.Comment) bool {
		return a.Comment == c.ID && !c.Edited && strings.EqualFold(c.Author, a.By)
	})
	for _, r := range reviews {
		if !strings.EqualFold(r.Author, a.By) {
			continue
		}
		given = given || a.Comment == 0 && r.Approved && r.Commit == a.Head
		if !r.Approved && !r.At.Before(a.At) {
			return false
		}
	}
	return given
}

// edited says that our comment is not as we wrote it last. What an earlier process wrote, and what a host had no
// room for, this process cannot tell.
func (p *pull) edited(plan host.Comment) bool {
	const roomOfAll = 60_000
	if p.told == "" || len(p.told) > roomOfAll {
		return false
	}
	_, body, _ := strings.Cut(strings.ReplaceAll(plan.Body, "\r\n", "\n"), "\n")
	return strings.TrimSpace(body) != strings.TrimSpace(p.told)
}
