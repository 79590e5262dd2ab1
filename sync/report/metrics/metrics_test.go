package metrics

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	gocmp "github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/drift"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/state/lease"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/sync/status/upkeep"
	"github.com/quorate/quorate/test/framework/doctest"
)

const ha = "ha.example.com"

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

type spoolOfThree struct{}

func (spoolOfThree) Len() int { return 3 }

// populatedMetrics returns Metrics in which every metric has been recorded.
func populatedMetrics(t *testing.T) *Metrics {
	t.Helper()
	m := New("v1.2.3")
	m.SetSpool(spoolOfThree{})
	m.RecordAWSCall("EC2", "DescribeVpcs", true)
	m.RecordRateLimit("default", "us-east-1", "elbv2", 5, time.Second)
	m.RecordNotification("slack", true)
	m.SetLeader(true)
	m.SetUnpushedAuditRecords(2)
	sizes := &health.ControlPlane{Etcd: []etcdstatus.Report{{EtcdCluster: topology.EtcdCluster{Name: "main"}, Sizes: map[string]etcdstatus.Size{"a": {File: 1 << 20}}}}}
	m.Reconciled(statusOf(mixedResult()), 3*time.Second, noon, noon.Add(time.Minute))
	m.Reconciled(statusOf(reconcile.Result{Report: apply.Report{ControlPlane: sizes, Rollout: rollout.Summary{}}}), time.Second, noon, noon.Add(time.Minute))
	m.SetStatus(status.Status{Name: ha, Sync: status.Synced, Health: health.Report{State: health.Down, Etcd: []health.Quorum{
		{Name: "main", Voters: 3, Healthy: 3, Majority: 2}, {Name: "events", Voters: 3, Healthy: 1, Majority: 2},
	}}})
	m.SetBackupTime(ha, "main", noon, 2*time.Hour)
	m.SetBackupVerification(ha, "verified")
	m.SetCertificateExpiry(ha, "authority", noon)
	m.setUpkeep(ha, upkeep.Report{{Kind: upkeep.Image, State: upkeep.Due, Subjects: []string{"a", "b"}}})
	return m
}

func statusOf(r reconcile.Result) status.Status {
	r.Planned.Cluster.Name = ha
	return status.Build(r.StatusInput())
}

// mixedResult returns a reconcile result with steps that are done, waiting, refused and blocked.
func mixedResult() reconcile.Result {
	vpc := topology.Ref{Kind: topology.KindVPC, Name: "a"}
	plan := diff.Plan{Changes: []diff.Change{{Ref: vpc, Effect: diff.Create}}}
	return reconcile.Result{Planned: planning.Planned{Plan: plan}, Report: apply.Report{
		Outcomes: []apply.Outcome{
			{Effect: diff.Create, State: apply.Done, Acted: true},
			{Effect: diff.Roll, State: apply.Waiting, Reason: condition.Of(condition.EtcdHealthUnknown), Verdict: &quorum.Verdict{Answer: quorum.Wait}},
			{Effect: diff.Roll, State: apply.Waiting, Reason: condition.Of(condition.EtcdHealthUnknown), Verdict: &quorum.Verdict{Answer: quorum.Refuse}},
			{Effect: diff.Create, State: apply.Waiting, BlockedBy: vpc},
		},
	}}
}

var update = flag.Bool("update", false, "rewrite the table of docs/reference/metrics.md")

func TestDocumentedMetricsMatchTheRegistry(t *testing.T) {
	families, err := populatedMetrics(t).registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	var rows [][]string
	for _, f := range families {
		if !strings.HasPrefix(f.GetName(), "quorate_") {
			continue
		}
		var labels []string
		for _, l := range f.GetMetric()[0].GetLabel() {
			labels = append(labels, "`"+l.GetName()+"`")
		}
		rows = append(rows, []string{"`" + f.GetName() + "`", strings.ToLower(f.GetType().String()), strings.Join(labels, ", "), f.GetHelp()})
	}
	doctest.Table(t, "../../../docs/reference/metrics.md", "Metrics", rows, *update)
}

