package host_test

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/quorate/quorate/sync/git/host"
)

func TestRequiresStatus(t *testing.T) {
	const (
		gitHubBranch = "/api/v3/repos/acme/clusters/branches/main"
		gitHubRules  = "/api/v3/repos/acme/clusters/rules/branches/main"
		giteaBranch  = "/api/v1/repos/acme/clusters/branches/main"
	)
	for name, c := range map[string]struct {
		kind      host.Kind
		responses map[string]string // by path; other paths are refused
		want      bool
		wantErr   error
	}{
		"GitHub, by branch protection": {
			kind:      host.GitHub,
			responses: map[string]string{gitHubBranch: `{"protection": {"required_status_checks": {"contexts": ["quorate/approvals"]}}}`},
			want:      true,
		},
		"GitHub, by a ruleset": {
			kind: host.GitHub,
			responses: map[string]string{
				gitHubBranch: `{}`,
				gitHubRules:  `[{"type": "required_status_checks", "parameters": {"required_status_checks": [{"context": "quorate/approvals"}]}}]`,
			},
			want: true,
		},
		"GitHub, only other statuses": {
			kind: host.GitHub,
			responses: map[string]string{
				gitHubBranch: `{"protection": {"required_status_checks": {"contexts": ["quorate/plan"]}}}`,
				gitHubRules:  `[{"type": "deletion"}]`,
			},
		},
		"GitHub, hidden rulesets": {
			kind:      host.GitHub,
			responses: map[string]string{gitHubBranch: `{}`},
			wantErr:   host.ErrRefused,
		},
		"Gitea, by a pattern": {
			kind:      host.Gitea,
			responses: map[string]string{giteaBranch: `{"enable_status_check": true, "status_check_contexts": ["quorate*"]}`},
			want:      true,
		},
		"Gitea, with direct pushes": {
			kind:      host.Gitea,
			responses: map[string]string{giteaBranch: `{"enable_status_check": true, "status_check_contexts": ["*"], "user_can_push": true}`},
		},
		"Gitea, switched off": {
			kind:      host.Gitea,
			responses: map[string]string{giteaBranch: `{"status_check_contexts": ["quorate/approvals"]}`},
		},
		"Gitea, without patterns": {
			kind:      host.Gitea,
			responses: map[string]string{giteaBranch: `{"enable_status_check": true}`},
		},
		"GitLab": {
			kind:    host.GitLab,
			wantErr: errors.ErrUnsupported,
		},
	} {
		t.Run(name, func(t *testing.T) {
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				body, found := c.responses[r.URL.Path]
				if !found {
					w.WriteHeader(http.StatusForbidden)
				}
				io.WriteString(w, body)
			}))
			defer server.Close()
			h, err := host.OpenAPI(host.Config{Repository: server.URL + "/acme/clusters.git", Kind: c.kind, TokenFile: tokenFile(t, "token")})
			if err != nil {
				t.Fatal(err)
			}
			got, err := h.RequiresStatus(t.Context(), "main", "quorate/approvals")
			if got != c.want || !errors.Is(err, c.wantErr) {
				t.Errorf("RequiresStatus() = %t, %v; want %t, %v", got, err, c.want, c.wantErr)
			}
		})
	}
}

func TestProtection(t *testing.T) {
	for name, c := range map[string]struct {
		kind host.Kind
		api  cannedAPI
		want host.Protection
	}{
		"GitHub, with a ruleset and loose classic protection": {
			kind: host.GitHub,
			api: cannedAPI{
				"/repos/acme/clusters": `{"allow_rebase_merge": true}`,
				"/rules/branches/main": `[{"type": "pull_request", "parameters": {}}]`,
				"/main/protection":     `{}`,
			},
			want: host.Protection{Pushes: host.Forbidden, OutdatedMerges: host.Allowed, Rebases: host.Allowed},
		},
		"GitLab, where maintainers may push": {
			kind: host.GitLab,
			api: cannedAPI{
				"/projects/acme/clusters":  `{"merge_method": "ff"}`,
				"/protected_branches/main": `{"push_access_levels": [{"access_level": 40}]}`,
			},
			want: host.Protection{Pushes: host.Allowed, OutdatedMerges: host.Forbidden, Rebases: host.Forbidden},
		},
		"Gitea, without any": {
			kind: host.Gitea,
			api:  cannedAPI{"/repos/acme/clusters": `{"allow_rebase": true}`, "/branches/main": `{}`},
			want: host.Protection{Pushes: host.Allowed, OutdatedMerges: host.Allowed, Rebases: host.Allowed},
		},
	} {
		if got, err := c.api.open(t, c.kind).Protection(t.Context(), "main"); got != c.want || err != nil {
			t.Errorf("%s: Protection() = %+v, %v; want %+v", name, got, err, c.want)
		}
	}
}

func TestGitHubsUnprotectedBranchAllowsEverything(t *testing.T) {
	for message, want := range map[string]host.Setting{"Branch not protected": host.Allowed, "Not Found": host.Hidden} {
		mux := http.NewServeMux()
		mux.HandleFunc("/api/v3/repos/acme/clusters", func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "{}") })
		mux.HandleFunc("/api/v3/repos/acme/clusters/rules/branches/main", func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "[]") })
		mux.HandleFunc("/api/v3/repos/acme/clusters/branches/main/protection", func(w http.ResponseWriter, _ *http.Request) {
			reply(w, http.StatusNotFound, map[string]string{"message": message})
		})

		got, err := openGitHubServer(t, mux).Protection(t.Context(), "main")
		if got != (host.Protection{Pushes: want, OutdatedMerges: want}) || err != nil {
			t.Errorf("after %q, Protection() = %+v, %v; want %v", message, got, err, want)
		}
	}
}

func TestRetargeted(t *testing.T) {
	for kind, api := range map[host.Kind]cannedAPI{
		host.GitHub: {"/issues/7/events": `[{"event": "base_ref_changed", "created_at": "2026-01-02T00:00:00Z"},
			{"event": "labeled", "created_at": "2026-01-03T00:00:00Z"}]`},
		host.GitLab: {"/7/notes": `[{"system": true, "body": "changed target branch from a to main", "created_at": "2026-01-02T00:00:00Z"},
			{"body": "changed target branch, says a user", "created_at": "2026-01-03T00:00:00Z"}]`},
	} {
		if got, err := api.open(t, kind).Retargeted(t.Context(), 7); got.Day() != 2 || err != nil {
			t.Errorf("%s: Retargeted() = %v, %v; want 2 January", kind, got, err)
		}
	}
}
