package apply

import (
	"context"
	"strings"
	"testing"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// upgradesKubernetes makes the plan upgrade Kubernetes to the next minor version.
func upgradesKubernetes(r *run) {
	for i, c := range r.Plan.Changes {
		want, have := c.Want.(topology.AutoScalingGroup), c.Have.(topology.AutoScalingGroup)
		want.KubernetesVersion, have.KubernetesVersion = "1.35.0", "1.34.2"
		r.Plan.Changes[i].Want, r.Plan.Changes[i].Have = want, have
	}
}

func unconfirmed(r *run) {
	r.ConfirmCommit = func(context.Context) error { return condition.Wait(condition.Of(condition.CommitUnconfirmed)) }
}

func TestOnlyAnIrreversibleStepThatHasNotBegunWaitsForConfirmation(t *testing.T) {
	s := newScenario(t, "2")
	s.adjust = func(r *run) { upgradesKubernetes(r); unconfirmed(r) }
	if err := s.runMinutes(10); !condition.WaitReason(err).Is(condition.CommitUnconfirmed) || len(s.zones["a"].marks) > 0 {
		t.Errorf("reconcile returned %v, want a wait with CommitUnconfirmed and no tags\n%s", err, s.world)
	}
	s.wantVersions("1", "1", "1")

	s.adjust = upgradesKubernetes
	s.blockMidDrain()
	s.faults, s.adjust = faults{}, func(r *run) { upgradesKubernetes(r); unconfirmed(r) }
	s.runMinutes(20)
	s.wantVersions("2", "1", "1")

	s.adjust = unconfirmed
	s.runUntil(s.convergedTo("2"))
}

func (s *scenario) wantHaltWithoutRollback(letter string) {
	s.t.Helper()
	s.runUntil(func() bool { return s.marks(letter).IsHalted })
	broken := s.zones[letter].id
	reason := condition.WaitReason(s.runMinutes(30))
	if site := s.zones[letter]; site.id != broken || site.pinned != "2" || !strings.Contains(reason.WithRemedy(), "fix forward") {
		s.t.Errorf("reason = %q, want the advice to fix forward, and no rollback\n%s", reason, s.world)
	}
}

func TestAFailedKubernetesUpgradeOnlyHalts(t *testing.T) {
	s := newScenario(t, "2")
	s.adjust, s.goodVersions["2"] = upgradesKubernetes, false
	s.wantHaltWithoutRollback("a")
}

func TestAnUpgradeMakesARolloutInProgressIrreversible(t *testing.T) {
	s := newScenario(t, "2")
	s.blockMidDrain()
	s.version, s.adjust = "3", upgradesKubernetes
	s.runMinutes(1)
	if from := s.marks("a").RolledFrom; !from.Irreversible || from.Version != "1" {
		t.Errorf("RolledFrom = %q, want version 1 and irreversible", from)
	}
}

// The plan shows an etcd upgrade only until the new version is written to the state store.
func TestAFailedRolloutAfterAnEtcdUpgradeOnlyHalts(t *testing.T) {
	const path = "backups/etcd/main/control/etcd-cluster-spec"
	s := newScenario(t, "2")
	withEtcd := func(version string) topology.Topology {
		resources := []topology.Resource{topology.StoreFile{Path: path, Content: `{"etcdVersion": "` + version + `"}`}}
		for _, resource := range s.want.All() {
			resources = append(resources, resource)
		}
		with, err := topology.New(resources...)
		if err != nil {
			t.Fatal(err)
		}
		return with
	}
	r := s.nextRun()
	r.Topology, r.Want = withEtcd("3.5.1"), withEtcd("3.6.1")
	r.Plan.Changes = append(r.Plan.Changes, diff.Change{Ref: topology.StoreFile{Path: path}.Ref(), Fields: []diff.FieldChange{{Setting: "etcdVersion", Have: "3.5.31", Want: "3.6.12"}}})
	unconfirmed(r)
	if err := r.start().prepareEtcdChange(t.Context(), &Outcome{}); !condition.WaitReason(err).Is(condition.CommitUnconfirmed) {
		t.Fatalf("PrepareIrreversible() = %v without confirmation, want a wait with CommitUnconfirmed", err)
	}
	r.plan.in.ConfirmCommit = nil
	if err := r.start().prepareEtcdChange(t.Context(), &Outcome{}); err != nil {
		t.Fatal(err)
	}
	s.want = r.Want
	s.runUntil(func() bool { return len(s.terminated) == 2 })
	s.zones["b"].dead = true
	s.wantHaltWithoutRollback("b")
}
