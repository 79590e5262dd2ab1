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
		return nil, errors.New("the address of a " + service + " receiver begins with https://")
	}

	client := &http.Client{
		Transport:     netutil.Transport,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	return httpReceiver{service, u, payload, client}, nil
}

func (p httpReceiver) Service() string { return p.service }

// Send posts the notice once. Errors leave out the response body, which could contain anything.
func (p httpReceiver) Send(ctx context.Context, n Notice) error {
	data, err := json.Marshal(p.payload(n))
	if err != nil {
		return fmt.Errorf("%w: %w", ErrRefused, err)
	}

	req, err := http.NewRequestWithContext(ctx, http.MethodPost, p.url.String(), bytes.NewReader(data))
	if err != nil {
		return fmt.Errorf("%w: the address is no address", ErrRefused)
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("User-Agent", "quorate")

	resp, err := p.client.Do(req)
	if err != nil {
		return fmt.Errorf("%s at %s: %w", p.service, p.url.Host, printable.WithoutURL(err))
	}
	defer resp.Body.Close()
	_, _ = io.CopyN(io.Discard, resp.Body, 64<<10) // read the body, so that the connection can be reused

	switch code := resp.StatusCode; {
	case code < 300:
		return nil
	case code < 500 && code != http.StatusTooManyRequests && code != http.StatusRequestTimeout:
		return fmt.Errorf("%s at %s: %w with HTTP %d", p.service, p.url.Host, ErrRefused, code)
	default:
		return fmt.Errorf("%s at %s: HTTP %d", p.service, p.url.Host, code)
	}
}

// slackPayload returns the payload for a Slack incoming webhook. See
// https://docs.slack.dev/messaging/formatting-message-text#escaping
func slackPayload(n Notice) any {
	escape := strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;").Replace
	title, body := n.formatText()
	text := "*" + escape(title) + "*\n" + escape(body)
	if n.URL != "" {
		text += "\n<" + escape(n.URL) + "|More>"
	}
	return map[string]any{"text": text, "unfurl_links": false}
}

// teamsPayload returns an Adaptive Card for the webhook of a Teams workflow. Microsoft has retired the older connectors, which
// took message cards. See
// https://learn.microsoft.com/en-us/microsoftteams/platform/webhooks-and-connectors/how-to/connectors-using
func teamsPayload(n Notice) any {
	escape := strings.NewReplacer("[", "\\[", "]", "\\]", "*", "\\*", "_", "\\_").Replace // Teams renders Markdown
	title, body := n.formatText()

	card := map[string]any{
		"$schema": "http://adaptivecards.io/schemas/adaptive-card.json",
		"type":    "AdaptiveCard",
		"version": "1.4",
		"body": []any{
			map[string]any{"type": "TextBlock", "text": escape(title), "weight": "Bolder", "wrap": true},
			map[string]any{"type": "TextBlock", "text": escape(body), "wrap": true},
		},
	}
	if n.URL != "" {
		card["actions"] = []any{map[string]any{"type": "Action.OpenUrl", "title": "More", "url": n.URL}}
	}

	return map[string]any{
		"type": "message",
		"attachments": []any{
			map[string]any{"contentType": "application/vnd.microsoft.card.adaptive", "contentUrl": nil, "content": card},
		},
	}
}

// webhookPayload returns the generic JSON payload, which docs/how-to/send-notifications.md describes.
func webhookPayload(n Notice) any {
	title, _ := n.formatText()
	return struct {
		Title    string    `json:"title"`
		Cluster  string    `json:"cluster"`
		Commit   string    `json:"commit"`
		Kind     Kind      `json:"kind"`
		Sentence string    `json:"message"`
		Code     string    `json:"code,omitempty"`
		Remedy   string    `json:"remedy,omitempty"`
		Since    time.Time `json:"since"`
		Over     time.Time `json:"resolved,omitzero"`
		URL      string    `json:"url,omitempty"`
		Runbook  string    `json:"runbook"`
		Rollout  Rollout   `json:"rollout,omitzero"`
	}{
		title,
		n.Cluster,
		n.Commit,
		n.Kind,
		printable.Line(n.Sentence),
		string(n.Code),
		printable.Line(n.Remedy),
		n.Since.UTC(),
		n.Over.UTC(),
		n.URL,
		runbookURL,
		n.Rollout,
	}
}
