//go:build integration

package web

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/test/framework/browsertest"
)

var workerGroup = topology.AutoScalingGroup{Name: "nodes." + ha, Role: topology.Worker, Min: 3, Max: 3}

// observeWorkers returns a reconcile that has found these Ready workers in a group of three.
func observeWorkers(ids ...string) status.Input {
	var in status.Input
	in.Cluster.Name = ha
	in.Cluster.Topology, _ = topology.New(workerGroup)
	in.State.Topology = in.Cluster.Topology
	in.State.Facts.Desired = map[topology.Ref]int{workerGroup.Ref(): len(ids)}
	in.Nodes = actual.Nodes{HasAccess: true, ByInstance: map[string]kube.Node{}}
	in.Health = health.Report{State: health.Healthy, ObservedAt: noon, Census: health.Census{ListedAt: noon}}

	for _, id := range ids {
		in.State.Instances = append(in.State.Instances, topology.Instance{ID: id, Group: workerGroup.Ref(), State: "running", Lifecycle: "InService"})
		in.Nodes.ByInstance[id] = kube.Node{Ready: true}
	}
	return in
}

// openCluster opens the live page of a cluster with the status of a reconcile. cfg gets the board that is returned.
func openCluster(t *testing.T, in status.Input, cfg Config) (*browsertest.Page, *Board) {
	t.Helper()
	cfg.Board = newTestBoard(t)
	cfg.Board.SetStatus(status.Build(in), headCommit, Commit{})

	page := openPage(t)
	page.Visit(startSite(t, cfg) + "/clusters/" + ha)
	page.WaitUntil("document.getElementById('news').textContent === 'Live'")
	return page, cfg.Board
}

// awaitTexts waits until the elements that match a selector have these texts, separated by "|".
func awaitTexts(page *browsertest.Page, selector, want string) {
	page.WaitUntil(fmt.Sprintf("[...document.querySelectorAll(%q)].map(e => e.textContent).join('|') === %q", selector, want))
}

func TestBrowserCountsReadyWorkersFromTheLastProbe(t *testing.T) {
	in := observeWorkers("i-1", "i-2", "i-3")
	page, board := openCluster(t, in, Config{})
	awaitTexts(page, "#groups td", "3|3|3")

	in.Nodes.ByInstance["i-2"] = kube.Node{}
	probed := health.Report{State: health.Degraded, ObservedAt: noon.Add(time.Hour), Census: health.TakeCensus(in.State, noon, in.Nodes, nil)}
	board.SetStatus(board.Status(ha).WithHealth(probed), headCommit, Commit{})

	awaitTexts(page, "#groups td", "3|3|2")
	awaitTexts(page, "#workers td:nth-child(5)", "InService|InService; not ready|InService")
	if got := page.Eval("[...document.querySelectorAll('#groups time')].map(e => e.dateTime).join()"); got != "2026-03-01T12:00:00Z,2026-03-01T13:00:00Z" {
		t.Errorf("the groups are dated %v, want the list of the instances, and then the probe", got)
	}
}

func TestBrowserCallsNoWorkerUpToDateAfterATypo(t *testing.T) {
	in := observeWorkers("i-1", "i-2", "i-3")
	in.Failure = condition.Of(condition.ManifestInvalid, "why", "ha.yaml:7: no such field")
	page, board := openCluster(t, in, Config{})
	awaitTexts(page, "#workers td:last-child", "unknown|unknown|unknown")

	board.SetHead(headCommit, map[string]manifests.Unit{"clusters": {Problems: []desired.Problem{
		{File: "ha.yaml", Line: 7, Severity: desired.Error, Message: "no such field"},
		{File: "ha.yaml", Line: 9, Severity: desired.Error, Message: "no such zone"},
	}}})
	page.WaitUntil("/no such field.*no such zone/.test(document.querySelector('#errors')?.textContent)")
}

