package resource

import (
	"errors"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

func TestVPCCIDRIsAssociatedUsedAndDisassociated(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		want := aVPCCIDR()
		w.create(t, aDHCPOptions(), aVPC())
		w.addCIDR(t, want)
		w.addCIDR(t, want)
		if got := w.countAdditionalCIDRs(t); got != 1 {
			t.Fatalf("got %d additional CIDRs, want 1", got)
		}

		subnet := aSubnet("a", "10.1.32.0/20")
		w.create(t, subnet)
		if w.simulated { // moto allows removing a CIDR that contains a subnet
			if err := kindHandlers(w.env)[want.Ref().Kind].remove(t.Context(), want, w.ids); !isWait(err) {
				t.Errorf("removing a CIDR that contains a subnet returned %v, want a wait error", err)
			}
		}
		w.remove(t, subnet)
		w.remove(t, want)
		if got := w.countAdditionalCIDRs(t); got != 0 {
			t.Errorf("got %d additional CIDRs, want 0", got)
		}
	})
}

func TestLostResponseCreatesNoDuplicateVPCCIDR(t *testing.T) {
	w := simulatedWorld(t, testRegion)
	w.create(t, aDHCPOptions(), aVPC())
	w.transport.dropNextResponse("AssociateVpcCidrBlock")
	if err := w.tryCreate(t, aVPCCIDR()); err == nil {
		t.Fatal("the call succeeded, want an error from the dropped response")
	}
	w.settle(t)
	w.create(t, aVPCCIDR())
	if got := w.countAdditionalCIDRs(t); got != 1 {
		t.Errorf("got %d additional CIDRs, want 1", got)
	}
}

// addCIDR associates a CIDR with the VPC and waits until AWS has finished.
func (w *world) addCIDR(t *testing.T, want topology.VPCCIDR) {
	t.Helper()
	if err := w.tryCreate(t, want); err != nil && !isWait(err) {
		t.Fatal(err)
	}
	w.settle(t)
	w.create(t, want)
}

func (w *world) countAdditionalCIDRs(t *testing.T) int {
	t.Helper()
	n := 0
	for _, a := range w.vpcs(t)[0].CidrBlockAssociationSet {
		if a.CidrBlockState.State == ec2types.VpcCidrBlockStateCodeAssociated && aws.ToString(a.CidrBlock) != aVPC().CIDR.String() {
			n++
		}
	}
	return n
}

func isWait(err error) bool {
	_, ok := errors.AsType[*condition.WaitError](err)
	return ok
}
