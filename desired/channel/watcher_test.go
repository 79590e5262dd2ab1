package channel

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestAWatcherDelaysOnlyItsFirstCallerAndKeepsNoOldCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var downloads atomic.Int32
		answers := make(chan error)
		watcher := NewWatcher(func(context.Context, string) (string, error) {
			downloads.Add(1)
			return "spec: {kubernetesVersions: [{recommendedVersion: 1.34.8}]}", <-answers
		})

		expect := func(step string, delay time.Duration, patch string, count int32) {
			t.Helper()
			start := time.Now()
			loaded, err := watcher.Start(t.Context(), "stable")()
			synctest.Wait()

			if got := time.Since(start); got != delay {
				t.Errorf("%s: the caller waited for %s, want %s", step, got, delay)
			}
			if got := loaded.RecommendedPatch("1.34.2"); got != patch || (err == nil) != (patch != "") {
				t.Errorf("%s: got %q and error %v, want %q", step, got, err, patch)
			}
			if got := downloads.Load(); got != count {
				t.Errorf("%s: %d downloads, want %d", step, got, count)
			}
		}
		answer := func(err error) {
			answers <- err
			synctest.Wait()
		}

		expect("the host hangs", firstReadGrace, "", 1)
		expect("it still hangs", 0, "", 1)
		answer(nil)
		expect("it has answered", 0, "1.34.8", 1)

		<-time.After(rereadAfter)
		expect("it is asked again", 0, "1.34.8", 2)
		answer(errors.New("HTTP status 503"))
		expect("it has failed", 0, "", 2)
	})
}
