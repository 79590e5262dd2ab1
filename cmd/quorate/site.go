package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/checkup"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/lease"
	"github.com/quorate/quorate/sync/schedule"
	"github.com/quorate/quorate/sync/view/audit"
	"github.com/quorate/quorate/sync/view/metrics"
	"github.com/quorate/quorate/sync/view/review"
	"github.com/quorate/quorate/sync/view/web"
)

// site is what the service shows of itself: health, metrics, and a page for each run. All but its flags is
// nil if nothing is shown.
type site struct {
	listen, public string
	names          []string // besides that of public
	signIn         web.SignIn
	secretFile     string // of the client at the identity provider
	onPages        func(url string)

	base    *url.URL
	health  *web.Health
	board   *web.Board
	plans   *web.Plans
	metrics *metrics.Metrics
}

func (s *site) flags(c *cobra.Command) {
	f := c.Flags()
	f.StringVar(&s.listen, "listen", "", "address for /healthz, /readyz, /metrics and the pages of runs, such as :8081 (default none); health and metrics need no sign-in")
	f.StringVar(&s.public, "public-url", "", "the public address of what --listen shows; statuses then link to the pages of their runs")
	f.StringVar(&s.signIn.Issuer, "oidc-issuer", "", "URL of the identity provider at which viewers sign in; without it, the pages are shown on this host only (docs/pages.md)")
	f.StringVar(&s.signIn.ClientID, "oidc-client-id", "", "name of this service at the identity provider")
	f.StringVar(&s.secretFile, "oidc-client-secret-file", "", "file with its secret there")
	f.StringVar(&s.signIn.GroupsClaim, "oidc-groups-claim", "groups", "claim that lists a user's groups")
	f.StringSliceVar(&s.signIn.Viewers, "viewers", nil, "groups that may see the pages; \"*\" is all who can sign in")
	f.StringSliceVar(&s.signIn.Operators, "operators", nil, "groups that may also press Check now")
	f.StringSliceVar(&s.names, "listen-name", nil, "further name that browsers may ask --listen by, besides localhost, addresses and that of --public-url")
	refuse(c, func() (wrong error) {
		s.base, wrong = publicURL(s.public)
		for _, name := range []string{"public-url", "oidc-issuer", "oidc-client-id", "oidc-client-secret-file", "oidc-groups-claim", "viewers", "operators", "listen-name"} {
			if s.listen == "" && f.Changed(name) {
				wrong = errors.Join(wrong, fmt.Errorf("--%s needs --listen", name))
			}
		}
		return errors.Join(wrong, s.unsigned())
	})
}

// unsigned is what is missing for users to sign in, if they are to.
func (s *site) unsigned() error {
	in, groups := s.signIn, len(s.signIn.Viewers)+len(s.signIn.Operators)
	switch {
	case in.Issuer+in.ClientID+s.secretFile == "" && groups == 0:
		return nil
	case in.Issuer == "" || in.ClientID == "" || s.secretFile == "" || s.public == "":
		return errors.New("sign-in needs --oidc-issuer, --oidc-client-id, --oidc-client-secret-file and --public-url")
	case groups == 0:
		return errors.New("sign-in needs --viewers or --operators, or no one may see the pages")
	}
	return nil
}

// show listens, and lets the site hear of everything. It comes before the state folder is ours: who stands
// by lives, and is not ready.
func (s *serving) show() (hide func(), err error) {
	if s.site.listen == "" {
		return func() {}, nil
	}
	listener, err := net.Listen("tcp", s.site.listen)
	if err != nil {
		return nil, fmt.Errorf("listen for --listen: %w", err)
	}
	s.site.health = web.NewHealth(s.state, s.pace.Poll)
	s.site.board = web.NewBoard(filepath.Join(s.state, "runs"), s.log)
	s.site.plans = web.NewPlans(filepath.Join(s.state, "plans"), s.log)
	s.site.metrics = metrics.New(versionText())
	s.hear()
	s.log.Info("showing health, metrics and pages", "address", listener.Addr().String())
	if s.site.onPages != nil {
		s.site.onPages("http://" + listener.Addr().String())
	}
	s.leader.web.show(web.Handler(web.Config{
		Health: s.site.health, Board: s.site.board, Plans: s.site.plans, Metrics: s.site.metrics.Handler(), Public: s.site.base,
		SignIn: s.site.signingIn(), Check: s.leader.check,
		Names: append(namesAt(listener.Addr()), s.site.names...),
	}))
	return serve(context.Background(), listener, &s.leader.web), nil // until the last reconcile has ended
}

// signingIn is who may see the pages, and how that is found out; nil if only this host may.
func (s site) signingIn() *web.SignIn {
	if s.signIn.Issuer == "" {
		return nil
	}
	s.signIn.Secret = func() (string, error) { return host.ReadSecret(s.secretFile) }
	return &s.signIn
}

// namesAt are what a service is called in Kubernetes, if others than this host can ask for it: no stranger has a
// name that ends so, but the network that a laptop is in may make one up.
func namesAt(address net.Addr) []string {
	if at, ok := address.(*net.TCPAddr); ok && at.IP.IsLoopback() {
		return nil
	}
	return []string{".svc", ".svc.cluster.local"}
}

