package resource

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/topology"
)

func TestKeyPairIsCreatedUpdatedAndDeleted(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		want := aKeyPair()
		w.createWithLostResponse(t, "ImportKeyPair", want)
		w.create(t, want)
		wantKeyPair(t, w, want)

		want.Tags = want.Tags.With(topology.Tags{"team": "blue"})
		w.update(t, want)
		wantKeyPair(t, w, want)

		w.remove(t, want)
		if left := w.keyPairs(t); len(left) != 0 {
			t.Errorf("still present after deletion: %v", left)
		}
	})
}

func TestForeignKeyPairIsNotAdopted(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		foreign := aKeyPair()
		foreign.Tags = topology.Tags{"team": "red"}
		w.create(t, foreign)
		if err := w.tryCreate(t, aKeyPair()); err == nil {
			t.Error("create adopted a foreign key pair, want an error")
		}
		wantKeyPair(t, w, foreign)
	})
}

func (w *world) keyPairs(t *testing.T) []ec2types.KeyPairInfo {
	t.Helper()
	out, err := w.env.clients.EC2.DescribeKeyPairs(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	return out.KeyPairs
}

func wantKeyPair(t *testing.T, w *world, want topology.KeyPair) {
	t.Helper()
	found := w.keyPairs(t)
	if len(found) != 1 {
		t.Fatalf("got %d key pairs, want 1", len(found))
	}
	got := topology.KeyPair{Name: aws.ToString(found[0].KeyName), PublicKey: want.PublicKey, Tags: tagsOf(found[0].Tags), Ownership: want.Ownership}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("key pair (-want +got):\n%s", diff)
	}
	if aws.ToString(found[0].KeyFingerprint) == "" {
		t.Error("the key pair has no fingerprint")
	}
}

func TestKeyPairOfAnotherOwnerIsNotRecordedAsCreated(t *testing.T) {
	w := simulatedWorld(t, testRegion)
	foreign := aKeyPair()
	foreign.Tags = topology.Tags{"team": "red"}
	w.create(t, foreign)
	delete(w.ids, foreign.Ref())
	if err := w.tryCreate(t, aKeyPair()); err == nil {
		t.Error("the name conflict is not reported")
	}
	if id, recorded := w.ids[foreign.Ref()]; recorded {
		t.Errorf("the foreign key pair is recorded as %s, want no ID", id)
	}
}
