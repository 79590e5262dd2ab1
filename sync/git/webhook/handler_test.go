package webhook

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/sync/git/host"
)

const secret = "correct horse battery staple"

const signingToken = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"

// testHandler is a Handler that records its events and its log.
type testHandler struct {
	*Handler

	events []host.WebhookEvent
	log    bytes.Buffer
}

func newTestHandler(kind host.Kind, secret string) *testHandler {
	h := &testHandler{}
	h.Handler = New(Config{
		Kind: kind, Repository: "acme/clusters",
		Secret: func() (string, error) { return secret, nil },
		Deliver: func(e host.WebhookEvent) {
			e.Repository = "" // the handler has already checked it against the configured repository
			h.events = append(h.events, e)
		},
		Log: slog.New(slog.NewTextHandler(&h.log, nil)),
	})
	return h
}

func (h *testHandler) post(r *http.Request) int {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w.Code
}

func hmacSHA256(key, text string) []byte {
	m := hmac.New(sha256.New, []byte(key))
	io.WriteString(m, text)
	return m.Sum(nil)
}

func newDelivery(body string, header map[string]string) *http.Request {
	r := httptest.NewRequest(http.MethodPost, "/", strings.NewReader(body))
	r.Header.Set("Content-Type", "application/json")
	for k, v := range header {
		r.Header.Set(k, v)
	}
	return r
}

// sender builds deliveries in the format of one Git host.
type sender struct {
	name       string
	kind       host.Kind
	secret     string
	newRequest func(secret, id, event, body string) *http.Request
	pushBody   string // body of a push event for main
	pushEvent  string // name of the push event
}

var senders = []sender{
	{"GitHub", host.GitHub, secret, func(secret, id, event, body string) *http.Request {
		return newDelivery(body, map[string]string{
			"X-GitHub-Event": event, "X-GitHub-Delivery": id, "X-Hub-Signature-256": "sha256=" + hex.EncodeToString(hmacSHA256(secret, body)),
		})
	}, `{"ref":"refs/heads/main","before":"a","after":"b","repository":{"full_name":"Acme/clusters"}}`, "push"},
	{"Gitea", host.Gitea, secret, func(secret, id, event, body string) *http.Request {
		return newDelivery(body, map[string]string{
			"X-Gitea-Event": event, "X-Gitea-Delivery": id, "X-Gitea-Signature": hex.EncodeToString(hmacSHA256(secret, body)),
		})
	}, `{"ref":"refs/heads/main","before":"a","after":"b","repository":{"full_name":"acme/clusters"}}`, "push"},
	{"GitLab", host.GitLab, secret, func(secret, id, event, body string) *http.Request {
		return newDelivery(body, map[string]string{"X-Gitlab-Event": event, "Idempotency-Key": id, "X-Gitlab-Token": secret})
	}, `{"object_kind":"push","ref":"refs/heads/main","before":"a","after":"b","project":{"path_with_namespace":"acme/clusters"}}`, "Push Hook"},
	{"GitLab, signed", host.GitLab, signingToken, func(secret, id, event, body string) *http.Request {
		at := fmt.Sprint(time.Now().Unix())
		key, _ := base64.StdEncoding.DecodeString(strings.TrimPrefix(secret, "whsec_"))
		return newDelivery(body, map[string]string{
			"X-Gitlab-Event": event, "Webhook-Id": id, "Webhook-Timestamp": at,
			"Webhook-Signature": "v1,bm90IHRoaXMgb25l v1," + base64.StdEncoding.EncodeToString(hmacSHA256(string(key), id+"."+at+"."+body)),
		})
	}, `{"object_kind":"push","ref":"refs/heads/main","before":"a","after":"b","project":{"path_with_namespace":"acme/clusters"}}`, "Push Hook"},
}

func forEachSender(t *testing.T, test func(t *testing.T, s sender, h *testHandler)) {
	for _, s := range senders {
		t.Run(s.name, func(t *testing.T) { test(t, s, newTestHandler(s.kind, s.secret)) })
	}
}

func TestReplayedDeliveryIsRefused(t *testing.T) {
	forEachSender(t, func(t *testing.T, s sender, h *testHandler) {
		if code := h.post(s.newRequest(s.secret, "1", s.pushEvent, s.pushBody)); code != http.StatusAccepted {
			t.Fatalf("first delivery: status = %d, want 202; log: %s", code, &h.log)
		}
		if code := h.post(s.newRequest(s.secret, "1", s.pushEvent, s.pushBody)); code != http.StatusConflict {
			t.Errorf("replayed delivery: status = %d, want 409", code)
		}
		if diff := cmp.Diff([]host.WebhookEvent{{Ref: "refs/heads/main", After: "b"}}, h.events); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
	})
}

