package discovery_test

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/sim/awssim"
)

func TestResourceIsGoneOnlyIfLookupByIDSaysNotFound(t *testing.T) {
	onSimulatorAndMoto(t, func(t *testing.T, w *world) {
		vpc, deleted := w.createVPC("172.20.0.0/16", nil), w.createVPC("172.21.0.0/16", baseTags(cluster)) // the first has no tags
		must[*ec2.DeleteVpcOutput](w)(w.EC2.DeleteVpc(t.Context(), &ec2.DeleteVpcInput{VpcId: &deleted}))
		volume := must[*ec2.CreateVolumeOutput](w)(w.EC2.CreateVolume(t.Context(), &ec2.CreateVolumeInput{AvailabilityZone: &zones[0], Size: aws.Int32(1)}))
		subnet, address := w.createSubnet(vpc, zones[0], "172.20.0.0/24", baseTags(cluster)), w.allocateElasticIP(baseTags(cluster))
		cases := map[string]bool{
			vpc: false, deleted: true, *volume.VolumeId: false, address: false,
			w.createDHCPOptions(vpc, baseTags(cluster)): false, w.createInternetGateway(vpc, baseTags(cluster)): false, w.createRouteTable(vpc, nil, baseTags(cluster)): false, w.createNATGateway(subnet, address, baseTags(cluster)): false,
		}
		for _, prefix := range []string{"vol", "dopt", "igw", "rtb", "nat", "eipalloc"} {
			cases[prefix+"-0123456789abcdef0"] = true
		}
		if w.region == nil { // moto returns an empty list where AWS returns NatGatewayNotFound
			delete(cases, "nat-0123456789abcdef0")
		}
		for id, want := range cases {
			if got, err := discovery.IsResourceGone(t.Context(), w.Clients, id); got != want || err != nil {
				t.Errorf("IsResourceGone(%s) = %v, %v; want %v", id, got, err, want)
			}
		}
		if w.region == nil {
			return
		}
		w.region.SetIntercept(awssim.EveryNth(1, awssim.Deny))
		if gone, err := discovery.IsResourceGone(t.Context(), w.Clients, vpc); gone || err == nil {
			t.Errorf("IsResourceGone with a denied request = %v, %v; want false and an error", gone, err)
		}
	})
}
