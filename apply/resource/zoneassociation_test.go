package resource

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/route53"

	"github.com/quorate/quorate/internal/topology"
)

// createForeignVPC creates a VPC that does not belong to the cluster.
func (w *world) createForeignVPC(t *testing.T) string {
	t.Helper()
	out, err := w.env.clients.EC2.CreateVpc(t.Context(), &ec2.CreateVpcInput{CidrBlock: aws.String("10.0.0.0/16")})
	if err != nil {
		t.Fatal(err)
	}
	return aws.ToString(out.Vpc.VpcId)
}

func (w *world) wantAssociatedVPCs(t *testing.T, zone string, want int) {
	t.Helper()
	out, err := w.env.clients.Route53.GetHostedZone(t.Context(), &route53.GetHostedZoneInput{Id: aws.String(zone)})
	if err != nil {
		t.Fatal(err)
	}
	if len(out.VPCs) != want {
		t.Errorf("the zone is associated with %d VPCs, want %d", len(out.VPCs), want)
	}
}

func anAssociation() topology.ZoneAssociation {
	return topology.ZoneAssociation{Zone: topology.HostedZone{Name: "example.org", Private: true}, VPC: aVPC().Ref(), Ownership: topology.Owned}
}

func TestVPCIsAssociatedWithPrivateZone(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		zone := w.createHostedZone(t, "example.org", w.createForeignVPC(t))
		w.create(t, aDHCPOptions(), aVPC(), anAssociation())
		w.wantAssociatedVPCs(t, zone, 2)
		w.skipOnMoto(t, "lists a network once more for each time that it is associated")
		w.createWithLostResponse(t, "AssociateVPCWithHostedZone", anAssociation())
		w.wantAssociatedVPCs(t, zone, 2)
	})
}

func TestVPCIsDisassociatedFromPrivateZone(t *testing.T) {
	w := simulatedWorld(t, testRegion)
	zone := w.createHostedZone(t, "example.org", w.createForeignVPC(t))
	w.create(t, aDHCPOptions(), aVPC(), anAssociation())
	w.remove(t, anAssociation())
	w.wantAssociatedVPCs(t, zone, 1)
}

// AWS requires a private zone to have at least one VPC.
func TestLastVPCOfAPrivateZoneStaysAssociated(t *testing.T) {
	w := simulatedWorld(t, testRegion)
	w.create(t, aDHCPOptions(), aVPC())
	zone := w.createHostedZone(t, "example.org", w.ids[aVPC().Ref()])
	w.create(t, anAssociation())
	w.remove(t, anAssociation())
	w.wantAssociatedVPCs(t, zone, 1)
}

func TestAssociationWithASecondZoneOfTheSameNameFails(t *testing.T) {
	w := simulatedWorld(t, testRegion)
	w.create(t, aDHCPOptions(), aVPC())
	w.createHostedZone(t, "example.org", w.ids[aVPC().Ref()])
	other := w.createHostedZone(t, "example.org", w.createForeignVPC(t))
	if err := w.tryCreate(t, anAssociation()); err == nil {
		t.Error("associating the VPC with a second zone of the same name succeeded, want an error")
	}
	w.wantAssociatedVPCs(t, other, 1)
}