func TestBrowserShowsASurgeApartFromWhatIsWanted(t *testing.T) {
	in := observeWorkers("i-1", "i-2", "i-3", "i-4")
	in.State.Facts.Marks = map[topology.Ref]groupstatus.Marks{workerGroup.Ref(): {Surge: groupstatus.Surge{Size: 3, Count: 1, Max: 3}}}
	in.Rollout.Stages = []render.Stage{{Group: workerGroup.Ref(), Instances: []render.OutgoingInstance{{ID: "i-1"}}}}
	delete(in.Nodes.ByInstance, "i-4")

	page, _ := openCluster(t, in, Config{})
	awaitTexts(page, "#groups th, #groups td", "Group|Wanted|Surge|Up to date|Ready|nodes|3|+1|2|3")
	awaitTexts(page, "#workers td:last-child", "to be replaced|yes|yes|not joined")
}

func TestBrowserSaysWhatIsLeftOfADeletedCluster(t *testing.T) {
	in := observeWorkers()
	in.Deleted = true
	in.Health = health.Report{State: health.Down, Expected: true, Findings: []condition.Condition{
		condition.Of(condition.ClusterDeleted, "left", "2 snapshots are kept", "store", "s3://state/"+ha),
	}}

	page, _ := openCluster(t, in, Config{})
	awaitTexts(page, "#now .reason, #groups", "the cluster has been deleted")
	page.WaitUntil("document.querySelector('#now').textContent.includes('remove its folder from Git')")
}

func TestBrowserKeepsASectionCollapsed(t *testing.T) {
	page, board := openCluster(t, observeWorkers("i-1", "i-2", "i-3"), Config{})
	page.Click("#workers summary")
	page.WaitUntil("!document.querySelector('#workers details').open")

	board.SetStatus(status.Build(observeWorkers("i-1", "i-2", "i-4")), headCommit, Commit{})
	awaitTexts(page, "#workers tbody th", "i-1|i-2|i-4")
	if page.Eval("document.querySelector('#workers details').open") != false {
		t.Error("the update has opened the section again")
	}
}

func TestBrowserAnswersCheckNow(t *testing.T) {
	page, board := openCluster(t, observeWorkers("i-1"), Config{})
	page.Click("#now button")
	page.WaitUntil("document.querySelector('#check')?.textContent.startsWith('Checking')")

	board.AnswerCheck(ha, noon.Add(-time.Second))
	wantPage(t, board, "/clusters/"+ha, "Checking") // that reconcile had begun before the request

	board.AnswerCheck(ha, noon)
	page.WaitUntil("document.querySelector('#check')?.textContent.startsWith('Checked')")
}

func TestBrowserNamesAReplacedPauseAndOffersResumeFirst(t *testing.T) {
	earlier := &state.Pause{Reason: "the <b>sale</b>", By: "ada", Since: noon}
	change := func(context.Context, string, state.Request) (*state.Pause, error) { return earlier, nil }
	page, board := openCluster(t, observeWorkers("i-1"), Config{Pause: change, Resume: change, LocalOperators: true})
	address := fmt.Sprint(page.Eval("location.href"))

	// The service has yet to notice the earlier pause.
	page.Type("#reason", "incident")
	page.Click("#pause button")
	page.WaitUntil("document.body?.innerText.includes('has replaced this one: the <b>sale</b> (by ada)')")

	board.SetPause(ha, earlier)
	page.Visit(address)
	page.Screenshot("paused-360")
	const isEasyToHit = "(r => r.bottom < 300 && r.height >= 44 && r.width > 200)(document.querySelector('#resume button').getBoundingClientRect())"
	if page.Eval(isEasyToHit) != true {
		t.Error("on a phone, Resume is not a large button at the top")
	}
}

func TestBrowserShowsPauseAboveALongStatusOnAPhone(t *testing.T) {
	in := observeWorkers("i-1")
	in.Failure = condition.Of(condition.ManifestInvalid, "why", strings.Repeat("a long error ", 100))
	pause := func(context.Context, string, state.Request) (*state.Pause, error) { return nil, nil }
	page, _ := openCluster(t, in, Config{Pause: pause, LocalOperators: true})

	if bottom := page.Eval("document.querySelector('#pause button').getBoundingClientRect().bottom").(float64); bottom > 200 {
		t.Errorf("the button ends at %.0f pixels", bottom)
	}
	if width := page.Eval("document.documentElement.scrollWidth"); width != 360.0 {
		t.Errorf("page width = %v, want 360", width)
	}
}
