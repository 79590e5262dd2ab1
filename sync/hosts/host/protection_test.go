package host_test

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/quorate/quorate/sync/hosts/host"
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
			h, err := host.Open(host.Config{Repository: server.URL + "/acme/clusters.git", Kind: c.kind, TokenFile: tokenFile(t, "token")})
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
