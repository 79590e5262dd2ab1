package publishing

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/report/metrics"
	"github.com/quorate/quorate/sync/report/notify"
	"github.com/quorate/quorate/sync/report/web"
	"github.com/quorate/quorate/sync/state/outbox"
	"github.com/quorate/quorate/test/framework/statetest"
)

func TestFailingReviewsReachTheNotifierAndTheMetrics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var logged strings.Builder
		log := slog.New(slog.NewTextHandler(&logged, nil))
		doc := statetest.Document(t, filepath.Join(t.TempDir(), "notifications.json"))
		exported := metrics.New("")
		notifier := notify.New(notify.Config{State: doc, Outbox: outbox.New(), Log: log})
		p := New(Config{Board: web.NewBoard(), Metrics: exported, Notifier: notifier, Log: log})

		expired := condition.Of(condition.ReviewsStopped, "why", "HTTP 401")
		p.SetReviewHealth(t.Context(), expired)
		time.Sleep(time.Minute)
		p.SetReviewHealth(t.Context(), expired)

		if want := "cluster=reviews event=failed"; !strings.Contains(logged.String(), want) {
			t.Errorf("want %q in the log:\n%s", want, &logged)
		}

		scraped := httptest.NewRecorder()
		exported.Handler().ServeHTTP(scraped, httptest.NewRequest(http.MethodGet, "/metrics", http.NoBody))
		if want := "\nquorate_reviews_failing 1\n"; !strings.Contains(scraped.Body.String(), want) {
			t.Errorf("the metrics lack %q", want)
		}
	})
}

func TestTheRemedyForAFailedPushFitsItsCause(t *testing.T) {
	for name, tc := range map[string]struct {
		err  error
		want condition.MessageID
	}{
		"the push succeeds":        {},
		"a hook declines the push": {err: errors.New("pre-receive hook declined"), want: condition.AuditLogNotPushed},
		"the host does not answer": {err: fmt.Errorf("write notes: %w", gitrepo.ErrUnreachable), want: condition.AuditLogUnreachable},
	} {
		if got := describePushFailure(1, tc.err).MessageID; got != tc.want {
			t.Errorf("%s: message = %q, want %q", name, got, tc.want)
		}
	}
}
