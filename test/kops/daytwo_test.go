//go:build integration

package kops

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kopsbin"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/kopstest"
	"github.com/quorate/quorate/test/framework/testsize"
)

// kops 1.28 made network load balancers without security groups. Later versions replace those, with their target groups.
func TestKopsRevisedLoadBalancerIsAdopted(t *testing.T) {
	testsize.Extended(t)
	w := startWorld(t)
	hosts := startFakeInternet(t, w)
	isOldKops := new(atomic.Bool)
	isOldKops.Store(true)
	hosts.aws = http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if isOldKops.Load() && bytes.HasPrefix(body, []byte("Action=CreateLoadBalancer&")) {
			body = regexp.MustCompile(`&SecurityGroups[^&]*`).ReplaceAll(body, nil)
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		w.Region.ServeHTTP(out, r)
	})
	w.CreateCluster(t, name, generateManifest(t, w, oneZone+" "+public+" --networking=cilium "+noDNS))
	isOldKops.Store(false)
	for _, prune := range []string{"--prune=false", "--prune=true"} {
		w.Run(t, "update", "cluster", name, "--yes", "--create-kube-config=false", prune)
		planned := planFromStore(t, w, name)
		for _, change := range describeChanges(planned.Plan) {
			t.Errorf("%s: %s", prune, change)
		}
		firstName := planned.Cluster.Balancer().AWSName
		found := must(discovery.FindAPIBalancer(t.Context(), w.Clients.ELB, name, firstName)).of(t)
		if *found.LoadBalancerName == firstName {
			t.Errorf("%s: Quorate would connect to the old load balancer", prune)
		}
	}
}

func TestKopsClusterKeepsARemovedSSHKeyUntilToldOtherwise(t *testing.T) {
	testsize.Extended(t)
	s := stage{kops: kopsbin.DefaultVersion, sshKey: publicKey}
	w := s.start(t)
	s.manifest = generateManifest(t, w, oneZone+" "+public+" --networking=cilium "+noDNS)
	w.CreateCluster(t, name, s.documents())

	s.sshKey = ""
	if warnings := fmt.Sprint(s.newOperator(t, w, "")().Planned.Render().Warnings); !strings.Contains(warnings, `sshKeyName: ""`) {
		t.Errorf("warnings = %s, want one that says how to remove the key", warnings)
	}
	s = s.withEdits(t, step{edits: []edit{{"Cluster", "sshKeyName: ''"}}})
	s.applyWithQuorate(t, w, readWritesPage(t))
	if left := callAWS(t, w, "ec2 DescribeKeyPairs"); strings.Contains(left, name) {
		t.Errorf("the key pair is left: %s", left)
	}
}

func TestKopsClusterSwitchesItsNetworkOnAConfirmation(t *testing.T) {
	testsize.Extended(t)
	s := stage{kops: kopsbin.DefaultVersion}
	w := s.start(t)
	s.manifest = generateManifest(t, w, oneZone+" "+public+" --networking=cilium "+noDNS)
	w.CreateCluster(t, name, s.manifest)

	calico := s.withEdits(t, step{edits: []edit{histories[0].refusals[0].edit}})
	id := calico.newOperator(t, w, "")().Planned.Confirmations.Requests()[0].ID
	calico.newOperator(t, w, id)()
	if !strings.Contains(readStore(t, w, kopstest.Bucket)[topology.BootstrapChannel], "projectcalico") {
		t.Errorf("Calico is not published with the confirmation %s", id)
	}
	if hold := s.newOperator(t, w, id)().Blocker; !hold.Is(condition.NetworkWouldBeCut) {
		t.Errorf("the way back needs no confirmation of its own: %s", hold)
	}
}
