package sync

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/sim/statetest"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/schedule"
)

// startControllerWithClaims starts the controller of one of several repositories that share claims.
func startControllerWithClaims(t *testing.T, env *testEnv, claims *Claims, name string, own func(string) bool) {
	t.Helper()
	sched, err := schedule.New(schedule.Config{Poll: 30 * time.Second, Drift: "0 0 1 1 *", Rand: func() float64 { return 0 }})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	env.stop = stop
	cfg := env.config(t, sched)
	cfg.Own, cfg.Claimant = own, claims.Claimant(name, func() { sched.Wake("") })
	go newController(cfg).Run(ctx)
	t.Cleanup(func() { stop(); synctest.Wait() })
}

func openClaims(t *testing.T, file string, names ...string) *Claims {
	t.Helper()
	claims, err := OpenClaims(statetest.Document(t, file), names)
	if err != nil {
		t.Fatal(err)
	}
	return claims
}

func TestFirstRepositoryKeepsAClusterUntilItReleasesTheClaim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		claims := openClaims(t, filepath.Join(t.TempDir(), "claims.json"), "blue", "green")
		var blue, green testEnv
		blue.branch.push("1", map[string]string{"x": manifestNamed("x.example.com"), "y": manifestNamed("y.example.com")})
		green.branch.push("a", map[string]string{"z": manifestNamed("z.example.com")})
		startControllerWithClaims(t, &blue, claims, "blue", nil)
		startControllerWithClaims(t, &green, claims, "green", nil)
		synctest.Wait()
		if diff := cmp.Diff([]string{"1 x.example.com", "1 y.example.com"}, blue.takeRuns()); diff != "" {
			t.Errorf("reconciles of blue (-want +got):\n%s", diff)
		}
		green.takeRuns()

		green.branch.push("b", map[string]string{"z": manifestNamed("z.example.com"), "mine": manifestNamed("x.example.com")})
		time.Sleep(time.Minute)
		if ran := green.takeRuns(); len(ran) > 0 {
			t.Errorf("green reconciled %v, want nothing while blue has the claim", ran)
		}
		if s := green.poster.last("quorate/manifests/mine"); s.State != commitstatus.Failure || !strings.Contains(s.Description, "cluster x.example.com is described in this repository and in blue") {
			t.Errorf("status in green = %+v, want a failure that names blue", s)
		}
		if s := blue.poster.last("quorate/manifests/x"); s.State == commitstatus.Failure {
			t.Errorf("status in blue = %+v, want no failure for the owner", s)
		}

		blue.branch.push("2", map[string]string{"y": manifestNamed("y.example.com")})
		time.Sleep(time.Minute)
		if diff := cmp.Diff([]string{"b x.example.com"}, green.takeRuns()); diff != "" {
			t.Errorf("reconciles of green after blue released the cluster (-want +got):\n%s", diff)
		}
		if s := green.poster.last("quorate/manifests/mine"); s.State != commitstatus.Success {
			t.Errorf("status in green = %+v, want success", s)
		}
	})
}

func TestUnreachableRepositoryKeepsItsClaimsAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "claims.json")
		before := openClaims(t, file, "blue", "green", "gone")
		for _, name := range []string{"blue", "gone"} {
			if _, err := before.Claimant(name, nil).updateClaims([]string{name + ".example.com"}, false); err != nil {
				t.Fatal(err)
			}
		}
		claims := openClaims(t, file, "blue", "green")
		var blue, green testEnv
		blue.branch.err = context.DeadlineExceeded
		green.branch.push("a", map[string]string{"b": manifestNamed("blue.example.com"), "g": manifestNamed("gone.example.com")})
		startControllerWithClaims(t, &blue, claims, "blue", nil)
		startControllerWithClaims(t, &green, claims, "green", nil)
		time.Sleep(time.Minute)
		if diff := cmp.Diff([]string{"a gone.example.com"}, green.takeRuns()); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
	})
}

func TestInvalidManifestDoesNotReleaseItsClaim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		claims := openClaims(t, filepath.Join(t.TempDir(), "claims.json"), "blue", "green")
		var blue, green testEnv
		blue.branch.push("1", map[string]string{"x": manifestNamed("x.example.com")})
		startControllerWithClaims(t, &blue, claims, "blue", nil)
		synctest.Wait()
		blue.branch.push("2", map[string]string{"x": "apiVersion: kops.k8s.io/v1alpha2\nkind: Cluster\nnonsense: 1\n"})
		time.Sleep(time.Minute)
		green.branch.push("a", map[string]string{"x": manifestNamed("x.example.com")})
		startControllerWithClaims(t, &green, claims, "green", nil)
		time.Sleep(time.Minute)
		if ran := green.takeRuns(); len(ran) > 0 {
			t.Errorf("green reconciled %v, want nothing while blue has the claim", ran)
		}
		blue.takeRuns()
		blue.branch.push("3", map[string]string{"x": "kind: ["})
		expectRunsAfter(t, &blue, time.Minute, "repair x.example.com")
	})
}

func TestEachRefReconcilesOnlyItsOwnClusters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		claims := openClaims(t, filepath.Join(t.TempDir(), "claims.json"), "main", "v1")
		var main, tag testEnv
		units := map[string]string{"x": manifestNamed("x.example.com"), "y": manifestNamed("y.example.com")}
		main.branch.push("1", units)
		tag.branch.push("a", units)
		startControllerWithClaims(t, &main, claims, "main", func(name string) bool { return name != "x.example.com" })
		startControllerWithClaims(t, &tag, claims, "v1", func(name string) bool { return name == "x.example.com" })
		time.Sleep(time.Minute)
		got := slices.Concat(main.takeRuns(), tag.takeRuns())
		if diff := cmp.Diff([]string{"1 y.example.com", "a x.example.com"}, got); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
	})
}

func TestCorruptClaimsDocumentIsAnError(t *testing.T) {
	doc := statetest.Document(t, filepath.Join(t.TempDir(), "claims.json"))
	if err := doc.Save("no claims"); err != nil {
		t.Fatal(err)
	}
	if _, err := OpenClaims(doc, nil); err == nil {
		t.Error("OpenClaims accepted a corrupt document, want an error")
	}
}
