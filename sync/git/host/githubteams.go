package host

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/printable"
)

// listTeamMembers leaves out the members of child teams, whose maintainers can add anyone. See
// https://docs.github.com/en/rest/teams/members#list-team-members
func (h *gitHub) listTeamMembers(ctx context.Context, team string, page int) ([]string, int, error) {
	org, slug, ok := strings.Cut(team, "/")
	if !ok || strings.Contains(slug, "/") {
		return nil, 0, &Error{Class: ErrNotFound}
	}

	// The client library does not know that field.
	type member struct {
		Login     string `json:"login"`
		Inherited *bool  `json:"inherited"`
	}
	path := fmt.Sprintf("orgs/%s/teams/%s/members?page=%d&per_page=%d", org, slug, page, gitHubPageSize)
	request, err := h.client.NewRequest(ctx, http.MethodGet, path, nil)
	if err != nil {
		return nil, 0, err
	}

	var members []*member
	resp, err := h.client.Do(request, &members)
	if err != nil {
		return nil, 0, err
	}

	// An older GitHub Enterprise Server lists them without saying so.
	if slices.ContainsFunc(withoutNils(members), func(m *member) bool { return m.Inherited == nil }) {
		logins, err := h.queryDirectMembers(ctx, org, slug)
		return logins, 0, err
	}

	logins := convertAll(members, func(m *member) string {
		if *m.Inherited {
			return ""
		}
		return m.Login
	})
	return logins, nextGitHubPage(resp, page, len(members)), nil
}

// directMembersQuery follows https://docs.github.com/en/graphql/reference/objects#team.
const directMembersQuery = `query($org: String!, $slug: String!, $after: String) {
  organization(login: $org) { team(slug: $slug) { members(membership: IMMEDIATE, first: 100, after: $after) {
    nodes { login }
    pageInfo { hasNextPage endCursor }
  } } }
}`

// directMembersAnswer is one page of the answer to that query. GraphQL reports its errors with the status 200.
type directMembersAnswer struct {
	Errors []struct{ Message string }
	Data   struct {
		Organization struct {
			Team *struct {
				Members struct {
					Nodes    []struct{ Login string }
					PageInfo struct {
						HasNextPage bool
						EndCursor   string
					}
				}
			}
		}
	}
}

// queryDirectMembers reads all direct members of a team from the GraphQL API.
func (h *gitHub) queryDirectMembers(ctx context.Context, org, slug string) ([]string, error) {
	// A server has it at /api/graphql, beside /api/v3/.
	endpoint := strings.TrimSuffix(h.client.BaseURL(), "v3/") + "graphql"
	variables := map[string]string{"org": org, "slug": slug}

	return readAllPages(maxTeamMembers, func(page int) (logins []string, next int, _ error) {
		request, err := h.client.NewRequest(ctx, http.MethodPost, endpoint, map[string]any{"query": directMembersQuery, "variables": variables})
		if err != nil {
			return nil, 0, err
		}

		var answer directMembersAnswer
		if _, err := h.client.Do(request, &answer); err != nil {
			return nil, 0, err
		}
		if len(answer.Errors) > 0 {
			return nil, 0, &Error{Class: ErrUnavailable, Detail: printable.Shorten(answer.Errors[0].Message, maxDetail)}
		}
		team := answer.Data.Organization.Team
		if team == nil {
			return nil, 0, &Error{Class: ErrNotFound}
		}

		for _, member := range team.Members.Nodes {
			logins = append(logins, member.Login)
		}
		if !team.Members.PageInfo.HasNextPage {
			return logins, 0, nil
		}
		variables["after"] = team.Members.PageInfo.EndCursor
		return logins, page + 1, nil
	})
}
