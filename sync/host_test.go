package sync

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/sync/fleet/schedule"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/git/host"
)

// logLines is a writer that sends each log line to a channel.
type logLines struct{ c chan string }

func (l logLines) Write(p []byte) (int, error) {
	l.c <- string(p)
	return len(p), nil
}

// writeSecret writes text to a temporary file and returns its path.
func writeSecret(t *testing.T, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(file, []byte(text+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// deliverWebhook posts a GitHub push event for ref, signed with key, and returns the HTTP status code.
func deliverWebhook(t *testing.T, address, key, ref string) int {
	t.Helper()
	body := `{"ref":"` + ref + `","after":"b","repository":{"full_name":"acme/clusters"}}`
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+address, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	sum := hmac.New(sha256.New, []byte(key))
	io.WriteString(sum, body)
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("X-GitHub-Event", "push")
	req.Header.Set("X-GitHub-Delivery", ref)
	req.Header.Set("X-Hub-Signature-256", "sha256="+hex.EncodeToString(sum.Sum(nil)))
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	return resp.StatusCode
}

func TestPushWebhookWakesTheSchedule(t *testing.T) {
	sched, err := schedule.New(schedule.Config{Poll: time.Hour, Drift: "0 0 1 1 *"})
	if err != nil {
		t.Fatal(err)
	}
	triggers := make(chan schedule.Reason)
	ctx, stop := context.WithCancel(t.Context())
	go func() {
		defer close(triggers)
		for trigger := range sched.Triggers(ctx) {
			select {
			case triggers <- trigger.Reason:
			case <-ctx.Done():
			}
		}
	}()
	if first := <-triggers; first != schedule.Poll {
		t.Fatalf("first trigger = %s, want a poll", first)
	}
	logged := logLines{make(chan string, 100)}
	log := slog.New(slog.NewTextHandler(logged, nil))
	w := openRealTerm(t, Config{Repository: repositoryAt("/srv/git/clusters", host.Config{})})
	w.schedule = sched
	r := repositoryAt("https://github.com/acme/clusters.git", host.Config{})
	r.WebhookSecretFile = writeSecret(t, "hush")
	hooks, err := newWebhookHandler(r, w.handleWebhook, log)
	if err != nil {
		t.Fatal(err)
	}
	<-logged.c
	wait, err := newService(t, Config{WebhookAddress: "127.0.0.1:0", Log: log}).startWebhookServer(ctx, hooks)
	if err != nil {
		t.Fatal(err)
	}
	address := regexp.MustCompile(`address=(\S+)`).FindStringSubmatch(<-logged.c)[1]
	for _, c := range []struct {
		key, ref string
		want     int
	}{{"guess", "refs/heads/main", 401}, {"hush", "refs/heads/topic", 202}, {"hush", "refs/heads/main", 202}} {
		if code := deliverWebhook(t, address, c.key, c.ref); code != c.want {
			t.Errorf("delivery %+v: got status %d", c, code)
		}
	}
	select {
	case reason := <-triggers:
		if reason != schedule.Webhook {
			t.Errorf("trigger = %s, want a webhook", reason)
		}
	case <-time.After(10 * time.Second):
		t.Error("no trigger within 10 s of the webhook")
	}
	stop()
	wait()
	if _, more := <-triggers; more {
		t.Error("the forged delivery or the push to another branch also woke the schedule")
	}
}

func TestWebhooksNeedAHost(t *testing.T) {
	r := repositoryAt("/srv/git/clusters", host.Config{})
	r.WebhookSecretFile = writeSecret(t, "hush")
	if _, err := newWebhookHandler(r, nil, slog.New(slog.DiscardHandler)); err == nil {
		t.Error("newWebhookHandler accepted a plain Git repository, want an error")
	}
}

func TestInvalidWebhookAddressIsRejected(t *testing.T) {
	s := newService(t, Config{WebhookAddress: "nonsense"})
	if _, err := s.startWebhookServer(t.Context(), http.NotFoundHandler()); err == nil {
		t.Error("startWebhookServer accepted an invalid address, want an error")
	}
}

func TestWithoutACredentialStatusesStayGitNotes(t *testing.T) {
	notes := commitstatus.NewNotes(nil)
	token := writeSecret(t, "t0ken")
	for _, c := range []struct {
		cfg        host.Config
		repository string
		want       string // empty if an error is expected
	}{
		{host.Config{}, "https://github.com/acme/clusters", "plain Git"},
		{host.Config{TokenFile: token}, "https://github.com/acme/clusters", "GitHub at github.com"},
		{host.Config{TokenFile: token, Kind: host.Git}, "https://github.com/acme/clusters", "plain Git"},
		{host.Config{TokenFile: token, Kind: host.Gitea}, "https://git.example.com/acme/clusters", "Gitea at git.example.com"},
		{host.Config{}, "/srv/git/clusters", "plain Git"},
		{host.Config{Kind: host.GitHub}, "https://github.com/acme/clusters", ""},
		{host.Config{Kind: host.GitLab, TokenFile: token}, "/srv/git/clusters", ""},
	} {
		h, err := openHost(repositoryAt(c.repository, c.cfg), notes, slog.New(slog.DiscardHandler))
		got := ""
		if err == nil {
			got = h.String()
		}
		if got != c.want {
			t.Errorf("%+v: host = %q, want %q (error: %v)", c, got, c.want, err)
		}
	}
}
