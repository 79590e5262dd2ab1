package sync

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/view/metrics"
	"github.com/quorate/quorate/sync/view/notify"
	"github.com/quorate/quorate/sync/view/web"
	"github.com/quorate/quorate/test/framework/statetest"
)

func TestFailingReviewsReachTheNotifierAndTheMetrics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var logged strings.Builder
		log := slog.New(slog.NewTextHandler(&logged, nil))
		doc := statetest.Document(t, filepath.Join(t.TempDir(), notificationsDocument))
		s := &Service{metrics: metrics.New(""), notifier: notify.New(notify.Config{State: doc, Log: log})}
		s.board = web.NewBoard(t.TempDir(), log)
		p := newPublisher(&repository{service: s, log: log})

		expired := condition.Of(condition.ReviewsStopped, "why", "HTTP 401")
		p.setReviewHealth(t.Context(), expired)
		time.Sleep(time.Minute)
		p.setReviewHealth(t.Context(), expired)

		if want := "cluster=reviews event=failed"; !strings.Contains(logged.String(), want) {
			t.Errorf("want %q in the log:\n%s", want, &logged)
		}

		scraped := httptest.NewRecorder()
		s.metrics.Handler().ServeHTTP(scraped, httptest.NewRequest(http.MethodGet, "/metrics", http.NoBody))
		if want := "\nquorate_reviews_failing 1\n"; !strings.Contains(scraped.Body.String(), want) {
			t.Errorf("the metrics lack %q", want)
		}
	})
}
