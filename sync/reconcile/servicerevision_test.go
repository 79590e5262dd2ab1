package reconcile

import (
	"context"
	"slices"
	"testing"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/reconcile/planning"
)

// A historySource is a service whose head has these commits in its history.
type historySource struct {
	Operator
	history     []string
	isConfirmed bool
}

func (s historySource) IsInHistory(_, older string) bool { return slices.Contains(s.history, older) }

func (s historySource) FindRoot(string) string { return s.history[0] }

func (s historySource) IsConfirmed(context.Context, desired.Cluster, string) (bool, error) {
	return s.isConfirmed, nil
}

func (historySource) TracksDrift() bool { return true }

func TestOnlyAServicesNewManifestsMoveItsCommit(t *testing.T) {
	same := historySource{history: []string{"root", "first"}}
	forced := historySource{history: []string{"root"}}
	other := historySource{history: []string{"another root"}}
	confirmed := historySource{history: other.history, isConfirmed: true}

	tests := map[string]struct {
		source  Source
		digest  string
		applies bool
		want    string
		isHeld  bool
	}{
		"a commit that changes the cluster moves it":        {source: same, digest: "new", want: "second"},
		"an unrelated commit does not":                      {source: same, digest: "old", want: "first"},
		"a force push that keeps the manifests moves it":    {source: forced, digest: "old", want: "second"},
		"a force push whose manifests wait does not":        {source: forced, digest: "new", want: "first"},
		"a force push whose manifests are applied moves it": {source: forced, digest: "new", applies: true, want: "second"},
		"another history with the same manifests does not":  {source: other, digest: "old", applies: true, want: "first"},
		"another history with a change is held":             {source: other, digest: "new", want: "first", isHeld: true},
		"another history that is confirmed moves it":        {source: confirmed, digest: "new", applies: true, want: "second"},
		"a command does not":                                {source: Operator{}, digest: "new", want: "first"},
	}
	for name, tt := range tests {
		head := desired.Cluster{Digest: tt.digest}
		run := reconcileRun{Request: Request{Commit: "second", Source: tt.source, Cluster: head}, head: head}
		last := desired.Revision{Commit: "first", Digest: "old", Root: "root"}
		branch, err := run.findLineage(t.Context(), last)
		if err != nil {
			t.Fatal(err)
		}

		if got := run.nextServiceRevision(last, branch, tt.applies); got.Commit != tt.want || got.Root == "" {
			t.Errorf("%s: revision = %+v, want the commit %q and a root", name, got, tt.want)
		}

		var planned planning.Planned
		planned.Accepted = desired.Settings{Digest: "old", Service: last}
		verdict := run.checkHistory(planned, branch)
		if isHeld := verdict != nil && verdict.Reason.Is(condition.HistoryUnrelated); isHeld != tt.isHeld {
			t.Errorf("%s: held = %t, want %t", name, isHeld, tt.isHeld)
		}
	}
}
