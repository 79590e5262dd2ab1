//go:build integration

package reconcile_test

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
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/testprocess"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/view/metrics"
)

// A scraper is a Prometheus that asks services for their metrics every minute, and keeps what they say.
type scraper struct {
	at        time.Time
	services  []*metrics.Metrics
	recording strings.Builder
}

func newScraper(at time.Time) *scraper {
	s := &scraper{at: at, services: []*metrics.Metrics{metrics.New("")}}
	s.services[0].SetLeader(true)
	s.copied()
	return s
}

// copied says that etcd was backed up just now, and that certificates are far from their end.
func (s *scraper) copied() {
	s.services[0].SetBackupTime(its, "main", s.at)
	s.services[0].SetCertificateExpiry(its, "authority", s.at.AddDate(10, 0, 0))
}

// reconciled hears how a reconcile ended, in a service that checks for drift every ten minutes.
func (s *scraper) reconciled(r reconcile.Result) {
	if r.Status.Sync == "" {
		r.Planned.Cluster.Name = its
		r.Status.Health.State = health.Healthy
		r = r.WithStatus()
	}
	s.services[0].SetStatus(r.Status)
	s.services[0].Reconciled(r.Status, time.Second, s.at, s.at.Add(10*time.Minute))
}

func (s *scraper) minute() {
	for i, m := range s.services {
		w := httptest.NewRecorder()
		m.Handler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
		fmt.Fprintf(&s.recording, "# scrape %d service-%d\n%s", s.at.Unix(), i, w.Body)
	}
	s.at = s.at.Add(time.Minute)
}

// alerts are those of the chart that Prometheus raises on what was scraped.
func (s *scraper) alerts(t *testing.T) []string {
	t.Helper()
	firing := exec.CommandContext(t.Context(), testprocess.Require(t, "prometheus/firing"), "../../charts/quorate/rules.yaml")
	firing.Stdin = strings.NewReader(s.recording.String())
	said, err := firing.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, said)
	}
	t.Logf("%s", said)
	var names []string
	for line := range strings.Lines(string(said)) {
		names = append(names, strings.Fields(line)[1])
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// lives lets so many minutes of a scenario pass under the eyes of the scraper, with a backup in each.
func (n *scenario) lives(s *scraper, minutes int) {
	n.Helper()
	for range minutes {
		n.reconcile()
		s.copied()
		s.reconciled(n.last)
		s.minute()
		n.minute()
	}
}

// TestADayRaisesTheAlertsThatItIsFor lives through bad days in the simulated region, and asks Prometheus's own code which
// alerts they raise. Any other one is as wrong as one that stays away.
func TestADayRaisesTheAlertsThatItIsFor(t *testing.T) {
	testprocess.Require(t, "prometheus/firing")
	boots := func(zones ...string) func(awssim.Launch) bool {
		return func(l awssim.Launch) bool { return !slices.Contains(zones, l.Zone) }
	}
	loses := func(n *scenario, zones ...string) {
		for i := range zones {
			zones[i] = "us-east-1" + zones[i]
		}
		n.sim.region.SetBoots(boots(zones...))
		for _, zone := range zones {
			n.terminate(n.instanceOf(masterIn(zone[len(zone)-1:])))
		}
	}
	for name, day := range map[string]struct {
		manifest string
		begins   func(n *scenario)
		want     []string
	}{
		"every instance is replaced":              {small, func(n *scenario) { n.commits(newer, "newer") }, nil},
		"an instance ends, and another one comes": {small, func(n *scenario) { n.terminate(n.instanceOf(masterIn("b"))) }, nil},
		"a zone boots nothing any more":           {small, func(n *scenario) { loses(n, "b") }, []string{"QuorateBlocked", "QuorateDegraded"}},
		"two zones boot nothing any more":         {small, func(n *scenario) { loses(n, "b", "c") }, []string{"QuorateDown"}},
		"an image does not boot": {small, func(n *scenario) {
			n.sim.region.SetBoots(notVersion(2))
			n.commits(newer, "newer")
		}, []string{"QuorateBlocked"}},
		"a manifest asks for what cannot be": {small, func(n *scenario) {
			n.commits(strings.ReplaceAll(small, "172.20.", "172.24."), "moves house")
		}, []string{"QuorateBlocked"}},
		"somebody changes it by hand, and it is left": {guarded("report"), func(n *scenario) {
			meddlings[slices.IndexFunc(meddlings, func(m meddling) bool { return m.class == "in place" })].do(n)
		}, []string{"QuorateBlocked", "QuorateDrift"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newWatch(t, day.manifest)
				s := newScraper(time.Now())
				n.lives(s, 5)
				day.begins(n)
				n.lives(s, 100)
				if day.want == nil {
					n.until("it has come to its end", 3*time.Hour, n.well)
				}
				if d := cmp.Diff(day.want, s.alerts(t)); d != "" {
					t.Errorf("alerts (-want +got):\n%s\nit was said:\n%s", d, strings.Join(n.said, "\n"))
				}
			})
		})
	}
}

