package reconcile

import (
	"testing"

	"github.com/quorate/quorate/desired"
)

type serviceRevisionSource struct {
	Operator
	isRewritten bool
}

func (s serviceRevisionSource) IsInHistory(string, string) bool { return !s.isRewritten }

func (serviceRevisionSource) TracksDrift() bool { return true }

func TestOnlyAServicesNewManifestsMoveItsCommit(t *testing.T) {
	tests := map[string]struct {
		source  Source
		digest  string
		applies bool
		want    string
	}{
		"a commit that changes the cluster moves it": {
			source: serviceRevisionSource{},
			digest: "new",
			want:   "second",
		},
		"an unrelated commit does not": {
			source: serviceRevisionSource{},
			digest: "old",
			want:   "first",
		},
		"a force push that keeps the manifests moves it": {
			source: serviceRevisionSource{isRewritten: true},
			digest: "old",
			want:   "second",
		},
		"a force push whose manifests wait does not": {
			source: serviceRevisionSource{isRewritten: true},
			digest: "new",
			want:   "first",
		},
		"a force push whose manifests are applied moves it": {
			source:  serviceRevisionSource{isRewritten: true},
			digest:  "new",
			applies: true,
			want:    "second",
		},
		"a command does not": {
			source: Operator{},
			digest: "new",
			want:   "first",
		},
	}
	for name, tt := range tests {
		run := reconcileRun{Request: Request{Cluster: desired.Cluster{Digest: tt.digest}, Commit: "second", Source: tt.source}}

		got := run.nextServiceRevision(desired.Revision{Commit: "first", Digest: "old"}, tt.applies)
		if got.Commit != tt.want {
			t.Errorf("%s: commit = %q, want %q", name, got.Commit, tt.want)
		}
	}
}
