package actual_test

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/sim/awssim"
)

func TestOnlyAnAnswerToItsIDSaysThatSomethingIsGone(t *testing.T) {
	inBothWorlds(t, func(t *testing.T, w *world) {
		vpc, deleted := w.vpc("172.20.0.0/16", nil), w.vpc("172.21.0.0/16", base(cluster)) // one without a tag
		must[*ec2.DeleteVpcOutput](w)(w.EC2.DeleteVpc(t.Context(), &ec2.DeleteVpcInput{VpcId: &deleted}))
		volume := must[*ec2.CreateVolumeOutput](w)(w.EC2.CreateVolume(t.Context(), &ec2.CreateVolumeInput{AvailabilityZone: &zones[0], Size: aws.Int32(1)}))
		subnet, address := w.subnet(vpc, zones[0], "172.20.0.0/24", base(cluster)), w.elasticIP(base(cluster))
		cases := map[string]bool{
			vpc: false, deleted: true, *volume.VolumeId: false, address: false,
			w.dhcpOptions(vpc, base(cluster)): false, w.internetGateway(vpc, base(cluster)): false, w.routeTable(vpc, nil, base(cluster)): false, w.natGateway(subnet, address, base(cluster)): false,
		}
		for _, prefix := range []string{"vol", "dopt", "igw", "rtb", "nat", "eipalloc"} {
			cases[prefix+"-0123456789abcdef0"] = true
		}
		if w.region == nil { // moto answers with an empty list, where AWS says NatGatewayNotFound
			delete(cases, "nat-0123456789abcdef0")
		}
		for id, want := range cases {
			if got, err := actual.IsResourceGone(t.Context(), w.Clients, id); got != want || err != nil {
				t.Errorf("%s is gone: %v (%v), want %v", id, got, err, want)
			}
		}
		if w.region == nil {
			return
		}
		w.region.SetIntercept(awssim.EveryNth(1, awssim.Deny))
		if gone, err := actual.IsResourceGone(t.Context(), w.Clients, vpc); gone || err == nil {
			t.Errorf("nobody could ask, and it is gone: %v (%v)", gone, err)
		}
	})
}