// TestADayOfTheServiceRaisesTheAlertsThatItIsFor checks days on which nothing happens to the cluster.
func TestADayOfTheServiceRaisesTheAlertsThatItIsFor(t *testing.T) {
	for name, day := range map[string]struct {
		minute func(s *scraper) // of three hours
		want   []string
	}{
		"all is well":                 {func(s *scraper) { s.copied(); s.reconciled(reconcile.Result{}) }, nil},
		"etcd is not backed up":       {func(s *scraper) { s.reconciled(reconcile.Result{}) }, []string{"QuorateBackupOld"}},
		"it hangs":                    {func(s *scraper) { s.copied() }, []string{"QuorateNotReconciled"}},
		"nobody leads":                {func(s *scraper) { s.services[0].SetLeader(false) }, []string{"QuorateNoLeader"}},
		"it is gone":                  {func(s *scraper) { s.services[0] = metrics.New("") }, []string{"QuorateNoLeader"}},
		"AWS refuses the credentials": {func(s *scraper) { s.copied(); s.reconciled(reconcile.Result{Err: errors.New("refused")}) }, []string{"QuorateFailing"}},
		"a certificate ends soon": {func(s *scraper) {
			s.copied()
			s.reconciled(reconcile.Result{})
			s.services[0].SetCertificateExpiry(its, "api-server", s.at.AddDate(0, 0, 20))
		}, []string{"QuorateCertificateEnds"}},
		"a backup is corrupt": {func(s *scraper) {
			s.copied()
			s.reconciled(reconcile.Result{})
			s.services[0].SetBackupVerification(its, "corrupt")
		}, []string{"QuorateBackupCorrupt"}},
		"backups cannot be verified": {func(s *scraper) {
			s.copied()
			s.reconciled(reconcile.Result{})
			s.services[0].SetBackupVerification(its, "failed")
		}, []string{"QuorateBackupUnverified"}},
		"two lead": {func(s *scraper) {
			s.copied()
			s.reconciled(reconcile.Result{})
			if len(s.services) == 1 {
				s.services = append(s.services, metrics.New(""))
				s.services[1].SetLeader(true)
			}
		}, []string{"QuorateTwoLeaders"}},
		"nobody hears of commits": {func(s *scraper) {
			s.copied()
			s.reconciled(reconcile.Result{})
			s.services[0].SetSpools(one{})
		}, []string{"QuorateStatusesUnposted"}},
		"the audit log cannot be pushed": {func(s *scraper) {
			s.copied()
			s.reconciled(reconcile.Result{})
			s.services[0].SetUnpushedAuditRecords("", 1)
		}, []string{"QuorateAuditLogNotPushed"}},
		"AWS throttles": {func(s *scraper) {
			s.copied()
			s.reconciled(reconcile.Result{})
			for i := range 5 {
				s.services[0].RecordAWSCall("EC2", "DescribeInstances", i == 0)
			}
		}, []string{"QuorateThrottled"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newScraper(time.Date(2026, 11, 21, 3, 0, 0, 0, time.UTC))
			s.reconciled(reconcile.Result{})
			s.minute()
			for range 180 {
				day.minute(s)
				s.minute()
			}
			if d := cmp.Diff(day.want, s.alerts(t)); d != "" {
				t.Errorf("alerts (-want +got):\n%s", d)
			}
		})
	}
}

// one is a spool with a status in it.
type one struct{}

func (one) Len() int { return 1 }
