package host

import (
	"cmp"
	"encoding/json"
	"net/http"
)

// Heard is what the delivery of a webhook says: a ref moved, or something happened to a pull request. It says neither
// if it is of no use here, such as a ping.
type Heard struct {
	Repository string // its path on the host
	Ref, After string // refs/heads/main, and its commit; all zeros for a ref that went
	Number     int    // of the pull request that was opened, changed, closed, reviewed or written on
}

// Heard reads a delivery whose sender was proved.
func (k Kind) Heard(header http.Header, body []byte) (Heard, error) {
	if m := k.maker(); m != nil {
		return m.heard(header, body)
	}
	return Heard{}, nil
}

// hearLikeGitHub reads events by the names that GitHub gave them, and Gitea's for reviews.
// https://docs.github.com/en/webhooks/webhook-events-and-payloads
func hearLikeGitHub(event string, body []byte) (Heard, error) {
	var p struct {
		Ref        string `json:"ref"`
		After      string `json:"after"`
		Number     int    `json:"number"`
		Repository struct {
			FullName string `json:"full_name"`
		} `json:"repository"`
		PullRequest struct {
			Number int `json:"number"`
		} `json:"pull_request"`
		Issue struct {
			Number      int       `json:"number"`
			PullRequest *struct{} `json:"pull_request"`
		} `json:"issue"`
	}
	err := json.Unmarshal(body, &p)
	heard := Heard{Repository: p.Repository.FullName}
	switch event {
	case "push":
		heard.Ref = p.Ref
		heard.After = p.After
	case "pull_request", "pull_request_review", "pull_request_approved", "pull_request_rejected":
		heard.Number = cmp.Or(p.Number, p.PullRequest.Number)
	case "issue_comment":
		if p.Issue.PullRequest != nil {
			heard.Number = p.Issue.Number
		}
	}
	return heard, err
}
