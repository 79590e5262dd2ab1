//go:build integration

package scenario

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/google/go-cmp/cmp"
	"golang.org/x/tools/txtar"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/test/framework/testsize"
)

// newBareSim creates a region whose instances run no software. That is enough to create and delete a cluster's resources.
func newBareSim(t *testing.T, region string) *sim {
	t.Helper()
	g := new(sim)
	g.start(t, awssim.Config{Region: region})
	return g
}

// maxReconciles limits the reconciles of [serviceProcess.reconcileUntil].
const maxReconciles = 40

// reconcileUntil reconciles every ten minutes until done returns true, and returns that result.
func (proc *serviceProcess) reconcileUntil(t *testing.T, g *sim, manifest string, done func(reconcile.Result) bool) reconcile.Result {
	t.Helper()
	var result reconcile.Result
	for range maxReconciles {
		result = proc.reconcile(t, g, manifest, "change")
		if result.Err != nil || result.Report.State() == apply.Failed {
			t.Fatalf("reconcile failed: %v: %s", result.Err, result.Report.Reason())
		}
		if done(result) {
			return result
		}
		advance(10 * time.Minute)
	}
	t.Fatalf("not done after %d reconciles: %s", maxReconciles, result.Status.SyncReason().String())
	return result
}

func isCreated(r reconcile.Result) bool { return r.Planned.Plan.Empty() }
func isDeleted(r reconcile.Result) bool { return r.Planned.IsDeleted() }

var (
	networkCIDR = regexp.MustCompile(`networkCIDR: (\S+)`)
	subnetCIDRs = regexp.MustCompile(`\bcidr: ([0-9./]+)`)
	subnetIDs   = regexp.MustCompile(`\bsubnet-[0-9a-f]+\b`)
)

// createSharedResources creates the existing resources that a manifest refers to by ID. It returns the manifest with their real
// IDs.
func createSharedResources(t *testing.T, g *sim, region, manifest string) string {
	t.Helper()
	o := operatorIn(t, g, region)
	g.region.AddBucket("logs.example.com")
	var swap []string
	if strings.Contains(manifest, "vpc-12345678") {
		vpc := o.createVPC(networkCIDR.FindStringSubmatch(manifest)[1], topology.Tags{topology.TagName: "platform"})
		o.createInternetGateway(vpc)
		swap = append(swap, "vpc-12345678", vpc)
		for i, id := range slices.Compact(subnetIDs.FindAllString(manifest, -1)) {
			swap = append(swap, id, o.createSubnet(vpc, region+"a", subnetCIDRs.FindAllStringSubmatch(manifest, -1)[i][1], nil))
		}
	}
	for _, id := range []string{"eipalloc-0123456789abcdef0", "eipalloc-0123456789abcdef1", "eipalloc-1"} {
		if strings.Contains(manifest, id) {
			out, err := o.EC2.AllocateAddress(t.Context(), &ec2.AllocateAddressInput{})
			o.must(err)
			swap = append(swap, id, *out.AllocationId)
		}
	}
	out, err := o.EC2.DescribeImages(t.Context(), &ec2.DescribeImagesInput{Owners: []string{"099720109477"}})
	o.must(err)
	if len(out.Images) == 0 {
		t.Fatal("the region has no image")
	}
	image := aws.ToString(out.Images[0].ImageId)
	swap = append(swap, "ami-0123456789abcdef0", image, "ami-1", image)
	// Drop the references to resources that cannot exist before the cluster's VPC does, and to transit gateways, which the region
	// does not simulate.
	swap = append(swap, "[sg-0123456789abcdef0]", "[]", "[{loadBalancerName: web}, {loadBalancerName: api}]", "[]", "egress: tgw-1", "egress: External")
	return strings.NewReplacer(swap...).Replace(manifest)
}

// topologies returns all test and example manifests in the repository, by name.
func topologies(t *testing.T) map[string]string {
	t.Helper()
	manifests := map[string]string{}
	patterns := []string{"../../desired/testdata/clusters/*.yaml", "../../examples/*/cluster.yaml", "../../examples/company/clusters/staging/*/*.yaml"}
	if more := os.Getenv("QUORATE_MANIFESTS"); more != "" { // a folder of additional manifests, with one subfolder per cluster
		patterns = append(patterns, filepath.Join(more, "*", "cluster.yaml"))
	}
	for _, pattern := range patterns {
		files, err := filepath.Glob(pattern)
		if err != nil || len(files) == 0 {
			t.Fatalf("no manifests match %s: %v", pattern, err)
		}
		for _, file := range files {
			data, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			manifests[filepath.Base(filepath.Dir(file))+"/"+filepath.Base(file)] = string(data)
		}
	}
	cases, err := filepath.Glob("../../desired/testdata/topology/*.txtar")
	if err != nil || len(cases) == 0 {
		t.Fatal("found no cases in desired/testdata/topology")
	}
	for _, file := range cases {
		archive, err := txtar.ParseFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range archive.Files {
			if strings.HasSuffix(f.Name, ".yaml") {
				manifests[filepath.Base(file)] = string(f.Data)
			}
		}
	}
	return manifests
}

// TestAfterItsEndAClusterLeavesOnlySnapshots creates and deletes every topology in the repository. Shared
// resources must be unchanged, except for subnet tags, which kops also leaves behind.
func TestAfterItsEndAClusterLeavesOnlySnapshots(t *testing.T) {
	t.Parallel()
	for name, manifest := range topologies(t) {
		t.Run(name, func(t *testing.T) {
			if filepath.Ext(name) == ".txtar" { // a case of package desired
				testsize.Extended(t)
			}
			t.Parallel()
			simulate(t, func(t *testing.T) {
				region := clusterOf(t, manifest).Region
				g := newBareSim(t, region)
				manifest := createSharedResources(t, g, region, manifest)
				c := clusterOf(t, manifest)
				before := g.region.Inventory()

				proc := &serviceProcess{region: g.region}
				proc.reconcileUntil(t, g, manifest, isCreated)
				proc.reconcileUntil(t, g, annotateCluster(manifest, "deletion", c.Name), isDeleted)

				var after []awssim.Item
				snapshots := map[string]bool{}
				for _, item := range g.region.Inventory() {
					if item.Tags[topology.OwnershipTag(c.Name)] == string(topology.Shared) {
						item.Tags = nil
					}
					if item.Type == "snapshot" {
						snapshots[item.Name] = true
					} else if !isOwnState(item) {
						after = append(after, item)
					}
				}
				if d := cmp.Diff(before, after); d != "" {
					t.Errorf("inventory (-before +after):\n%s", d)
				}
				for _, v := range topology.Of[topology.Volume](c.Topology) {
					if !snapshots[v.Name] {
						t.Errorf("no snapshot of %s is kept", v.Name)
					}
				}
			})
		})
	}
}
