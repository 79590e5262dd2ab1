//go:build integration

package largeoutput

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/report/web"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/test/framework/browsertest"
)

// Set QUORATE_SCREENSHOTS to a folder to see the pages.
func TestThePageOfALargeClusterStaysShort(t *testing.T) {
	const maxHeight = 3000.0 // pixels; the table of the 40 groups needs half of that

	log := slog.New(slog.DiscardHandler)
	head := web.Commit{Hash: "9f2c41d07be35a6c8841f0d2b97c6e13a5508d4f", Subject: "Move to m6i", Author: "Ada"}
	board := web.NewBoard()
	board.SetHead(head, map[string]manifests.Unit{clusterName: {Clusters: []desired.Cluster{{Name: clusterName}}}})

	site := httptest.NewServer(web.Handler(web.Config{
		Health:  web.NewHealth(t.TempDir()),
		Board:   board,
		Plans:   web.NewPlans(t.TempDir(), log),
		Metrics: http.NotFoundHandler(),
	}))
	t.Cleanup(site.Close)

	browser, err := browsertest.Start()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(browser.Close)

	page := browser.Open(t)
	page.SetWidth(1440)

	for name, s := range map[string]status.Status{"surge": statusOfSurge(), "loss": statusOfLoss()} {
		board.SetStatus(s, head, head)
		page.Visit(site.URL + "/clusters/" + clusterName)
		page.WaitUntil("document.querySelector('#workers') !== null")
		page.Screenshot("large-" + name)

		if height := page.Eval("document.documentElement.scrollHeight").(float64); height > maxHeight {
			t.Errorf("%s: the page is %v pixels high, want at most %v", name, height, maxHeight)
		}

		showsLoss := page.Eval("document.querySelector('#workers tbody').textContent.includes('not ready')")
		if want := name == "loss"; showsLoss != want {
			t.Errorf("%s: the first group shows its dead workers = %v, want %v", name, showsLoss, want)
		}
	}
}
