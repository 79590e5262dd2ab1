package resource

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/topology"
)

func TestInternetGatewayIsCreatedAttachedAndDeleted(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		want := anInternetGateway()
		w.create(t, aDHCPOptions(), aVPC(), want)
		w.create(t, want)
		wantInternetGateway(t, w, want, true)

		want.Tags = want.Tags.With(topology.Tags{"team": "blue"})
		w.update(t, want)
		wantInternetGateway(t, w, want, true)

		w.remove(t, want)
		if left := w.internetGateways(t); len(left) != 0 {
			t.Errorf("still present after deletion: %v", left)
		}
	})
}

func TestDetachedInternetGatewayIsReattached(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		w.create(t, aDHCPOptions(), aVPC(), anInternetGateway())
		_, err := w.env.clients.EC2.DetachInternetGateway(t.Context(), &ec2.DetachInternetGatewayInput{
			InternetGatewayId: aws.String(w.ids[anInternetGateway().Ref()]), VpcId: aws.String(w.ids[aVPC().Ref()]),
		})
		if err != nil {
			t.Fatal(err)
		}
		detached := anInternetGateway()
		detached.VPC = topology.Ref{}
		w.have[detached.Ref()] = detached
		w.update(t, anInternetGateway())
		wantInternetGateway(t, w, anInternetGateway(), true)
	})
}

func TestLostResponseCreatesNoDuplicateInternetGateway(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		w.create(t, aDHCPOptions(), aVPC())
		w.createWithLostResponse(t, "CreateInternetGateway", anInternetGateway())
		w.createWithLostResponse(t, "AttachInternetGateway", anInternetGateway())
		wantInternetGateway(t, w, anInternetGateway(), true)
	})
}

func (w *world) internetGateways(t *testing.T) []ec2types.InternetGateway {
	t.Helper()
	out, err := w.env.clients.EC2.DescribeInternetGateways(t.Context(), &ec2.DescribeInternetGatewaysInput{Filters: ownedFilters(testCluster)})
	if err != nil {
		t.Fatal(err)
	}
	return out.InternetGateways
}

func wantInternetGateway(t *testing.T, w *world, want topology.InternetGateway, attached bool) {
	t.Helper()
	found := w.internetGateways(t)
	if len(found) != 1 {
		t.Fatalf("got %d internet gateways, want 1", len(found))
	}
	if diff := cmp.Diff(want.Tags, tagsOf(found[0].Tags)); diff != "" {
		t.Errorf("tags (-want +got):\n%s", diff)
	}
	got := len(found[0].Attachments) == 1 && aws.ToString(found[0].Attachments[0].VpcId) == w.ids[want.VPC]
	if got != attached {
		t.Errorf("attached = %v, want %v", got, attached)
	}
}
