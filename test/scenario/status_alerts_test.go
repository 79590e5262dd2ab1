//go:build integration

package scenario

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/report/metrics"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/sync/status/upkeep"
	"github.com/quorate/quorate/test/framework/testprocess"
)

// A scraper records the metrics of services once a minute, like Prometheus.
type scraper struct {
	at        time.Time
	services  []*metrics.Metrics
	recording strings.Builder
}

func newScraper(at time.Time) *scraper {
	s := &scraper{at: at, services: []*metrics.Metrics{metrics.New("")}}
	s.services[0].SetLeader(true)
	s.recordBackup()
	return s
}

// recordBackup records an etcd backup at the current time, and a certificate that is far from expiry.
func (s *scraper) recordBackup() {
	s.services[0].SetBackupTime(clusterName, "main", s.at, 2*time.Hour)
	s.services[0].SetCertificateExpiry(clusterName, "authority", s.at.AddDate(10, 0, 0))
}

// recordResult records the result of a reconcile, for a service that checks for drift every ten minutes.
func (s *scraper) recordResult(r reconcile.Result) {
	if r.Status.Sync == "" {
		r.Planned.Cluster.Name = clusterName
		r.Health.State = health.Healthy
		r.Status = status.Build(r.StatusInput())
	}
	s.services[0].SetStatus(r.Status)
	s.services[0].Reconciled(r.Status, time.Second, s.at, s.at.Add(10*time.Minute))
}

func (s *scraper) scrape() {
	for i, m := range s.services {
		w := httptest.NewRecorder()
		m.Handler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
		fmt.Fprintf(&s.recording, "# scrape %d service-%d\n%s", s.at.Unix(), i, w.Body)
	}
	s.at = s.at.Add(time.Minute)
}

// firingAlerts returns the names of the chart's alerts that Prometheus fires for the recorded metrics.
func (s *scraper) firingAlerts(t *testing.T) []string {
	t.Helper()
	firing := exec.CommandContext(t.Context(), testprocess.Require(t, "prometheus/firing"), "../../charts/quorate/rules.yaml")
	firing.Stdin = strings.NewReader(s.recording.String())
	output, err := firing.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	t.Logf("%s", output)
	var names []string
	for line := range strings.Lines(string(output)) {
		names = append(names, strings.Fields(line)[1])
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// runAndScrape reconciles, records a backup and scrapes the metrics once a minute.
func (n *scenario) runAndScrape(s *scraper, minutes int) {
	n.Helper()
	for range minutes {
		n.reconcile()
		s.recordBackup()
		s.recordResult(n.last)
		s.scrape()
		n.advanceMinute()
	}
}

// TestClusterIncidentsFireTheExpectedAlerts simulates cluster incidents, and evaluates the alert rules with Prometheus's own code.
// Exactly the expected alerts must fire.
func TestClusterIncidentsFireTheExpectedAlerts(t *testing.T) {
	t.Parallel()
	testprocess.Require(t, "prometheus/firing")
	failBootsIn := func(zones ...string) func(awssim.Launch) bool {
		return func(l awssim.Launch) bool { return !slices.Contains(zones, l.Zone) }
	}
	loseZones := func(n *scenario, zones ...string) {
		for i := range zones {
			zones[i] = "us-east-1" + zones[i]
		}
		n.sim.region.SetBootHook(failBootsIn(zones...))
		for _, zone := range zones {
			n.terminate(n.instanceOf(controlPlaneGroup(zone[len(zone)-1:])))
		}
	}
	for name, tc := range map[string]struct {
		manifest string
		begin    func(n *scenario)
		want     []string
	}{
		"every instance is replaced":              {small, func(n *scenario) { n.commitManifest(newerImage, "newer") }, nil},
		"an instance ends, and another one comes": {small, func(n *scenario) { n.terminate(n.instanceOf(controlPlaneGroup("b"))) }, nil},
		"a zone boots nothing any more":           {small, func(n *scenario) { loseZones(n, "b") }, []string{"QuorateBlocked", "QuorateDegraded"}},
		"two zones boot nothing any more":         {small, func(n *scenario) { loseZones(n, "b", "c") }, []string{"QuorateBlocked", "QuorateDown"}},
		"an image does not boot": {small, func(n *scenario) {
			n.sim.region.SetBootHook(failBootsOfVersion(2))
			n.commitManifest(newerImage, "newer")
		}, []string{"QuorateBlocked"}},
		"a manifest asks for what cannot be": {small, func(n *scenario) {
			n.commitManifest(strings.ReplaceAll(small, "172.20.", "172.24."), "moves house")
		}, []string{"QuorateBlocked"}},
		"somebody changes it by hand, and it is left": {withDriftPolicy("report"), func(n *scenario) {
			driftCases[slices.IndexFunc(driftCases, func(dc driftCase) bool { return dc.risk == "in place" })].inject(n)
		}, []string{"QuorateBlocked", "QuorateDrift"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newDriftScenario(t, tc.manifest)
				want := append(slices.Clone(tc.want), "QuorateUpgradeDue") // the channel has a newer patch release than these manifests
				s := newScraper(time.Now())
				n.runAndScrape(s, 5)
				tc.begin(n)
				n.runAndScrape(s, 100)
				if tc.want == nil {
					n.until("it has come to its end", 3*time.Hour, n.isConverged)
				}
				if d := cmp.Diff(want, s.firingAlerts(t)); d != "" {
					t.Errorf("alerts (-want +got):\n%s\nreported reasons:\n%s", d, strings.Join(n.reasons, "\n"))
				}
			})
		})
	}
}

