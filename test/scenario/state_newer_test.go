//go:build integration

package scenario

import (
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

func TestNewerStateStopsEveryChange(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.reconcile()
		n.toleratesErrors = true
		n.commitManifest(newerImage, "newer")

		wantStopped := func(what string) {
			t.Helper()
			n.reconcileForMinutes(2)

			if reason := n.last.Status.SyncReason(); !reason.Is(condition.StateTooNew) || !strings.Contains(reason.String(), what) {
				t.Errorf("%s: the status says %q", what, reason)
			}
			if shown := n.statusText(); !strings.Contains(shown, "Failed") || !strings.Contains(shown, what) {
				t.Errorf("%s: quorate check says:\n%s", what, shown)
			}
			if n.last.Mode != input.ModePlanOnly {
				t.Errorf("%s: the mode is %s", what, n.last.Mode)
			}
			if got := n.last.Status.Health.State; got != "Healthy" {
				t.Errorf("%s: the health is %s", what, got)
			}
			n.wantVersions("1 [1]", "1 [1]", "1 [1]", "1 [1 1 1]")
		}

		halt := []asgtypes.Tag{{
			ResourceId:        new(workers),
			ResourceType:      new("auto-scaling-group"),
			Key:               new(topology.TagHalted),
			Value:             new("format=99 since=today"),
			PropagateAtLaunch: new(false),
		}}
		n.mustCall(n.AutoScaling.CreateOrUpdateTags(t.Context(), &autoscaling.CreateOrUpdateTagsInput{Tags: halt}))
		wantStopped(topology.TagHalted)
		n.mustCall(n.AutoScaling.DeleteTags(t.Context(), &autoscaling.DeleteTagsInput{Tags: halt}))

		for _, name := range []string{"rollout.json", "restore.json", "pause.json", "identity.json", "settings.json"} {
			n.mustCall(n.S3.PutObject(t.Context(), &s3.PutObjectInput{
				Bucket: new(stateBucket),
				Key:    new(".quorate/" + clusterName + "/" + name),
				Body:   strings.NewReader(`{"formatVersion": 99}`),
			}))
			wantStopped(name)
			n.deleteObjects(name)
		}

		n.until("the rollout begins", time.Hour, func() bool { return n.last.Report.Acted() })
	})
}