func TestReplayWithAnotherDeliveryIDIsRefused(t *testing.T) {
	for _, s := range senders[:2] { // the signatures of GitHub and Gitea do not cover the delivery ID
		h := newTestHandler(s.kind, s.secret)
		h.post(s.newRequest(s.secret, "1", s.pushEvent, s.pushBody))
		if code := h.post(s.newRequest(s.secret, "2", s.pushEvent, s.pushBody)); code != http.StatusConflict || len(h.events) != 1 {
			t.Errorf("%s: status = %d with %d events, want 409 with 1 event", s.name, code, len(h.events))
		}
	}
}

func TestAForgedDeliveryIsRefused(t *testing.T) {
	forEachSender(t, func(t *testing.T, s sender, h *testHandler) {
		other := "whsec_" + base64.StdEncoding.EncodeToString([]byte("another"))
		forged := map[string]*http.Request{
			"with another secret": s.newRequest(other, "1", s.pushEvent, s.pushBody),
			"without a proof":     newDelivery(s.pushBody, map[string]string{"X-GitHub-Event": "push", "X-Gitea-Event": "push", "X-Gitlab-Event": "Push Hook"}),
		}
		if s.name != "GitLab" { // GitLab's plain token does not authenticate the body
			changed := s.newRequest(s.secret, "1", s.pushEvent, s.pushBody)
			changed.Body = io.NopCloser(strings.NewReader(strings.Replace(s.pushBody, "main", "mine", 1)))
			forged["with another body"] = changed
		}
		for name, r := range forged {
			if code := h.post(r); code != http.StatusUnauthorized || len(h.events) != 0 {
				t.Errorf("%s: status = %d, events = %v; want 401 and no events", name, code, h.events)
			}
		}
		// The refused forgeries must not mark the authentic delivery as seen.
		if code := h.post(s.newRequest(s.secret, "1", s.pushEvent, s.pushBody)); code != http.StatusAccepted {
			t.Errorf("authentic delivery: status = %d, want 202", code)
		}
		if strings.Contains(h.log.String(), s.secret) {
			t.Error("the secret is in the log")
		}
	})
}

// countingReader counts the bytes that are read from it.
type countingReader struct {
	io.Reader

	read int
}

func (c *countingReader) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	c.read += n
	return n, err
}

func TestForgedDeliveriesProduceNoEventsAndAreNotRemembered(t *testing.T) {
	forEachSender(t, func(t *testing.T, s sender, h *testHandler) {
		for i := range 2000 {
			body := &countingReader{Reader: strings.NewReader(s.pushBody)}
			forged := s.newRequest("whsec_"+base64.StdEncoding.EncodeToString([]byte("another")), fmt.Sprint(i), s.pushEvent, s.pushBody)
			if i%2 == 0 {
				forged = newDelivery(s.pushBody, map[string]string{"X-GitHub-Event": "push", "X-Gitea-Event": "push", "X-Gitlab-Event": "Push Hook"})
			}
			forged.Body = io.NopCloser(body)
			if code := h.post(forged); code != http.StatusUnauthorized {
				t.Fatalf("forged delivery %d: status = %d, want 401", i, code)
			}
			if signed := s.name != "GitLab" && i%2 == 1; body.read > 0 != signed {
				t.Fatalf("forged delivery %d: %d bytes were read, want the body read exactly if there is a signature to verify", i, body.read)
			}
		}
		if len(h.events) > 0 || len(h.seen) > 0 {
			t.Errorf("got events %v and %d remembered deliveries, want none", h.events, len(h.seen))
		}
	})
}

func TestSignedTimestampOutsideTheToleranceIsRefused(t *testing.T) {
	s := senders[3]
	for _, age := range []time.Duration{6 * time.Minute, -6 * time.Minute} {
		h := newTestHandler(s.kind, s.secret)
		r := s.newRequest(s.secret, "1", s.pushEvent, s.pushBody)
		at := fmt.Sprint(time.Now().Add(-age).Unix())
		key, _ := base64.StdEncoding.DecodeString(strings.TrimPrefix(s.secret, "whsec_"))
		r.Header.Set("Webhook-Timestamp", at)
		r.Header.Set("Webhook-Signature", "v1,"+base64.StdEncoding.EncodeToString(hmacSHA256(string(key), "1."+at+"."+s.pushBody)))
		if code := h.post(r); code != http.StatusUnauthorized {
			t.Errorf("signature aged %v: status = %d, want 401", age, code)
		}
	}
}