// TestServiceProblemsFireTheExpectedAlerts covers problems that do not involve a change to the cluster.
func TestServiceProblemsFireTheExpectedAlerts(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		minute func(s *scraper) // called once a minute for three hours
		want   []string
	}{
		"all is well":                 {func(s *scraper) { s.recordBackup(); s.recordResult(reconcile.Result{}) }, nil},
		"etcd is not backed up":       {func(s *scraper) { s.recordResult(reconcile.Result{}) }, []string{"QuorateBackupOld"}},
		"it hangs":                    {func(s *scraper) { s.recordBackup() }, []string{"QuorateNotReconciled"}},
		"nobody leads":                {func(s *scraper) { s.services[0].SetLeader(false) }, []string{"QuorateNoLeader"}},
		"it is gone":                  {func(s *scraper) { s.services[0] = metrics.New("") }, []string{"QuorateNoLeader"}},
		"AWS refuses the credentials": {func(s *scraper) { s.recordBackup(); s.recordResult(reconcile.Result{Err: errors.New("refused")}) }, []string{"QuorateFailing"}},
		"a certificate ends soon": {func(s *scraper) {
			s.recordBackup()
			s.recordResult(reconcile.Result{})
			s.services[0].SetCertificateExpiry(clusterName, "api-server", s.at.AddDate(0, 0, 20))
		}, []string{"QuorateCertificateEnds"}},
		"a backup is corrupt": {func(s *scraper) {
			s.recordBackup()
			s.recordResult(reconcile.Result{})
			s.services[0].SetBackupVerification(clusterName, "corrupt")
		}, []string{"QuorateBackupCorrupt"}},
		"backups cannot be verified": {func(s *scraper) {
			s.recordBackup()
			s.recordResult(reconcile.Result{})
			s.services[0].SetBackupVerification(clusterName, "failed")
		}, []string{"QuorateBackupUnverified"}},
		"two lead": {func(s *scraper) {
			s.recordBackup()
			s.recordResult(reconcile.Result{})
			if len(s.services) == 1 {
				s.services = append(s.services, metrics.New(""))
				s.services[1].SetLeader(true)
			}
		}, []string{"QuorateTwoLeaders"}},
		"pull requests cannot be reviewed": {func(s *scraper) {
			s.recordBackup()
			s.recordResult(reconcile.Result{})
			s.services[0].SetReviewsFailing(true)
		}, []string{"QuorateReviewsFailing"}},
		"nobody hears of commits": {func(s *scraper) {
			s.recordBackup()
			s.recordResult(reconcile.Result{})
			s.services[0].SetSpool(nonEmptySpool{})
		}, []string{"QuorateStatusesUnposted"}},
		"the audit log cannot be pushed": {func(s *scraper) {
			s.recordBackup()
			s.recordResult(reconcile.Result{})
			s.services[0].SetUnpushedAuditRecords(1)
		}, []string{"QuorateAuditLogNotPushed"}},
		"AWS throttles": {func(s *scraper) {
			s.recordBackup()
			s.recordResult(reconcile.Result{})
			for i := range 5 {
				s.services[0].RecordAWSCall("EC2", "DescribeInstances", i == 0)
			}
		}, []string{"QuorateThrottled"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newScraper(time.Date(2026, 11, 21, 3, 0, 0, 0, time.UTC))
			s.recordResult(reconcile.Result{})
			s.scrape()
			for range 180 {
				tc.minute(s)
				s.scrape()
			}
			if d := cmp.Diff(tc.want, s.firingAlerts(t)); d != "" {
				t.Errorf("alerts (-want +got):\n%s", d)
			}
		})
	}
}

