package resource

import (
	"errors"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

func TestInstanceProfileIsCreatedUpdatedAndDeleted(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		other := aRole()
		other.Name = "other." + testCluster
		want := anInstanceProfile()
		w.create(t, aRole(), other, want)
		w.create(t, want)
		wantProfile(t, w, want)

		want.Role, want.Tags = other.Ref(), want.Tags.With(topology.Tags{"team": "blue"})
		w.update(t, want)
		wantProfile(t, w, want)
		want.Tags = anInstanceProfile().Tags
		w.update(t, want)
		wantProfile(t, w, want)

		w.remove(t, want)
		_, err := w.env.clients.IAM.GetInstanceProfile(t.Context(), &iam.GetInstanceProfileInput{InstanceProfileName: aws.String(want.Name)})
		if !awscall.IsNotFound(err) {
			t.Errorf("GetInstanceProfile returned error %v, want not found", err)
		}
	})
}

func TestPartiallyCreatedProfileIsCompleted(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		w.create(t, aRole())
		w.createWithLostResponse(t, "CreateInstanceProfile", anInstanceProfile())
		wantProfile(t, w, anInstanceProfile())
		w.remove(t, anInstanceProfile())
		w.createWithLostResponse(t, "AddRoleToInstanceProfile", anInstanceProfile())
		wantProfile(t, w, anInstanceProfile())
	})
}

// The SDK retries AddRoleToInstanceProfile if the response is lost. AWS then reports that the profile already has a role.
func TestAddingARoleWaitsIfTheProfileAlreadyHasOne(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		want := anInstanceProfile()
		w.create(t, aRole(), want)
		profiles := instanceProfiles{w.env}
		err := profiles.setRole(t.Context(), want, nil, aRole().Name)
		if _, waits := errors.AsType[*condition.WaitError](err); !waits {
			t.Errorf("got %v, want a wait error", err)
		}
		wantProfile(t, w, want)
	})
}

func TestForeignProfileIsNotAdopted(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		other := aRole()
		other.Name = "other." + testCluster
		foreign := anInstanceProfile()
		foreign.Role, foreign.Tags = other.Ref(), topology.Tags{"team": "red"}
		w.create(t, aRole(), other, foreign)
		if err := w.tryCreate(t, anInstanceProfile()); err == nil {
			t.Error("create adopted a foreign profile, want an error")
		}
		wantProfile(t, w, foreign)
	})
}

func wantProfile(t *testing.T, w *world, want topology.InstanceProfile) {
	t.Helper()
	out, err := w.env.clients.IAM.GetInstanceProfile(t.Context(), &iam.GetInstanceProfileInput{InstanceProfileName: aws.String(want.Name)})
	if err != nil {
		t.Fatal(err)
	}
	got := topology.InstanceProfile{Name: want.Name, Tags: tagsOfIAM(out.InstanceProfile.Tags), Ownership: want.Ownership}
	for _, role := range out.InstanceProfile.Roles {
		got.Role = ref(topology.KindIAMRole, aws.ToString(role.RoleName))
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("instance profile (-want +got):\n%s", diff)
	}
}