func TestOutcomesAreDocumented(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/metrics.md")
	if err != nil {
		t.Fatal(err)
	}
	rows := map[string]bool{}
	for _, m := range regexp.MustCompile("(?m)^\\| `([a-z]+)` \\| [^|]*\\|$").FindAllStringSubmatch(string(page), -1) {
		rows[m[1]] = true
	}
	want := map[string]bool{"locked": true, "error": true, "refused": true, "failed": true, "converged": true, "changed": true, "waiting": true}
	if d := gocmp.Diff(want, rows); d != "" {
		t.Errorf("-code +docs/reference/metrics.md:\n%s", d)
	}
}

func TestReconcileResultMapsToItsOutcome(t *testing.T) {
	forbidden := diff.Plan{Changes: []diff.Change{{Effect: diff.Forbid, Reason: condition.Of(condition.VolumeShrinks)}}}
	acted := apply.Report{Outcomes: []apply.Outcome{{State: apply.Done, Acted: true}}}
	some := diff.Plan{Changes: []diff.Change{{Effect: diff.Create}}}
	for want, r := range map[status.Outcome]reconcile.Result{
		status.OutcomeLocked:    {Err: fmt.Errorf("lease: %w", lease.ErrHeld)},
		status.OutcomeError:     {Err: errors.New("no credentials")},
		status.OutcomeRefused:   {Planned: planning.Planned{Plan: forbidden}, Report: apply.Report{Outcomes: []apply.Outcome{{State: apply.Failed}}}},
		status.OutcomeFailed:    {Planned: planning.Planned{Plan: some}, Report: apply.Report{Outcomes: []apply.Outcome{{State: apply.Failed}, {State: apply.Done, Acted: true}}}},
		status.OutcomeConverged: {},
		status.OutcomeChanged:   {Planned: planning.Planned{Plan: some}, Report: acted},
		status.OutcomeWaiting:   {Report: apply.Report{NotReady: []condition.Condition{condition.Of(condition.GroupShort)}}},
	} {
		if got := statusOf(r).Reconcile.Outcome; got != want {
			t.Errorf("outcome = %s, want %s, for the result %+v", got, want, r)
		}
	}
}

func TestStepsAndMarginsOfAReconcileAreCounted(t *testing.T) {
	m := populatedMetrics(t)
	for name, c := range map[string]struct{ got, want float64 }{
		"created":                 {testutil.ToFloat64(m.steps.WithLabelValues("create", "done")), 1},
		"what stood behind":       {testutil.ToFloat64(m.steps.WithLabelValues("create", "waiting")), 0},
		"rolls that wait":         {testutil.ToFloat64(m.steps.WithLabelValues("roll", "waiting")), 1},
		"rolls that were refused": {testutil.ToFloat64(m.steps.WithLabelValues("roll", "refused")), 1},
		"waits for the gate":      {testutil.ToFloat64(m.waits.WithLabelValues("EtcdHealthUnknown")), 2},
		"margin of a whole one":   {testutil.ToFloat64(m.quorumMargin.WithLabelValues(ha, "main")), 1},
		"margin without quorum":   {testutil.ToFloat64(m.quorumMargin.WithLabelValues(ha, "events")), -1},
		"without quorum":          {testutil.ToFloat64(m.unhealthyMembers.WithLabelValues(ha, "events")), 2},
		"converged at":            {testutil.ToFloat64(m.converged.WithLabelValues(ha)), float64(noon.Unix())},
		"due at":                  {testutil.ToFloat64(m.due.WithLabelValues(ha)), float64(noon.Unix() + 60)},
		"throttled":               {testutil.ToFloat64(m.awsThrottles.WithLabelValues("EC2", "DescribeVpcs")), 1},
		"spooled":                 {m.countSpooledStatuses(), 3},
	} {
		if c.got != c.want {
			t.Errorf("%s: got %v, want %v", name, c.got, c.want)
		}
	}
}

