package sync

import (
	"cmp"
	"context"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"testing"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/kubeclient"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/branch"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/report/audit"
	"github.com/quorate/quorate/sync/report/commits"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/test/framework/statetest"
)

// fakes replace what a term reaches outside the process: Git, the Git host, the audit log and the clusters.
type fakes struct {
	session *state.Session
	// repository is nil for the real mirror.
	repository manifests.Repository
	poster     commitstatus.Poster
	posted     commits.Posted
	// auditor may be nil.
	auditor audit.Recorder
	run     func(context.Context, reconcile.Request) reconcile.Result
	plan    func(context.Context, desired.Cluster) (planning.Planned, error)
}

// openFakeTerm opens the term of a plan-only service, which needs no lease and no approvals. Its state stores are empty, so it hands
// every removed cluster back.
func openFakeTerm(t testing.TB, cfg Config, outside fakes) *term {
	t.Helper()
	t.Setenv("AWS_ACCESS_KEY_ID", "test")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "test")
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	t.Setenv("AWS_CA_BUNDLE", "")

	cfg.PlanOnly = true
	cfg.Repository.Git.URL = cmp.Or(cfg.Repository.Git.URL, "/srv/git/clusters")
	cfg.Access.Environment = access.Environment{
		HTTP:       &http.Client{Transport: emptyBuckets{}},
		Kops:       struct{ access.Kops }{},
		Kubernetes: func(string) *kubeclient.Cluster { return nil },
	}
	s := newService(t, cfg)
	opened := must(s.openTerm(t.Context(), outside.session))
	if outside.repository == nil {
		outside.repository = opened.git
	}

	reader := &manifests.Reader{Repository: outside.repository, Path: cfg.Repository.Path, Owner: opened.fleet.Owner, Parallel: runtime.GOMAXPROCS(0)}
	opened.branch = branch.New(branch.Config{
		Repository:      outside.repository,
		Manifests:       reader,
		Shard:           cfg.Shard,
		TrustedKeysFile: cfg.Repository.TrustedKeysFile,
		LastHead:        must(outside.session.Open("head.json")),
		Log:             s.log,
	})
	opened.out.Commits = commits.New(commits.Config{
		Poster:    outside.poster,
		Posted:    outside.posted,
		Shard:     cfg.Shard,
		Manifests: reader,
		Promotion: opened.promotion,
		Auditor:   outside.auditor,
		Plan:      outside.plan,
		Log:       s.log,
	})
	opened.out.Records.Recorder = outside.auditor
	opened.runReconciler = outside.run
	return opened
}

// emptyBuckets answers every request to AWS as S3 does for a bucket without objects.
type emptyBuckets struct{}

func (emptyBuckets) RoundTrip(request *http.Request) (*http.Response, error) {
	response := httptest.NewRecorder()
	response.Header().Set("X-Amz-Bucket-Region", "us-east-1")
	if isForObject := strings.HasSuffix(request.URL.Path, ".json"); isForObject || request.Method == http.MethodPost {
		response.WriteHeader(http.StatusNotFound)
		response.WriteString("<Error><Code>NoSuchKey</Code></Error>")
	}
	return response.Result(), nil
}

// reconcileQueued runs the reconciles that a term queues, for a test that polls by itself.
func reconcileQueued(t testing.TB, opened *term) *term {
	go opened.reconcileInTurn()
	t.Cleanup(opened.fleet.Close)
	return opened
}

// openRealTerm opens a term of a service without any fake.
func openRealTerm(t *testing.T, cfg Config) *term {
	t.Helper()
	s := newService(t, cfg)
	return must(s.openTerm(t.Context(), statetest.Session(t, s.cfg.StateDir)))
}
