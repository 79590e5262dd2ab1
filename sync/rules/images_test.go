package rules

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
)

func TestFindImage(t *testing.T) {
	now := time.Date(2026, 11, 23, 12, 0, 0, 0, time.UTC)
	longAgo, lately := now.Add(-24*time.Hour), now.Add(-10*time.Minute)

	plain := desired.ImageUse{Image: "ssm:/ubuntu", Architecture: "x86_64"}
	following, refreshed, arm, other := plain, plain, plain, plain
	following.Follow = true
	refreshed.Refresh = "CVE"
	arm.Architecture = "arm64"
	other.Image = "ssm:/debian"

	// release returns ami-N, which was published on day N.
	release := func(n int, use desired.ImageUse, since time.Time) Image {
		created := time.Date(2026, 1, n, 0, 0, 0, 0, time.UTC)
		return Image{Use: use, AMI: fmt.Sprint("ami-", n), Name: fmt.Sprint("ubuntu-", n), Created: created, Since: since}
	}
	replaced := func(image Image, after time.Duration) Image {
		image.Until = image.Since.Add(after)
		return image
	}
	unused := func(n int, use desired.ImageUse) Image {
		image := release(n, use, time.Time{})
		image.Unused = true
		return image
	}
	cluster := func(path string, images ...Image) ClusterState {
		state := ClusterState{Cluster: path, Path: path, UpToDate: true, Healthy: longAgo, Images: images}
		for _, image := range images {
			state.ImageUses = append(state.ImageUses, image.Use)
		}
		return state
	}
	with := func(state ClusterState, edit func(*ClusterState)) ClusterState {
		edit(&state)
		return state
	}
	soaked := func(path string, n int) ClusterState { return cluster(path, release(n, plain, longAgo)) }
	movedOn := cluster("staging/a", release(3, following, lately), replaced(release(2, following, longAgo), 2*time.Hour))

	for name, c := range map[string]struct {
		after    []string
		clusters []ClusterState
		pinned   int
		want     string
		wait     condition.MessageID
	}{
		"staging has soaked it":      {clusters: []ClusterState{soaked("staging/a", 2)}, want: "staging/a ami-2"},
		"staging uses another image": {clusters: []ClusterState{cluster("staging/a", release(2, other, longAgo))}, want: " "},
		"staging has other CPUs":     {clusters: []ClusterState{cluster("staging/a", release(2, arm, longAgo))}, want: " "},
		"a peer does not count":      {clusters: []ClusterState{soaked("prod/b", 2)}, want: " "},
		"it is rolling out": {
			clusters: []ClusterState{cluster("staging/a", release(2, plain, time.Time{}))},
			want:     "staging/a ami-2", wait: condition.ImageUntested,
		},
		"it soaks": {
			clusters: []ClusterState{cluster("staging/a", release(2, plain, lately))},
			want:     "staging/a ami-2", wait: condition.ImageSoaks,
		},
		"staging has recovered lately": {
			clusters: []ClusterState{with(soaked("staging/a", 2), func(s *ClusterState) { s.Healthy = lately })},
			want:     "staging/a ami-2", wait: condition.ImageSoaks,
		},
		"staging has halted": {
			clusters: []ClusterState{with(movedOn, func(s *ClusterState) { s.Blocker = "halted" })},
			want:     "staging/a ami-3", wait: condition.EarlierUnhealthy,
		},
		"staging has yet to refresh": {
			clusters: []ClusterState{with(soaked("staging/a", 2), func(s *ClusterState) { s.ImageUses = []desired.ImageUse{refreshed} })},
			want:     "staging/a ", wait: condition.ImageUntested,
		},
		"staging's manifests are invalid": {
			clusters: []ClusterState{{Cluster: "staging/a", Path: "staging/a", Unreadable: true}},
			want:     "staging/a ", wait: condition.EarlierLacksChange,
		},
		"staging has moved on":              {clusters: []ClusterState{movedOn}, pinned: 1, want: "staging/a ami-2"},
		"staging has moved on from our AMI": {clusters: []ClusterState{movedOn}, pinned: 2, want: "staging/a ami-3", wait: condition.ImageSoaks},
		"staging has moved on before the end of a soak": {
			clusters: []ClusterState{cluster("staging/a", release(3, following, lately), replaced(release(2, following, longAgo), time.Minute))},
			want:     "staging/a ami-3", wait: condition.ImageSoaks,
		},
		"only some of staging's groups are refreshed": {
			clusters: []ClusterState{cluster("staging/a", release(1, plain, longAgo), release(2, refreshed, longAgo))},
			want:     "staging/a ami-2",
		},
		"the refreshed group is empty": {
			clusters: []ClusterState{cluster("staging/a", release(1, plain, longAgo), unused(2, refreshed))},
			want:     "staging/a ami-1",
		},
		"no node has run it": {
			clusters: []ClusterState{cluster("staging/a", unused(2, plain))},
			want:     "staging/a ami-2", wait: condition.ImageNotRun,
		},
		"another cluster has the nodes": {
			clusters: []ClusterState{cluster("staging/a", unused(2, plain)), soaked("staging/b", 2)},
			want:     "staging/b ami-2",
		},
		"two clusters disagree": {clusters: []ClusterState{soaked("staging/a", 3), soaked("staging/b", 2)}, want: "staging/a ami-3"},
		"one of two still soaks": {
			clusters: []ClusterState{soaked("staging/a", 2), cluster("staging/b", release(2, plain, lately))},
			want:     "staging/a ami-2", wait: condition.ImageSoaks,
		},
		"one of two has yet to follow": {
			clusters: []ClusterState{soaked("staging/a", 3), cluster("staging/b", release(2, following, longAgo))},
			want:     "staging/a ami-3", wait: condition.ImageUntested,
		},
		"dev is ahead of staging": {clusters: []ClusterState{soaked("dev/a", 3), soaked("staging/a", 2)}, want: "staging/a ami-2"},
		"dev is ahead, and is named too": {
			after:    []string{"dev", "staging"},
			clusters: []ClusterState{soaked("dev/a", 3), soaked("staging/a", 2)},
			want:     "staging/a ami-2",
		},
		"only dev uses the image": {
			clusters: []ClusterState{soaked("dev/a", 3), cluster("staging/a", release(2, other, longAgo))},
			want:     "dev/a ami-3",
		},
	} {
		t.Run(name, func(t *testing.T) {
			prod := Environment{Name: "prod", Paths: []string{"prod/**"}, After: []string{"staging"}, Soak: time.Hour}
			if c.after != nil {
				prod.After = c.after
			}
			book := Rules{Environments: []Environment{
				{Name: "dev", Paths: []string{"dev/**"}},
				{Name: "staging", Paths: []string{"staging/**"}, After: []string{"dev"}},
				prod,
			}}

			earlier := Earlier{Rules: book, Environment: prod, Clusters: c.clusters, Now: now}
			source := earlier.FindImage(plain, release(c.pinned, plain, time.Time{}))
			if got := source.Cluster + " " + source.Image.AMI; got != c.want {
				t.Errorf("source = %q, want %q", got, c.want)
			}
			if got := source.Wait.Reason; got.MessageID != c.wait {
				t.Errorf("it waits for %q (%s), want %q", got.MessageID, got, c.wait)
			}
		})
	}
}

func TestAnImageWaitsLikeACommit(t *testing.T) {
	now := time.Date(2026, 11, 23, 12, 0, 0, 0, time.UTC)
	wait := Verdict{Answer: Wait, Until: now.Add(time.Hour), Reason: condition.Of(condition.ImageUntested, "cluster", "staging")}
	request := Request{Now: now, NeededSlot: OrdinarySlot, ImageWait: wait}

	if verdict := (Rules{}).Decide(request); !verdict.Reason.Is(condition.ImageUntested) || !verdict.Overridable {
		t.Errorf("verdict = %+v, want the image's wait, which can be overridden", verdict)
	}
	if outlook := (Rules{}).Forecast(request); !slices.Equal(outlook.Waits, []string{"a tested image"}) || !outlook.Earliest.Equal(wait.Until) {
		t.Errorf("outlook = %+v, want a wait for the image until %s", outlook, wait.Until)
	}

	request.Overridden = true
	if verdict := (Rules{}).Decide(request); verdict.Answer != Proceed {
		t.Errorf("an override is answered with %s: %s", verdict.Answer, verdict.Reason)
	}
}
