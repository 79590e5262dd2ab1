package host

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
)

// WebhookEvent is a parsed webhook event: a ref moved, or a pull request changed. Ref and Number are both zero for irrelevant
// events, such as a ping.
type WebhookEvent struct {
	Repository string // its path on the host
	Ref, After string // such as refs/heads/main, and its new commit, which is all zeros if the ref was deleted
	Number     int    // of the pull request that was opened, changed, closed, reviewed or commented on
}

// ParseWebhook parses the payload of a webhook delivery. The caller must have authenticated it.
func (k Kind) ParseWebhook(header http.Header, body []byte) (WebhookEvent, error) {
	host := k.provider()
	if host == nil {
		return WebhookEvent{}, nil
	}
	return host.parseWebhook(header, body)
}

// parseGitHubStyleEvent parses a payload in GitHub's format, which Gitea shares. It also accepts Gitea's review events. See
// https://docs.github.com/en/webhooks/webhook-events-and-payloads
func parseGitHubStyleEvent(eventType string, body []byte) (WebhookEvent, error) {
	var payload struct {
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
	if err := json.Unmarshal(body, &payload); err != nil {
		return WebhookEvent{}, fmt.Errorf("decode the webhook's payload: %w", err)
	}

	event := WebhookEvent{Repository: payload.Repository.FullName}
	switch eventType {
	case "push":
		event.Ref = payload.Ref
		event.After = payload.After
	case "pull_request", "pull_request_review", "pull_request_approved", "pull_request_rejected":
		event.Number = cmp.Or(payload.Number, payload.PullRequest.Number)
	case "issue_comment":
		if payload.Issue.PullRequest != nil {
			event.Number = payload.Issue.Number
		}
	}
	return event, nil
}