func publicURL(text string) (*url.URL, error) {
	if text == "" {
		return nil, nil
	}
	u, err := url.Parse(text)
	if err != nil || u.Host == "" || (u.Scheme != "http" && u.Scheme != "https") || u.User != nil || u.RawQuery != "" || u.Fragment != "" {
		return nil, fmt.Errorf("--public-url %q: write an address such as https://quorate.example.com", text)
	}
	return u, nil
}

// hear puts the site behind the existing listener.
func (s *serving) hear() {
	onPlan, progress, onResult, site := s.onPlan, s.progress, s.onResult, s.site
	s.onPlan = func(p reconcile.Planned) {
		site.board.Planned(p)
		if onPlan != nil {
			onPlan(p)
		}
	}
	s.progress = func(cluster string, o apply.Outcome) {
		site.board.Progress(cluster, o)
		progress(cluster, o)
	}
	s.onResult = func(reason schedule.Reason, c desired.Cluster, r reconcile.Result) {
		if reason == schedule.Drift && r.Err == nil {
			s.examine(c, r.Planned)
		}
		if onResult != nil {
			onResult(reason, c, r)
		}
	}
	s.reach.onAnswer = func(a awsapi.Answer) { site.metrics.Called(a.Service, a.Operation, a.Throttled) }
}

// examine keeps the age of backups and the ends of certificates, as quorate check finds them.
func (s *serving) examine(c desired.Cluster, planned reconcile.Planned) {
	ctx := context.Background() // each question has a limit of its own
	sources, err := s.reach.sources(ctx, c)
	if err != nil {
		return // the next reconcile tells
	}
	sources.Plan = func(context.Context, desired.Cluster) (reconcile.Planned, error) { return planned, nil }
	others := slices.DeleteFunc(checkup.Checks(), func(check string) bool { return check == "backups" || check == "certificates" })
	facts, err := sources.Gather(ctx, c, others...)
	if err != nil {
		return
	}
	for _, copied := range facts.Copies {
		if copied.Backup.Known() && copied.Snapshot.Known() {
			s.site.metrics.Backup(c.Name, copied.Etcd, slices.MaxFunc([]time.Time{copied.Backup.Value, copied.Snapshot.Value}, time.Time.Compare))
		}
	}
	for sort, end := range facts.Ends() {
		s.site.metrics.Certificate(c.Name, sort, end)
	}
}

// standBy says that another service leads, and why this one is not ready to follow it; empty if it is.
func (s site) standBy(unready string) {
	if s.health != nil {
		s.health.StandBy(unready)
		s.metrics.Leads(false)
	}
}

// begin says that the state folder is ours, and what is watched.
func (s site) begin(rooms []*watched) error {
	if s.board == nil {
		return nil
	}
	s.health.Begin()
	s.metrics.Leads(true)
	var spools []metrics.Spool
	for _, w := range rooms {
		spools = append(spools, w.spool)
	}
	s.metrics.Watch(spools...)
	return s.board.Open()
}

// auditor is the trail, with the pages behind it; nil for who does nothing that could be told there.
func (w *watched) auditor() audit.Recorder {
	if w.service.planOnly {
		return nil
	}
	if w.service.site.board == nil {
		return w.trail
	}
	return w.service.site.board.Trail(w.trail, func(commit string) string { return w.about(commit).Subject })
}

// linked is the poster, with links to pages if users can follow them.
func (s site) linked(next commitstatus.Poster) commitstatus.Poster {
	if s.base == nil {
		return next
	}
	return web.Linked{Next: next, Public: s.base}
}

// planned keeps the page of a plan, and returns its public URL, if there is one.
func (s site) planned(p review.Page) (one, all string) {
	if s.plans == nil {
		return "", ""
	}
	s.plans.Keep(p)
	if s.base == nil {
		return "", ""
	}
	return web.PlanPages(s.base, p.Head, p.Cluster)
}

// pageOf finds pages for those who are told of them; nil if there is no public URL.
func (s site) pageOf() func(cluster, commit string) string {
	if s.base == nil {
		return nil
	}
	return func(cluster, commit string) string { return web.Page(s.base, cluster, commit) }
}

// turned hears of each turn of the loop around a repository; it has no name before there is one.
func (s site) turned(repository string) {
	if s.health != nil {
		s.health.Turn(repository)
	}
}

// polled hears how a poll of a repository ended.
func (s site) polled(repository string, err error) {
	if s.health != nil && !errors.Is(err, context.Canceled) {
		s.health.Read(repository, err)
	}
}

// about is a commit as the pages tell it; an unreadable message blocks nothing.
func (w *watched) about(commit string) web.Commit {
	author, subject, _ := w.repo.About(commit)
	return web.Commit{Hash: commit, Subject: subject, Author: author}
}

// follows hears which commit counts from now on.
func (w *watched) follows(commit gitrepo.Commit, units map[string]manifests.Unit) {
	if board := w.service.site.board; board != nil {
		board.Follow(w.title(), w.about(commit.Hash), units)
	}
}

// reconciled hears how a reconcile ended.
func (s site) reconciled(cluster string, commit web.Commit, r reconcile.Result, took time.Duration, due time.Time) {
	if s.board == nil {
		return
	}
	s.metrics.Reconciler(cluster, r, took, time.Now(), due)
	s.board.Reconciled(cluster, commit, r)
	if !errors.Is(r.Err, lease.ErrHeld) && !errors.Is(r.Err, context.Canceled) {
		s.health.Observed(cluster, r.Err)
	}
}
