package records

import (
	"testing"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/status"
)

func TestManifestsThatLackTheServicesCommitNeedAConfirmation(t *testing.T) {
	batch := desired.Revision{Commit: "add-batch", Digest: "with-batch"}
	tests := map[string]struct {
		saved       desired.Revision // in the settings
		reported    desired.Revision // in the status
		localDigest string
		localCommit string
		want        bool
	}{
		"a service without a commit has nothing to lose": {
			localDigest: "old",
		},
		"a clone that is behind needs it": {
			saved:       batch,
			reported:    batch,
			localDigest: "old",
			localCommit: "first",
			want:        true,
		},
		"other manifests outside a clone need it": {
			saved:       batch,
			localDigest: "edited",
			want:        true,
		},
		"the same manifests outside a clone need none": {
			saved:       batch,
			localDigest: "with-batch",
		},
		"edits in a clone that lacks only an unrelated commit need none": {
			saved:       batch,
			reported:    desired.Revision{Commit: "readme", Digest: "with-batch"},
			localDigest: "edited",
			localCommit: "add-batch",
		},
		"edits in a clone of a rewritten branch need none": {
			saved:       batch,
			reported:    desired.Revision{Commit: "rewritten", Digest: "with-batch"},
			localDigest: "edited",
			localCommit: "rewritten",
		},
		"a commit counts although the service was killed before it stored the status": {
			saved:       batch,
			reported:    desired.Revision{Commit: "first", Digest: "old"},
			localDigest: "old",
			localCommit: "first",
			want:        true,
		},
		"the status counts if the settings are lost": {
			reported:    batch,
			localDigest: "old",
			localCommit: "first",
			want:        true,
		},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			stored := status.Stored{Status: status.Status{Commit: tt.reported.Commit}, Digest: tt.reported.Digest}
			service := newServiceCommit(stored, desired.Settings{Service: tt.saved})

			_, got := service.RequestFor(desired.Cluster{Digest: tt.localDigest}, func(commit string) bool { return commit == tt.localCommit })
			if got != tt.want {
				t.Errorf("needs a confirmation = %t, want %t", got, tt.want)
			}
		})
	}
}

func TestAStaleConfirmationIsForOneSituation(t *testing.T) {
	idFor := func(commit, localDigest string, serial int64) string {
		service := ServiceCommit{Revision: desired.Revision{Commit: commit}, serial: serial}
		request, _ := service.RequestFor(desired.Cluster{Digest: localDigest}, func(string) bool { return false })
		return request.ID
	}

	for event, id := range map[string]string{
		"another commit": idFor("second", "old", 1),
		"a local edit":   idFor("first", "edited", 1),
		"its use":        idFor("first", "old", 2),
	} {
		if id == idFor("first", "old", 1) {
			t.Errorf("the ID still matches after %s", event)
		}
	}
}

func TestManifestsThatLackTheServicesPauseNeedAnotherConfirmation(t *testing.T) {
	for name, tt := range map[string]struct {
		servicePause, localPause string
		want                     bool
	}{
		"the service is paused": {servicePause: "incident", want: true},
		"it is not":             {},
		"the manifests stop the command by themselves": {servicePause: "incident", localPause: "incident"},
	} {
		service := newServiceCommit(status.Stored{}, desired.Settings{Paused: tt.servicePause, Service: desired.Revision{Commit: "pause"}})
		local := desired.Cluster{Digest: "old", Policy: desired.Policy{Paused: tt.localPause}}
		request, got := service.RequestToPassPause(local)
		if got != tt.want {
			t.Errorf("%s: needs a confirmation = %t, want %t", name, got, tt.want)
		}
		if stale, _ := service.RequestFor(local, func(string) bool { return false }); stale.ID == request.ID {
			t.Errorf("%s: the ID for an old clone passes the pause", name)
		}
	}
}
