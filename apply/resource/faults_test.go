package resource

import (
	"os"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/testsize"
)

// Creating a cluster under faults results in the same number of resources of each type as creating it without faults.
func TestAWSFaultsCreateNoDuplicates(t *testing.T) {
	testsize.Large(t)
	baseline := countCreatedResources(t, func(*world) {})
	for name, injectFault := range map[string]func(*world){
		"the first answer of every operation is lost": func(w *world) { w.transport.dropNextResponse(createOperations...) },
		"reads show what was a moment ago":            func(w *world) { w.region.SetStaleReads(5 * time.Second) },
	} {
		t.Run(name, func(t *testing.T) {
			if diff := cmp.Diff(baseline, countCreatedResources(t, injectFault)); diff != "" {
				t.Errorf("resource counts by type (-without faults +with faults):\n%s", diff)
			}
		})
	}
}

// createOperations lists the mutating calls that create a cluster.
var createOperations = []string{
	"CreateDhcpOptions", "CreateVpc", "ModifyVpcAttribute", "AssociateDhcpOptions", "CreateInternetGateway", "AttachInternetGateway",
	"CreateSubnet", "ModifySubnetAttribute", "AllocateAddress", "CreateNatGateway", "CreateRouteTable", "CreateRoute", "AssociateRouteTable",
	"CreateSecurityGroup", "AuthorizeSecurityGroupIngress", "AuthorizeSecurityGroupEgress", "CreateTags",
	"CreateRole", "PutRolePolicy", "CreateInstanceProfile", "AddRoleToInstanceProfile", "CreateVolume",
	"CreateTargetGroup", "ModifyTargetGroupAttributes", "CreateLoadBalancer", "CreateListener",
	"ChangeResourceRecordSets", "CreateLaunchTemplate", "CreateAutoScalingGroup", "EnableMetricsCollection",
}

// countCreatedResources creates a cluster after calling injectFault, and returns the number of resources of each type.
func countCreatedResources(t *testing.T, injectFault func(w *world)) map[string]int {
	t.Helper()
	manifest, err := os.ReadFile("../../desired/testdata/clusters/private.yaml")
	if err != nil {
		t.Fatal(err)
	}
	cluster := clusterOf(t, manifest)
	w := simulatedWorld(t, cluster.Region)
	w.env.cluster = cluster.Name
	injectFault(w)
	w.converge(t, cluster, cluster.Topology)
	if len(w.transport.toDrop) > 0 {
		t.Errorf("these operations were never called: %v", w.transport.toDrop)
	}
	count := map[string]int{}
	for _, item := range w.region.Inventory() {
		count[item.Type]++
	}
	return count
}

// The next reconcile remembers nothing, and AWS does not list the created resources yet.
func TestLostResponseWithStaleReadsCreatesNoDuplicates(t *testing.T) {
	w := simulatedWorld(t, testRegion)
	subnet := aSubnet("utility-a", "172.20.0.0/22")
	w.create(t, aDHCPOptions(), aVPC(), anInternetGateway(), subnet, anElasticIP())
	resources := []topology.Resource{aNATGateway(subnet), aRouteTable(anInternetGateway().Ref()), aVolume()}
	before := len(w.region.Inventory())
	for i, operation := range []string{"CreateNatGateway", "CreateRouteTable", "CreateVolume"} {
		w.createWithLostResponse(t, operation, resources[i])
	}
	if after := len(w.region.Inventory()); after != before+len(resources) {
		t.Errorf("got %d new resources, want %d", after-before, len(resources))
	}
}

// A user deletes resources that were created at the current commit. They are recreated, at the latest when the client token
// expires.
func TestManuallyDeletedResourceIsRecreatedAtTheSameCommit(t *testing.T) {
	w := simulatedWorld(t, testRegion)
	subnet := aSubnet("utility-a", "172.20.0.0/22")
	gateway, table := aNATGateway(subnet), aRouteTable(anInternetGateway().Ref())
	w.create(t, aDHCPOptions(), aVPC(), anInternetGateway(), subnet, anElasticIP(), gateway, table)
	w.settle(t)
	first := map[topology.Ref]string{gateway.Ref(): w.ids[gateway.Ref()], table.Ref(): w.ids[table.Ref()]}
	w.remove(t, gateway)
	w.remove(t, table)
	w.settle(t)

	w.forgetID(gateway)
	w.create(t, gateway)
	w.forgetID(table)
	w.env.now = func() time.Time { return testTime.Add(tokenWindow) }
	w.create(t, table)
	for ref, id := range first {
		if w.ids[ref] == id {
			t.Errorf("%s still has its old ID %s", ref, id)
		}
	}
	wantNATGateway(t, w, gateway)
	wantRouteTable(t, w, table)
}
