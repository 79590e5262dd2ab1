package resource

import (
	"encoding/base64"
	"errors"
	"slices"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// createPrerequisites creates the resources that a launch template and an Auto Scaling group depend on.
func (w *world) createPrerequisites(t *testing.T) (topology.Subnet, topology.SecurityGroup) {
	t.Helper()
	subnet, group := aSubnet("a", "172.20.32.0/19"), aSecurityGroup("masters")
	w.create(t, aDHCPOptions(), aVPC(), anInternetGateway(), subnet, group, aRole(), anInstanceProfile(), aKeyPair(), aTargetGroup())
	return subnet, group
}

func TestLaunchTemplateIsCreatedVersionedAndDeleted(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		_, group := w.createPrerequisites(t)
		want := aLaunchTemplate(group)
		w.create(t, want)
		wantTemplate(t, w, want, "1")

		want.InstanceType, want.Tags = "t3.large", want.Tags.With(topology.Tags{"team": "blue"})
		w.update(t, want)
		wantTemplate(t, w, want, "2")
		want.Tags = aLaunchTemplate(group).Tags
		w.update(t, want)
		wantTemplate(t, w, want, "3")

		w.remove(t, want)
		if left := w.templates(t); len(left) != 0 {
			t.Errorf("still present after deletion: %v", left)
		}
	})
}

func TestCreatingAnExistingTemplateWaitsForTheNextReconcile(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		_, group := w.createPrerequisites(t)
		w.create(t, aLaunchTemplate(group))
		w.env.commit = "another"
		err := w.tryCreate(t, aLaunchTemplate(group))
		if _, waits := errors.AsType[*condition.WaitError](err); !waits {
			t.Errorf("got %v, want a wait error", err)
		}
		wantTemplate(t, w, aLaunchTemplate(group), "1")
	})
}

func TestForeignTemplateIsNotAdopted(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		_, group := w.createPrerequisites(t)
		foreign := aLaunchTemplate(group)
		foreign.Tags = topology.Tags{"team": "red"}
		w.create(t, foreign)
		err := w.tryCreate(t, aLaunchTemplate(group))
		if _, waits := errors.AsType[*condition.WaitError](err); waits || err == nil {
			t.Errorf("got %v, want an error other than a wait", err)
		}
	})
}

func TestLostResponseCreatesNoDuplicateVersion(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		w.skipOnMoto(t, "knows no client tokens")
		_, group := w.createPrerequisites(t)
		want := aLaunchTemplate(group)
		w.createWithLostResponse(t, "CreateLaunchTemplate", want)
		w.have[want.Ref()] = want
		want.InstanceType = "t3.large"
		change := w.change(t, want)
		w.transport.dropNextResponse("CreateLaunchTemplateVersion")
		if _, err := kindHandlers(w.env)[topology.KindLaunchTemplate].update(t.Context(), change, w.ids); err == nil {
			t.Fatal("the call succeeded, want an error from the dropped response")
		}
		w.update(t, want)
		wantTemplate(t, w, want, "2")
	})
}

// A user adds a version with the same content as one that Quorate created earlier at this commit. The next update must create a
// new version: its client token must not return an earlier one.
func TestManualTemplateVersionIsSupersededByANewVersion(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		_, group := w.createPrerequisites(t)
		other := aLaunchTemplate(group)
		other.InstanceType = "m5.large"
		want := aLaunchTemplate(group)
		w.create(t, other)
		for _, version := range []string{"2", "4"} {
			w.have[want.Ref()] = other
			w.update(t, want)
			wantTemplate(t, w, want, version)
			manual, err := w.env.clients.EC2.CreateLaunchTemplateVersion(t.Context(), &ec2.CreateLaunchTemplateVersionInput{
				LaunchTemplateName: aws.String(want.Name), SourceVersion: aws.String("1"), LaunchTemplateData: &ec2types.RequestLaunchTemplateData{InstanceType: "m5.large"},
			})
			if err != nil {
				t.Fatal(err)
			}
			w.ids[latestVersionRef(want.Ref())] = formatVersion(manual.LaunchTemplateVersion.VersionNumber)
		}
	})
}

func TestMissingImageIsReported(t *testing.T) {
	template := aLaunchTemplate()
	if _, _, err := resolveImage(template, topology.Bindings{}, testRegion); err == nil {
		t.Error("resolveImage succeeded for an unknown image, want an error")
	}
	template.Image = "ami-0123456789abcdef0"
	if _, root, err := resolveImage(template, topology.Bindings{}, testRegion); err == nil {
		t.Errorf("got root device %s for an image that AWS does not describe, want an error", root)
	}
}

func (w *world) templates(t *testing.T) []ec2types.LaunchTemplate {
	t.Helper()
	out, err := w.env.clients.EC2.DescribeLaunchTemplates(t.Context(), &ec2.DescribeLaunchTemplatesInput{Filters: ownedFilters(testCluster)})
	if err != nil {
		t.Fatal(err)
	}
	return out.LaunchTemplates
}

// wantTemplate checks the template's latest version. TestAppliedResourcesAreObservedAsDesired compares the full content.
func wantTemplate(t *testing.T, w *world, want topology.LaunchTemplate, version string) {
	t.Helper()
	found := w.templates(t)
	if len(found) != 1 {
		t.Fatalf("got %d templates, want 1", len(found))
	}
	if newest := formatVersion(found[0].LatestVersionNumber); newest != version || w.ids[latestVersionRef(want.Ref())] != version {
		t.Errorf("the latest version is %s in AWS and %s in the bindings, want %s", newest, w.ids[latestVersionRef(want.Ref())], version)
	}
	if got := formatVersion(found[0].DefaultVersionNumber); got != version {
		t.Errorf("the default version is %s, want %s", got, version)
	}
	// moto does not store tags that are added to an existing template.
	if diff := cmp.Diff(want.Tags, tagsOf(found[0].Tags)); diff != "" && w.simulated {
		t.Errorf("tags (-want +got):\n%s", diff)
	}
	out, err := w.env.clients.EC2.DescribeLaunchTemplateVersions(t.Context(), &ec2.DescribeLaunchTemplateVersionsInput{
		LaunchTemplateId: found[0].LaunchTemplateId, Versions: []string{version},
	})
	if err != nil {
		t.Fatal(err)
	}
	data := out.LaunchTemplateVersions[0].LaunchTemplateData
	if got := string(data.InstanceType); got != want.InstanceType {
		t.Errorf("the instance type is %s, want %s", got, want.InstanceType)
	}
	if text, err := base64.StdEncoding.DecodeString(aws.ToString(data.UserData)); err != nil || string(text) != want.UserData {
		t.Errorf("user data = %q (error %v), want that of the desired template", text, err)
	}
	if n := len(data.BlockDeviceMappings); n != len(want.BlockDevices) {
		t.Errorf("got %d block devices, want %d", n, len(want.BlockDevices))
	}
	for _, resourceType := range []ec2types.ResourceType{ec2types.ResourceTypeInstance, ec2types.ResourceTypeVolume, ec2types.ResourceTypeNetworkInterface} {
		if !slices.ContainsFunc(data.TagSpecifications, func(s ec2types.LaunchTemplateTagSpecification) bool {
			return s.ResourceType == resourceType && cmp.Equal(want.Tags, tagsOf(s.Tags))
		}) {
			t.Errorf("the template does not apply the desired tags to resources of type %s", resourceType)
		}
	}
}
