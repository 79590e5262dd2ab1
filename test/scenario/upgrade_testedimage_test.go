//go:build integration

package scenario

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/rules/promotion"
	"github.com/quorate/quorate/sync/status"
)

// afterStaging is the source of a cluster that comes after one in another region. Histories have both clusters, but one region.
type afterStaging struct {
	reconcile.Operator
	tested rules.Image
}

func (s afterStaging) Earlier(cluster desired.Cluster) rules.Earlier {
	s.tested.Use = cluster.ImageUses()[0]
	prod := rules.Environment{Name: "prod", After: []string{"staging"}}
	return rules.Earlier{
		Rules:       rules.Rules{Environments: []rules.Environment{{Name: "staging", Paths: []string{"staging"}}, prod}},
		Environment: prod,
		Now:         time.Now(),
		Clusters: []rules.ClusterState{{
			Cluster:   "staging",
			Path:      "staging",
			UpToDate:  true,
			Healthy:   s.tested.Since,
			ImageUses: cluster.ImageUses(),
			Images:    []rules.Image{s.tested},
		}},
	}
}

func (afterStaging) EvaluateRules(request promotion.Request) rules.Verdict {
	return rules.Rules{}.Decide(rules.Request{NeededSlot: request.NeededSlot, Overridden: request.Overridden, ImageWait: request.ImageWait})
}

func TestARefreshWaitsUntilTheTestedImageReachesItsRegion(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		const owner, name = "099720109477", "ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20260901"
		floating := strings.ReplaceAll(small, "server-20251001", "server-*")
		n := newScenario(t, floating)
		n.process.stop()

		found, err := n.EC2.DescribeImages(t.Context(), &ec2.DescribeImagesInput{Filters: []ec2types.Filter{{Name: new("name"), Values: []string{name}}}})
		n.must(err)
		tested := *found.Images[0].ImageId

		service, err := sync.New(sync.Config{Access: n.process.accessConfig(&n.process.deps), Log: slog.New(slog.DiscardHandler)})
		n.must(err)
		cluster := clusterOf(t, annotateCluster(floating, "refresh-image", "September"))
		session, err := service.OpenSession(t.Context(), cluster)
		n.must(err)
		defer session.Close(t.Context())

		source := afterStaging{tested: rules.Image{AMI: "ami-0e", Region: "eu-west-1", Owner: owner, Name: name, Since: time.Now()}}
		reconcileWith := func(catalog awssim.Catalog) reconcile.Result {
			n.sim.region.SetCatalog(catalog)
			n.advanceMinute()
			result := session.Reconcile(t.Context(), cluster, cluster.Digest, source)
			n.must(result.Err)
			return result
		}

		// First the plan is empty, because the region has nothing newer at all. Then it has only an untested image.
		for _, release := range []string{"", "20261001"} {
			result := reconcileWith(awssim.Catalog{Release: release, Deregistered: []string{tested}})
			why := result.Status.SyncReason()
			if result.Status.Sync != status.Blocked || !why.Is(condition.ImageUnavailable) || why.Override == "" || result.Report.Acted() {
				t.Fatalf("with the release %q: %s: %s; want Blocked for the image, with an ID to override that", release, result.Status.Sync, why)
			}
		}

		arrived := awssim.Catalog{Release: "20261001", Deprecated: []string{tested}}
		result := reconcileWith(arrived)
		if notes := result.Planned.Render().Notes; len(notes) == 0 || !strings.Contains(notes[0].Text, "staging has tested as ami-0e in eu-west-1") {
			t.Errorf("notes = %v, want one that says where %s was tested", notes, tested)
		}

		// Staging moves on in the middle of the rollout.
		source.tested.Name = strings.Replace(name, "20260901", "20261001", 1)
		if !n.sim.pollUntil(func() bool { return reconcileWith(arrived).Status.Converged }) {
			t.Fatal("the rollout did not end")
		}

		advance(10 * time.Minute) // the hook of the node termination handler holds the last old worker
		for _, instance := range n.sim.region.Instances() {
			if instance.State == "running" && instance.Template.Image != tested {
				t.Errorf("%s runs %s, want %s", instance.ID, instance.Template.Image, tested)
			}
		}
	})
}
