package controlplane

import (
	"context"
	"strings"
	"testing"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// upgradesKubernetes makes template version 2 a newer minor version.
func upgradesKubernetes(r *Run) {
	for i, c := range r.Plan.Changes {
		want, have := c.Want.(topology.AutoScalingGroup), c.Have.(topology.AutoScalingGroup)
		want.KubernetesVersion, have.KubernetesVersion = "1.35.0", "1.34.2"
		r.Plan.Changes[i].Want, r.Plan.Changes[i].Have = want, have
	}
}

func unconfirmed(r *Run) {
	r.ConfirmCommit = func(context.Context) error { return condition.Wait(condition.Of(condition.CommitUnconfirmed)) }
}

func TestOnlyAnIrreversibleStepThatHasNotBegunWaitsForConfirmation(t *testing.T) {
	s := newScene(t, "2")
	s.adjust = func(r *Run) { upgradesKubernetes(r); unconfirmed(r) }
	if err := s.minutes(10); reasonOf(err).Code != condition.CommitUnconfirmed || len(s.sites["a"].marks) > 0 {
		t.Errorf("the outcome is %v\n%s", err, s.world)
	}
	s.wantVersions("1", "1", "1")

	s.adjust = upgradesKubernetes
	s.halfway()
	s.trouble, s.adjust = trouble{}, func(r *Run) { upgradesKubernetes(r); unconfirmed(r) }
	s.minutes(20)
	s.wantVersions("2", "1", "1")

	s.adjust = unconfirmed
	s.reach(s.all("2"))
}

func (s *scene) wantHaltWithoutRollback(letter string) {
	s.t.Helper()
	s.reach(func() bool { return s.marks(letter).Halt.IsSet() })
	broken := s.sites[letter].id
	reason := reasonOf(s.minutes(30))
	if site := s.sites[letter]; site.id != broken || site.pinned != "2" || !strings.Contains(reason.WithRemedy(), "fix forward") {
		s.t.Errorf("it says %q\n%s", reason, s.world)
	}
}

func TestAFailedKubernetesUpgradeOnlyHalts(t *testing.T) {
	s := newScene(t, "2")
	s.adjust, s.works["2"] = upgradesKubernetes, false
	s.wantHaltWithoutRollback("a")
}

func TestAnUpgradeMakesARolloutInProgressIrreversible(t *testing.T) {
	s := newScene(t, "2")
	s.halfway()
	s.version, s.adjust = "3", upgradesKubernetes
	s.minutes(1)
	if from := s.marks("a").RolledFrom; !from.Irreversible || from.Version != "1" {
		t.Errorf("the tag is %q", from)
	}
}

// The plan shows a new version of etcd only until it is in the state store.
func TestAFailedRolloutAfterAnEtcdUpgradeOnlyHalts(t *testing.T) {
	const path = "backups/etcd/main/control/etcd-cluster-spec"
	s := newScene(t, "2")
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
	r := s.next()
	r.Have, r.Want = withEtcd("3.5.1"), withEtcd("3.6.1")
	r.Plan.Changes = append(r.Plan.Changes, diff.Change{Ref: topology.StoreFile{Path: path}.Ref(), Fields: []diff.FieldChange{{Setting: "etcdVersion"}}})
	unconfirmed(r)
	if err := r.PrepareIrreversible(t.Context()); reasonOf(err).Code != condition.CommitUnconfirmed {
		t.Fatalf("without confirmation the outcome is %v", err)
	}
	r.ConfirmCommit = nil
	if err := r.PrepareIrreversible(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.want = r.Want
	s.reach(func() bool { return len(s.ended) == 2 })
	s.sites["b"].dead = true
	s.wantHaltWithoutRollback("b")
}
