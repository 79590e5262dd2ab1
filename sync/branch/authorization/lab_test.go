package authorization

import (
	"context"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/test/framework/statetest"
)

const (
	one = "one.example.com"
	two = "two.example.com"

	labRules = `apiVersion: quorate.dev/v1
kind: Rules
environments:
- {name: dev, paths: [dev/**]}
- {name: prod, paths: ["**"], approvals: [{risks: [security], count: 1}]}
`
)

// A lab is a repository without a Git host, so no change has its approvals. Opening SSH is the only one that needs any.
type lab struct {
	t      *testing.T
	dir    string
	branch *manifests.Branch
	check  *Check
	record Record
	// buckets are by state store. running has the digest of each cluster in AWS, and audited its commit in the audit log.
	buckets          map[string]*statetest.Bucket
	running, audited map[string]string
}

// newLab returns a repository whose service has created two clusters in prod.
func newLab(t *testing.T) *lab {
	l := &lab{t: t, dir: t.TempDir(), buckets: map[string]*statetest.Bucket{}, running: map[string]string{}, audited: map[string]string{}}
	l.git("init", "-q", "-b", "main")
	l.write(rules.File, labRules)
	l.write(fileOf(one), manifestOf(one))
	l.write(fileOf(two), manifestOf(two))
	l.commit()

	l.restart()
	if holds := l.poll(); len(holds) > 0 {
		t.Fatalf("the first start holds %v", holds)
	}
	return l
}

func fileOf(cluster string) string { return "prod/" + cluster + "/cluster.yaml" }

func manifestOf(cluster string) string {
	return strings.ReplaceAll(string(examples.HA), "ha.example.com", cluster)
}

func withOpenSSH(manifest string) string {
	return strings.Replace(manifest, "sshAccess:\n  - 10.0.0.0/8", "sshAccess:\n  - 0.0.0.0/0", 1)
}

func withTag(manifest string) string {
	return strings.Replace(manifest, "spec:\n  api:", "spec:\n  cloudLabels: {team: shop}\n  api:", 1)
}

func (l *lab) git(args ...string) {
	l.t.Helper()
	cmd := exec.Command("git", append([]string{"-C", l.dir, "-c", "user.name=bob", "-c", "user.email=bob@example.com"}, args...)...)
	cmd.Env = append(os.Environ(), "GIT_CONFIG_GLOBAL=/dev/null")
	if out, err := cmd.CombinedOutput(); err != nil {
		l.t.Fatalf("git %v: %v\n%s", args, err, out)
	}
}

func (l *lab) write(path, text string) {
	l.t.Helper()
	path = filepath.Join(l.dir, path)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		l.t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		l.t.Fatal(err)
	}
}

func (l *lab) commit(flags ...string) {
	l.git("add", "-A")
	l.git(append([]string{"commit", "-q", "--allow-empty", "-m", "A change"}, flags...)...)
}

func (l *lab) push(path, text string) {
	l.write(path, text)
	l.commit()
}

// restart replaces the service with one that has its record, and an empty mirror.
func (l *lab) restart() {
	l.t.Helper()
	var err error
	if l.branch, err = manifests.OpenBranch(gitrepo.Config{URL: l.dir, Dir: l.t.TempDir()}); err != nil {
		l.t.Fatal(err)
	}
	l.check = New(Config{
		History: l.branch, Reviews: l, Manifests: &manifests.Reader{Repository: l.branch},
		ClusterStore:     l.ClusterStore,
		ChangesExisting:  l.ChangesExisting,
		HasClaimConflict: func(context.Context, desired.Cluster) bool { return false },
		LastAudited:      l.LastAudited,
		OnlyMonitors:     func() bool { return false },
		Record:           l.record,
		Log:              slog.New(slog.DiscardHandler),
	})
}

// poll judges the head, and applies what is not held.
func (l *lab) poll() map[string]Hold {
	l.t.Helper()
	ctx := l.t.Context()
	head, err := l.branch.Head(ctx)
	if err != nil {
		l.t.Fatal(err)
	}

	l.check.IsDue(ctx)
	pass := l.check.Begin(ctx, head.Hash, nil)
	units, err := l.check.cfg.Manifests.At(head.Hash, "")
	if err != nil {
		l.t.Fatal(err)
	}

	holds, record := pass.Finish(ctx, units)
	if record != nil {
		l.record = *record
	}
	for name, cluster := range manifests.Clusters(units) {
		if _, isHeld := holds[name]; !isHeld && l.check.headRules != nil {
			l.running[name], l.audited[name] = cluster.Digest, head.Hash
		}
	}
	return holds
}

func (l *lab) storeOf(cluster string) *state.Store {
	store, _ := l.ClusterStore(l.t.Context(), versionOf(l.t, cluster, manifestOf(cluster)).Cluster)
	return store
}

func versionOf(t *testing.T, name, manifest string) Version {
	t.Helper()
	files := []desired.File{{Name: fileOf(name), Data: []byte(manifest)}}
	clusters, problems := desired.Build(files)
	if len(clusters) != 1 {
		t.Fatal(problems)
	}
	return Version{Cluster: clusters[0], Files: files}
}

func (l *lab) LastAudited(_ context.Context, cluster string) (string, error) {
	return l.audited[cluster], nil
}

func (l *lab) ChangesExisting(_ context.Context, c desired.Cluster) (bool, error) {
	digest, exists := l.running[c.Name]
	return exists && digest != c.Digest, nil
}

func (l *lab) ClusterStore(_ context.Context, c desired.Cluster) (*state.Store, error) {
	if l.buckets[c.StateStore()] == nil {
		l.buckets[c.StateStore()] = &statetest.Bucket{}
	}
	return state.New(l.buckets[c.StateStore()], c.Name+"/"), nil
}

func (*lab) Assess(_ context.Context, base *desired.Cluster, merged desired.Cluster) (assessed Assessment, _ error) {
	isOpen := func(c desired.Cluster) bool { return strings.Contains(c.Documents()[0], `"sshAccess":["0.0.0.0/0"]`) }
	if base == nil || (isOpen(merged) && !isOpen(*base)) {
		assessed.Risks = []diff.Risk{diff.RiskSecurity}
	}
	return assessed, nil
}

func (*lab) FindPull(context.Context, string) (int, error) { return 0, nil }

func (*lab) IsFromPull(context.Context, string, int, string) (bool, error) { return false, nil }

func (*lab) FindApproval(_ context.Context, query Query) (Approval, error) {
	return Approval{Missing: "it needs " + query.Needs.String()}, nil
}
