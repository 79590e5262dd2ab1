package notify

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/netutil"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/state/outbox"
	"github.com/quorate/quorate/sync/status"
)

// httpReceiver posts a JSON payload to a URL. It does not follow redirects.
type httpReceiver struct {
	service string
	url     *url.URL
	payload func(Notice) any
	client  *http.Client
}

func newHTTPReceiver(service string, u *url.URL, payload func(Notice) any) (Receiver, error) {
	if u.Scheme != "https" && u.Scheme != "http" {
		return nil, errors.New("the URL of a " + service + " receiver must begin with https://")
	}

	client := &http.Client{
		Transport:     netutil.Transport,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	return httpReceiver{service: service, url: u, payload: payload, client: client}, nil
}

func (r httpReceiver) Service() string { return r.service }

// Send posts the notice once. Errors leave out the response body, which could contain anything.
func (r httpReceiver) Send(ctx context.Context, notice Notice) error {
	data, err := json.Marshal(r.payload(notice))
	if err != nil {
		return fmt.Errorf("%w: encode the notification: %w", outbox.ErrRejected, err)
	}

	req, err := http.NewRequestWithContext(ctx, http.MethodPost, r.url.String(), bytes.NewReader(data))
	if err != nil {
		return fmt.Errorf("%w: the receiver's URL is not valid", outbox.ErrRejected) // err would quote the URL
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("User-Agent", "quorate")

	resp, err := r.client.Do(req)
	if err != nil {
		return fmt.Errorf("%s at %s: %w", r.service, r.url.Host, printable.WithoutURL(err))
	}
	defer resp.Body.Close()
	_, _ = io.CopyN(io.Discard, resp.Body, 64<<10) // read the body, so that the connection can be reused

	code := resp.StatusCode
	if code < http.StatusMultipleChoices {
		return nil
	}

	isTemporary := code >= http.StatusInternalServerError || code == http.StatusTooManyRequests || code == http.StatusRequestTimeout
	if isTemporary {
		return fmt.Errorf("%s at %s: HTTP %d", r.service, r.url.Host, code)
	}
	return fmt.Errorf("%s at %s: %w with HTTP %d", r.service, r.url.Host, outbox.ErrRejected, code)
}

// slackPayload returns the payload for a Slack incoming webhook. See
// https://docs.slack.dev/messaging/formatting-message-text#escaping
func slackPayload(notice Notice) any {
	escape := strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;").Replace
	title, body := notice.formatText()
	text := "*" + escape(title) + "*\n" + escape(body)
	if notice.URL != "" {
		text += "\n<" + escape(notice.URL) + "|More>"
	}
	return map[string]any{"text": text, "unfurl_links": false}
}

// teamsPayload returns an Adaptive Card for the webhook of a Teams workflow. Microsoft has retired the older connectors, which
// took message cards. See
// https://learn.microsoft.com/en-us/microsoftteams/platform/webhooks-and-connectors/how-to/connectors-using
func teamsPayload(notice Notice) any {
	escape := strings.NewReplacer("[", "\\[", "]", "\\]", "*", "\\*", "_", "\\_").Replace // Teams renders Markdown
	title, body := notice.formatText()

	card := map[string]any{
		"$schema": "http://adaptivecards.io/schemas/adaptive-card.json",
		"type":    "AdaptiveCard",
		"version": "1.4",
		"body": []any{
			map[string]any{"type": "TextBlock", "text": escape(title), "weight": "Bolder", "wrap": true},
			map[string]any{"type": "TextBlock", "text": escape(body), "wrap": true},
		},
	}
	if notice.URL != "" {
		card["actions"] = []any{map[string]any{"type": "Action.OpenUrl", "title": "More", "url": notice.URL}}
	}

	return map[string]any{
		"type": "message",
		"attachments": []any{
			map[string]any{"contentType": "application/vnd.microsoft.card.adaptive", "contentUrl": nil, "content": card},
		},
	}
}

// A webhookEvent is the generic JSON payload, which docs/reference/notifications.md#webhook-payload describes.
type webhookEvent struct {
	Title       string    `json:"title"`
	Cluster     string    `json:"cluster"`
	Environment string    `json:"environment,omitempty"`
	Commit      string    `json:"commit"`
	Kind        Kind      `json:"kind"`
	Message     string    `json:"message"`
	Reason      string    `json:"reason"`
	Who         string    `json:"who,omitempty"`
	Details     string    `json:"details,omitempty"`
	Code        string    `json:"code,omitempty"`
	Remedy      string    `json:"remedy,omitempty"`
	Since       time.Time `json:"since"`
	Resolved    time.Time `json:"resolved,omitzero"`
	URL         string    `json:"url,omitempty"`
	Runbook     string    `json:"runbook"`
	Rollout     Rollout   `json:"rollout,omitzero"`

	Causes []status.Cause `json:"causes,omitempty"`
}

func webhookPayload(notice Notice) any {
	title, _ := notice.formatText()
	described := notice.describe()
	return webhookEvent{
		Title:       title,
		Cluster:     notice.Cluster,
		Environment: notice.Placement.Environment,
		Commit:      notice.Commit,
		Kind:        notice.Kind,
		Message:     printable.Line(notice.Sentence),
		Reason:      described.Reason,
		Who:         printable.Line(string(described.Who)),
		Details:     described.Details,
		Code:        string(notice.Code),
		Remedy:      printable.Line(notice.Remedy),
		Since:       notice.Since.UTC(),
		Resolved:    notice.Over.UTC(),
		URL:         notice.URL,
		Runbook:     runbookURL,
		Rollout:     notice.Rollout,
		Causes:      notice.Causes,
	}
}
