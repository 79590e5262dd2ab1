package host_test

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/sync/git/host"
)

// openGitHubServer opens acme/clusters on a GitHub Enterprise Server that the handler plays.
func openGitHubServer(t *testing.T, handler http.Handler) host.Host {
	t.Helper()
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)

	h, err := host.OpenAPI(host.Config{Repository: server.URL + "/acme/clusters.git", Kind: host.GitHub, TokenFile: tokenFile(t, "token")})
	if err != nil {
		t.Fatal(err)
	}
	return h
}

func TestChildTeamsDoNotCountOnAServerThatDoesNotMarkThem(t *testing.T) {
	page := func(members string) string {
		return `{"data": {"organization": {"team": {"members": ` + members + `}}}}`
	}
	first := page(`{"nodes": [{"login": "ada"}], "pageInfo": {"hasNextPage": true, "endCursor": "1"}}`)

	for name, c := range map[string]struct {
		byCursor map[string]string
		want     []string
		wantErr  error
	}{
		"two pages":            {byCursor: map[string]string{"": first, "1": page(`{"nodes": [{"login": "bob"}]}`)}, want: []string{"ada", "bob"}},
		"the second one fails": {byCursor: map[string]string{"": first, "1": `{"errors": [{"message": "timeout"}]}`}, wantErr: host.ErrUnavailable},
		"the team is hidden":   {byCursor: map[string]string{"": `{"data": {"organization": {"team": null}}}`}, wantErr: host.ErrNotFound},
	} {
		t.Run(name, func(t *testing.T) {
			mux := http.NewServeMux()
			mux.HandleFunc("GET /api/v3/orgs/acme/teams/sre/members", func(w http.ResponseWriter, _ *http.Request) {
				io.WriteString(w, `[{"login": "ada"}, {"login": "bob"}, {"login": "cleo"}]`)
			})
			mux.HandleFunc("POST /api/graphql", func(w http.ResponseWriter, r *http.Request) {
				var in struct {
					Query     string
					Variables struct{ Org, Slug, After string }
				}
				json.NewDecoder(r.Body).Decode(&in)
				if !strings.Contains(in.Query, "membership: IMMEDIATE") || in.Variables.Org != "acme" || in.Variables.Slug != "sre" {
					t.Errorf("the request does not ask for the direct members of acme/sre: %+v", in)
				}
				io.WriteString(w, c.byCursor[in.Variables.After])
			})

			got, err := openGitHubServer(t, mux).TeamMembers(t.Context(), "acme/sre")
			if !slices.Equal(got, c.want) || !errors.Is(err, c.wantErr) {
				t.Errorf("TeamMembers() = %v, %v; want %v, %v", got, err, c.want, c.wantErr)
			}
		})
	}
}