func TestDeliveriesAreRefusedWithoutASecret(t *testing.T) {
	forEachSender(t, func(t *testing.T, s sender, _ *testHandler) {
		h := newTestHandler(s.kind, "")
		for _, guess := range []string{"", "whsec_"} {
			if code := h.post(s.newRequest(guess, "1", s.pushEvent, s.pushBody)); code != http.StatusUnauthorized {
				t.Errorf("delivery with secret %q: status = %d, want 401", guess, code)
			}
		}
		h = newTestHandler(s.kind, s.secret)
		h.cfg.Secret = func() (string, error) { return "", errors.New("no such file") }
		if code := h.post(s.newRequest(s.secret, "1", s.pushEvent, s.pushBody)); code != http.StatusServiceUnavailable {
			t.Errorf("unreadable secret: status = %d, want 503", code)
		}
	})
}

func TestInvalidRequestsAreRefused(t *testing.T) {
	forEachSender(t, func(t *testing.T, s sender, h *testHandler) {
		fresh := func() *http.Request { return s.newRequest(s.secret, "1", s.pushEvent, s.pushBody) }
		get, form, overstated := fresh(), fresh(), fresh()
		get.Method = http.MethodGet
		form.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		huge := `{"x":"` + strings.Repeat("x", maxBodyBytes) + `"}`
		large, chunked := s.newRequest(s.secret, "1", s.pushEvent, huge), s.newRequest(s.secret, "1", s.pushEvent, huge)
		overstated.ContentLength = maxBodyBytes + 1
		chunked.ContentLength = -1
		garbage := s.newRequest(s.secret, "2", s.pushEvent, `{"ref":7}`)
		other := s.newRequest(s.secret, "3", s.pushEvent, strings.Replace(strings.Replace(s.pushBody, "acme", "evil", 1), "Acme", "evil", 1))
		for _, c := range []struct {
			name string
			r    *http.Request
			want int
		}{
			{"a GET", get, http.StatusMethodNotAllowed},
			{"a form", form, http.StatusUnsupportedMediaType},
			{"more than 5 MiB", large, http.StatusRequestEntityTooLarge},
			{"more than 5 MiB, it says", overstated, http.StatusRequestEntityTooLarge},
			{"more than 5 MiB, unsaid", chunked, http.StatusRequestEntityTooLarge},
			{"garbage", garbage, http.StatusBadRequest},
			{"another repository", other, http.StatusUnprocessableEntity},
		} {
			if code := h.post(c.r); code != c.want || len(h.events) != 0 {
				t.Errorf("%s: status = %d, want %d; events = %v, want none", c.name, code, c.want, h.events)
			}
		}
	})
}