func TestHealthThatWasNotRefreshedHasNoSeries(t *testing.T) {
	m := populatedMetrics(t)
	m.SetStatus(status.NotReconciled(ha))
	down, unknown := testutil.ToFloat64(m.health.WithLabelValues(ha, "Down")), testutil.ToFloat64(m.health.WithLabelValues(ha, "Unknown"))
	if series := testutil.CollectAndCount(m.quorumMargin) + testutil.CollectAndCount(m.unhealthyMembers); down != 0 || unknown != 1 || series != 0 {
		t.Errorf("got Down = %v, Unknown = %v and %d etcd series; want 0, 1 and 0", down, unknown, series)
	}
}

func TestDriftIsCountedOnlyAfterTheManifestWasApplied(t *testing.T) {
	changes := mixedResult().Planned.Plan.Changes
	for name, c := range map[string]struct {
		planned planning.Planned
		want    float64
	}{
		"a new commit":           {planning.Planned{Plan: diff.Plan{Changes: changes}, Drift: &drift.Report{}}, 0},
		"drift that is put back": {planning.Planned{Plan: diff.Plan{Changes: changes}, Drift: &drift.Report{PreviouslyApplied: true}}, 1},
		"drift that is left":     {planning.Planned{Drift: &drift.Report{PreviouslyApplied: true, Blocked: changes}}, 1},
		"no drift any more":      {planning.Planned{Drift: &drift.Report{PreviouslyApplied: true}}, 0},
	} {
		m := New("")
		m.Reconciled(statusOf(reconcile.Result{Planned: c.planned}), 0, noon, noon)
		if got := testutil.ToFloat64(m.drift.WithLabelValues(ha, "in-place")); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestStandbyExportsNoClusterMetrics(t *testing.T) {
	m := populatedMetrics(t)
	m.SetLeader(false)
	w := httptest.NewRecorder()
	m.Handler().ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/metrics", nil))
	if strings.Contains(w.Body.String(), ha) || !strings.Contains(w.Body.String(), "\nquorate_leading 0\n") {
		t.Errorf("want quorate_leading 0 and no cluster series, got:\n%s", w.Body)
	}
}

func TestForgetRemovesTheSeriesOfACluster(t *testing.T) {
	m := populatedMetrics(t)
	m.Forget(ha)
	w := httptest.NewRecorder()
	m.Handler().ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/metrics", nil))
	if strings.Contains(w.Body.String(), ha) {
		t.Errorf("series of the removed cluster remain:\n%s", w.Body)
	}
	if !strings.Contains(w.Body.String(), `quorate_build_info{version="v1.2.3"} 1`) {
		t.Error("quorate_build_info is missing or has the wrong version")
	}
}

// The values of the class label are known in advance, which bounds its cardinality.
func TestDriftClassLabelHasAFixedSetOfValues(t *testing.T) {
	known := map[string]bool{"in-place": true}
	for _, risk := range slices.DeleteFunc(diff.Risks(), func(r diff.Risk) bool { return r == diff.RiskSecurity }) {
		known[toLabelValue(risk.String())] = true
	}
	families, err := populatedMetrics(t).registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() != "quorate_drift_changes" {
			continue
		}
		for _, metric := range f.GetMetric() {
			for _, l := range metric.GetLabel() {
				if l.GetName() == "class" && !known[l.GetValue()] {
					t.Errorf("unexpected class label %q", l.GetValue())
				}
			}
		}
	}
	if !slices.Equal(slices.SortedFunc(maps.Keys(known), cmp.Compare), []string{"destructive", "in-place", "metadata", "nothing", "quorum-affecting", "rolling"}) {
		t.Errorf("the classes changed to %v; update this test and docs/reference/metrics.md", known)
	}
}