func TestWhatIsDueFiresTheExpectedAlerts(t *testing.T) {
	t.Parallel()
	start := time.Date(2026, 11, 21, 3, 0, 0, 0, time.UTC)

	for name, tc := range map[string]struct {
		item upkeep.Item
		want []string
	}{
		"it is current":          {upkeep.Item{Kind: upkeep.Kubernetes, State: upkeep.Current}, nil},
		"a custom image":         {upkeep.Item{Kind: upkeep.Image, State: upkeep.Unchecked}, nil},
		"a newer image":          {upkeep.Item{Kind: upkeep.Image, State: upkeep.Due}, []string{"QuorateUpgradeDue"}},
		"a deprecated version":   {upkeep.Item{Kind: upkeep.Kubernetes, State: upkeep.Deprecated}, []string{"QuorateUpgradeRequired"}},
		"a required kops":        {upkeep.Item{Kind: upkeep.Kops, State: upkeep.Required}, []string{"QuorateUpgradeRequired"}},
		"a channel that is down": {upkeep.Item{Kind: upkeep.Kubernetes, State: upkeep.Unknown}, []string{"QuorateUpgradesUnknown"}},
		"a CA": {
			upkeep.Item{Kind: upkeep.Authority, State: upkeep.Due, Expires: start.Add(upkeep.AuthorityNotice.Due)},
			[]string{"QuorateCertificateEnds"},
		},
		"the certificates of a node": {
			upkeep.Item{Kind: upkeep.NodeCertificates, State: upkeep.Due, Expires: start.Add(upkeep.NodeNotice.Due)},
			[]string{"QuorateCertificateEnds"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newScraper(start)
			in := status.Input{Health: health.Report{State: health.Healthy}, Upkeep: upkeep.Report{tc.item}}
			in.Cluster.Name = clusterName

			for range 180 {
				s.recordBackup()
				s.recordResult(reconcile.Result{Status: status.Build(in)})
				s.scrape()
			}
			if d := cmp.Diff(tc.want, s.firingAlerts(t)); d != "" {
				t.Errorf("alerts (-want +got):\n%s", d)
			}
		})
	}
}

func TestAlertsTellOneWorkerFromMany(t *testing.T) {
	for name, tc := range map[string]struct {
		failed  int // of 100 workers
		downFor time.Duration
		want    []string
	}{
		"some workers are always down for a moment": {
			failed:  3,
			downFor: time.Minute,
		},
		"one worker stays down": {
			failed:  1,
			downFor: time.Hour,
			want:    []string{"QuorateDegraded"},
		},
		"half of the workers stay down": {
			failed:  50,
			downFor: time.Hour,
			want:    []string{"QuorateDegraded", "QuorateManyWorkersDown"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScraper(time.Date(2026, 11, 21, 3, 0, 0, 0, time.UTC))
			for range 30 {
				finding := condition.Of(condition.WorkerDown)
				finding.Cases = slices.Repeat([]condition.Case{{Since: s.at.Add(-tc.downFor)}}, tc.failed)
				report := health.Report{State: health.Degraded, Findings: []condition.Condition{finding}, Workers: 100, ObservedAt: s.at}

				s.services[0].SetStatus(status.Status{Name: clusterName, Health: report})
				s.scrape()
			}

			if d := cmp.Diff(tc.want, s.firingAlerts(t)); d != "" {
				t.Errorf("alerts (-want +got):\n%s", d)
			}
		})
	}
}

// nonEmptySpool is a spool that contains one status.
type nonEmptySpool struct{}

func (nonEmptySpool) Len() int { return 1 }