func TestPayloadsAreParsedIntoEvents(t *testing.T) {
	const repo = `"repository":{"full_name":"acme/clusters"}`
	const project = `"project":{"path_with_namespace":"acme/clusters"}`
	for i, c := range []struct {
		sender      sender
		event, body string
		want        host.WebhookEvent // zero if the event is irrelevant
	}{
		{senders[0], "pull_request", `{"action":"synchronize","number":7,"pull_request":{"number":7},` + repo + `}`, host.WebhookEvent{Number: 7}},
		{senders[0], "pull_request_review", `{"action":"submitted","pull_request":{"number":7},` + repo + `}`, host.WebhookEvent{Number: 7}},
		{senders[0], "issue_comment", `{"action":"created","issue":{"number":7,"pull_request":{}},"comment":{"id":9,"user":{"login":"ada"}},` + repo + `}`, host.WebhookEvent{Number: 7}},
		{senders[0], "issue_comment", `{"action":"created","issue":{"number":8},"comment":{"id":9,"user":{"login":"ada"}},` + repo + `}`, host.WebhookEvent{}},
		{senders[0], "ping", `{"zen":"Keep it logically awesome.",` + repo + `}`, host.WebhookEvent{}},
		{senders[1], "pull_request_approved", `{"action":"reviewed","number":7,` + repo + `}`, host.WebhookEvent{Number: 7}},
		{senders[1], "issue_comment", `{"action":"created","issue":{"number":7,"pull_request":{"merged":false}},"comment":{"id":9,"user":{"login":"ada"}},` + repo + `}`, host.WebhookEvent{Number: 7}},
		{senders[2], "Merge Request Hook", `{"object_kind":"merge_request","object_attributes":{"iid":7,"action":"update"},` + project + `}`, host.WebhookEvent{Number: 7}},
		{senders[2], "Note Hook", `{"object_kind":"note","user":{"username":"ada"},"object_attributes":{"id":9,"noteable_type":"MergeRequest"},"merge_request":{"iid":7},` + project + `}`, host.WebhookEvent{Number: 7}},
		{senders[2], "Note Hook", `{"object_kind":"note","object_attributes":{"id":9,"noteable_type":"Issue"},` + project + `}`, host.WebhookEvent{}},
		{senders[2], "Pipeline Hook", `{"object_kind":"pipeline","object_attributes":{"iid":9},"merge_request":{"iid":7},` + project + `}`, host.WebhookEvent{Number: 7}},
		{senders[3], "Tag Push Hook", `{"object_kind":"tag_push","ref":"refs/tags/v1","before":"0","after":"c",` + project + `}`, host.WebhookEvent{Ref: "refs/tags/v1", After: "c"}},
	} {
		h := newTestHandler(c.sender.kind, c.sender.secret)
		code := h.post(c.sender.newRequest(c.sender.secret, fmt.Sprint(i), c.event, c.body))
		if c.want == (host.WebhookEvent{}) {
			if code != http.StatusNoContent || len(h.events) != 0 {
				t.Errorf("%s %s: status = %d, events = %v; want 204 and no events", c.sender.name, c.event, code, h.events)
			}
			continue
		}
		if code != http.StatusAccepted || len(h.events) != 1 || h.events[0] != c.want {
			t.Errorf("%s %s: status = %d, events = %v; want 202 and the expected event", c.sender.name, c.event, code, h.events)
		}
	}
}

func TestSeenDeliveriesAreBounded(t *testing.T) {
	h := newTestHandler(host.GitHub, secret)
	for i := range 3 * maxSeenDeliveries {
		if !h.markSeen(fmt.Append(nil, i)) {
			t.Fatalf("new delivery %d was reported as seen", i)
		}
	}
	if len(h.seen) > maxSeenDeliveries {
		t.Errorf("%d deliveries are remembered, want at most maxSeenDeliveries", len(h.seen))
	}
	if h.markSeen(fmt.Append(nil, 3*maxSeenDeliveries-1)) {
		t.Error("the latest delivery was forgotten")
	}
}

// FuzzDelivery sends arbitrary deliveries, both forged and authentic.
func FuzzDelivery(f *testing.F) {
	for _, s := range senders {
		f.Add(s.pushEvent, "application/json", s.pushBody, "sha256=00", "1")
		f.Add(s.pushEvent, "application/json", `{"number":-1,"issue":null,"object_attributes":[],"pull_request":null}`, "v1,", "1700000000")
	}
	f.Fuzz(func(t *testing.T, event, contentType, body, signature, id string) {
		for _, s := range senders {
			h := newTestHandler(s.kind, s.secret)
			forged := newDelivery(body, map[string]string{
				"Content-Type": contentType, "X-GitHub-Event": event, "X-Gitea-Event": event, "X-GitHub-Delivery": id, "X-Gitea-Delivery": id,
				"Webhook-Id": id, "Webhook-Timestamp": id, "Webhook-Signature": signature, "X-Hub-Signature-256": signature,
				"X-Gitea-Signature": signature, "X-Gitlab-Token": signature, "Idempotency-Key": id,
			})
			if code := h.post(forged); code < 400 || len(h.events) != 0 {
				t.Fatalf("%s accepted a forged delivery: status = %d", s.name, code)
			}
			code := h.post(s.newRequest(s.secret, "true "+id, event, body))
			if (code == http.StatusAccepted) != (len(h.events) == 1) {
				t.Fatalf("%s: status = %d, events = %v; want one event exactly if the status is 202", s.name, code, h.events)
			}
			for _, e := range h.events {
				if e.Ref == "" && e.Number <= 0 {
					t.Fatalf("%s: event %+v has neither a ref nor a pull request number", s.name, e)
				}
			}
		}
	})
}
