package host_test

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/sync/git/host"
)

// cannedAPI has the response for each end of a path. Any other request gets a server error. TIP stands for forgeTip.
type cannedAPI map[string]string

func (api cannedAPI) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	for suffix, body := range api {
		if strings.HasSuffix(r.URL.Path, suffix) {
			w.WriteString(strings.ReplaceAll(body, "TIP", forgeTip))
			return w.Result(), nil
		}
	}

	w.WriteHeader(http.StatusInternalServerError)
	return w.Result(), nil
}

func (api cannedAPI) open(t *testing.T, kind host.Kind) host.Host {
	t.Helper()
	h, err := host.OpenAPI(host.Config{
		Repository: "https://git.example.com/acme/clusters",
		Kind:       kind,
		TokenFile:  tokenFile(t, "token"),
		Transport:  api,
	})
	if err != nil {
		t.Fatal(err)
	}
	return h
}

func TestOneBadPullRequestAffectsNoOther(t *testing.T) {
	// Number 1 has no head, 2 has a base that cannot be read, and 3 has a date that cannot be decoded.
	api := cannedAPI{
		"/branches/main": `{"commit": {"id": "TIP", "sha": "TIP"}}`,
		"/pulls": `[null, 7,
			{"number": 1, "head": null, "base": {"ref": "main"}},
			{"number": 2, "head": {"sha": "TIP"}, "base": {"ref": "odd"}},
			{"number": 3, "head": {"sha": "TIP"}, "base": {"ref": "main"}, "milestone": {"due_on": "20277-01-01"}},
			{"number": 4, "head": {"sha": "TIP"}, "base": {"ref": "main"}}]`,
		"/merge_requests": `[null, 7,
			{"iid": 1, "sha": null, "target_branch": "main"},
			{"iid": 2, "sha": "TIP", "target_branch": "odd"},
			{"iid": 3, "sha": "TIP", "target_branch": "main", "milestone": {"due_date": "20277-01-01"}},
			{"iid": 4, "sha": "TIP", "target_branch": "main"}]`,
	}

	for _, kind := range []host.Kind{host.GitHub, host.GitLab, host.Gitea} {
		t.Run(string(kind), func(t *testing.T) {
			pulls, err := api.open(t, kind).PullRequests(t.Context(), "main")
			if err != nil {
				t.Fatal(err)
			}

			var got []int
			for _, pr := range pulls {
				got = append(got, pr.Number)
			}
			if want := []int{2, 3, 4}; !slices.Equal(got, want) {
				t.Errorf("listed %v, want %v", got, want)
			}
		})
	}
}

func TestOneBadCommentAffectsNoOther(t *testing.T) {
	const list = `[null, {"id": "x"}, {"id": 2, "created_at": "2026-03-01T12:00:00Z", "updated_at": "2026-03-01T12:00:00Z"}]`
	api := cannedAPI{"/comments": list, "/notes": list}

	for _, kind := range []host.Kind{host.GitHub, host.GitLab, host.Gitea} {
		t.Run(string(kind), func(t *testing.T) {
			comments, err := api.open(t, kind).Comments(t.Context(), 1)
			if err != nil {
				t.Fatal(err)
			}
			if len(comments) != 1 || comments[0].ID != 2 {
				t.Errorf("listed %+v, want comment 2", comments)
			}
		})
	}
}
