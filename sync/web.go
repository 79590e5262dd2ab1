package sync

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/render"
	"github.com/quorate/quorate/sync/checkup"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/view/audit"
	"github.com/quorate/quorate/sync/view/metrics"
	"github.com/quorate/quorate/sync/view/web"
)

// WebConfig says where the UI, the health probes and the metrics are served, and to whom.
type WebConfig struct {
	// Address is where to listen, such as ":8081"; empty for nowhere.
	Address string
	// PublicURL, if set, makes statuses and notifications link to the UI.
	PublicURL *url.URL
	// HostNames are further names that browsers may use, besides that of PublicURL.
	HostNames []string
	// SignIn is nil if only this host may see the UI.
	SignIn *web.SignIn
}

// startWebServer starts before the state directory is locked: a standby is alive, and not ready.
func (s *Service) startWebServer() (stop func(), err error) {
	cfg := s.cfg.Web
	if cfg.Address == "" {
		return func() {}, nil
	}
	listener, err := net.Listen("tcp", cfg.Address)
	if err != nil {
		return nil, fmt.Errorf("listen for --listen: %w", err)
	}
	s.log.Info("showing health, metrics and pages", "address", listener.Addr().String())
	s.cfg.Listeners.OnListen("http://" + listener.Addr().String())
	s.elector.Web.SetHandler(s.WebHandler(serviceNames(listener.Addr())...))
	return serveHTTP(context.Background(), listener, &s.elector.Web), nil // until the last reconcile has finished
}

// WebHandler serves the UI, its API, the health probes and the metrics. hostNames are added to those of [WebConfig].
func (s *Service) WebHandler(hostNames ...string) http.Handler {
	cfg := s.cfg.Web
	return web.Handler(web.Config{
		Health: s.health, Board: s.board, Plans: s.plans, Metrics: s.metrics.Handler(), Public: cfg.PublicURL,
		SignIn: cfg.SignIn, Check: s.RequestCheck, Names: slices.Concat(hostNames, cfg.HostNames),
		Pause: s.pauseButton((*state.Store).SetPause), Resume: s.pauseButton((*state.Store).Resume),
	})
}

// serviceNames are the suffixes of Kubernetes service names, unless the address is loopback: the network that a laptop
// is on could make up such a name.
func serviceNames(address net.Addr) []string {
	if at, ok := address.(*net.TCPAddr); ok && at.IP.IsLoopback() {
		return nil
	}
	return []string{".svc", ".svc.cluster.local"}
}

// collectExpiryMetrics records the age of backups and the expiry of certificates, as quorate check finds them.
func (s *Service) collectExpiryMetrics(c desired.Cluster, planned reconcile.Planned) {
	ctx := context.Background() // each request has its own timeout
	sources, err := s.access.Sources(ctx, c)
	if err != nil {
		return // the next reconcile reports it
	}
	sources.Plan = func(context.Context, desired.Cluster) (reconcile.Planned, error) { return planned, nil }
	others := slices.DeleteFunc(checkup.Checks(), func(check string) bool { return check == "backups" || check == "certificates" })
	facts, err := sources.Gather(ctx, c, others...)
	if err != nil {
		return
	}
	for _, copied := range facts.Copies {
		if copied.Backup.Known() && copied.Snapshot.Known() {
			s.metrics.Backup(c.Name, copied.Etcd, slices.MaxFunc([]time.Time{copied.Backup.Value, copied.Snapshot.Value}, time.Time.Compare))
		}
	}
	for kind, end := range facts.Ends() {
		s.metrics.Certificate(c.Name, kind, end)
	}
}

// standBy shows that another service leads. The reason is why this one is not ready; empty if it is.
func (s *Service) standBy(reason string) {
	s.health.StandBy(reason)
	s.metrics.Leads(false)
}

func (s *Service) showLeading(repos []*repository) {
	s.health.Begin()
	s.metrics.Leads(true)
	var spools []metrics.Spool
	for _, r := range repos {
		spools = append(spools, r.spool)
	}
	s.metrics.Watch(spools...)
	if err := s.board.Open(); err != nil {
		s.log.Warn("the UI may lack earlier reconciles", "error", err)
	}
}

// auditor writes to the audit log and to the UI; nil for a plan-only service, which has nothing to record.
func (r *repository) auditor() audit.Recorder {
	if r.service.cfg.PlanOnly {
		return nil
	}
	return rolloutRecorder{r.service.board.Trail(r.auditLog, func(commit string) string { return r.describeCommit(commit).Subject }), r.rollouts}
}

// reportAuditPush shows in the UI, the API and the metrics how the last push of the audit log ended.
func (r *repository) reportAuditPush(pending int, err error) {
	var failure condition.Condition
	if err != nil {
		failure = condition.Of(condition.AuditLogNotPushed, "records", printable.Count(pending, "record"), "why", err)
	}
	r.service.metrics.SetUnpushedAuditRecords(r.Name, pending)
	r.service.board.SetAuditFailure(r.Name, failure)
}

// withLinks adds links to the UI to statuses, if it has a public URL.
func (s *Service) withLinks(next commitstatus.Poster) commitstatus.Poster {
	if s.cfg.Web.PublicURL == nil {
		return next
	}
	return web.Linked{Next: next, Public: s.cfg.Web.PublicURL}
}

// publishPlan stores the page of a pull request's plan, and returns its public URLs, if any.
func (s *Service) publishPlan(p render.Page) (one, all string) {
	if s.cfg.Web.Address == "" {
		return "", ""
	}
	s.plans.Keep(p)
	if s.cfg.Web.PublicURL == nil {
		return "", ""
	}
	return web.PlanPages(s.cfg.Web.PublicURL, p.Head, p.Cluster)
}

// describeCommit leaves author and subject empty if they cannot be read.
func (r *repository) describeCommit(commit string) web.Commit {
	if commit == "" {
		return web.Commit{} // and do not wait for a mirror that is being fetched
	}
	author, subject, _ := r.git.About(commit)
	return web.Commit{Hash: commit, Subject: subject, Author: author}
}
