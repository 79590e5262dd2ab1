//go:build soak

package chaos

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/etcd/server/v3/storage/wal"

	"github.com/quorate/quorate/sim/kopsnode"
	"github.com/quorate/quorate/test/framework/rendertest"
	"github.com/quorate/quorate/test/framework/testprocess"
)

var (
	seeds    = flag.Int("seeds", 3, "number of runs")
	first    = flag.Uint64("first", 1, "seed of the first of them")
	oneSeed  = flag.Uint64("seed", 0, "play only the run of this seed, and print its log")
	parallel = flag.Int("at-once", 1+runtime.NumCPU(), "seeds to play side by side; with many more, heartbeats alone fill the processors")
	part     = flag.String("part", string(Both), "both, or runs or gate alone")
	planned  = flag.String("plan", "", "play this one of FixedPlans instead of a random plan")
	stop     = flag.Bool("stop", false, "play no more after the first seed on which a promise was broken")
)

func TestMain(m *testing.M) {
	// etcd preallocates its write-ahead log in segments of 64 MB. The members of the gate test all share one disk.
	wal.SegmentSizeBytes = 4 << 20
	if code, isMember := kopsnode.Main(); isMember {
		os.Exit(code)
	}
	if code, isService := Main(); isService {
		os.Exit(code)
	}
	// Dozens of members and services share this host, so limit the runtime overhead of each.
	for key, value := range map[string]string{"GOMAXPROCS": "1", "GOGC": "400", "AWS_ACCESS_KEY_ID": "chaos", "AWS_SECRET_ACCESS_KEY": "chaos", "AWS_EC2_METADATA_DISABLED": "true", "AWS_CA_BUNDLE": ""} {
		if err := os.Setenv(key, value); err != nil {
			panic(err)
		}
	}
	os.Exit(m.Run())
}

// testLog writes the stderr of the services to the test log.
type testLog struct{ *testing.T }

func (l testLog) Write(text []byte) (int, error) {
	l.Log(strings.TrimSpace(string(text)))
	return len(text), nil
}

// kops returns the configuration for the real kops binary. Its output is cached across test runs.
func kops(t *testing.T) Kops {
	t.Helper()
	return Kops{Programs: filepath.Dir(testprocess.Kops(t)), Cache: rendertest.CacheDir(), Member: testprocess.Require(t, "chaos-member")}
}

// TestChaos executes randomized runs and prints their combined statistics. On SIGTERM, it finishes the runs in progress and
// starts no more.
func TestChaos(t *testing.T) {
	list := make([]uint64, *seeds)
	for i := range list {
		list[i] = uint64(i) + *first
	}
	if *oneSeed > 0 {
		list = []uint64{*oneSeed}
	}
	draw := RandomPlan
	if *planned != "" {
		draw = func(uint64) Plan { return FixedPlans[*planned] }
	}
	plans := make([]Plan, len(list))
	for i, seed := range list {
		plans[i] = draw(seed)
		plans[i].Seed = seed
	}
	suite, began := NewSuite(kops(t), Part(*part), plans), time.Now()
	var mu sync.Mutex
	var total Figures
	var failed atomic.Bool
	runPlan := func(t *testing.T, player *Player, plan Plan) {
		v, err := player.Play(context.WithoutCancel(t.Context()), plan, testLog{t})
		if err != nil {
			fmt.Printf("seed %d was not played: %v\n", plan.Seed, err)
			t.Fatal(err)
		}
		mu.Lock()
		defer mu.Unlock()
		total.Add(v.Figures)
		fmt.Printf("seed %d: %s, %d broken promises, %s\n", plan.Seed, plan.Course.Name, len(v.Broken), v.Figures.Wall.Round(time.Second))
		switch {
		case len(v.Broken) > 0:
			failed.Store(true)
			fmt.Println(v) // print now, so that a long soak test shows failures early
			t.Errorf("got %d safety violations, want none", len(v.Broken))
		case *oneSeed > 0:
			t.Log(v)
		}
	}
	signalCtx, stopSignals := signal.NotifyContext(t.Context(), syscall.SIGTERM)
	defer stopSignals()
	var wg sync.WaitGroup
	for range min(*parallel, len(plans)) {
		wg.Go(func() {
			release, err := testprocess.AcquireSlot()
			if err != nil {
				t.Error(err)
				return
			}
			defer release()
			player := suite.Player()
			defer player.Close()
			for plan, more := player.Next(); more && !(failed.Load() && *stop) && signalCtx.Err() == nil; plan, more = player.Next() {
				t.Run(fmt.Sprint(plan.Seed), func(t *testing.T) { runPlan(t, player, plan) })
			}
		})
	}
	wg.Wait()
	if err := total.WriteTable(os.Stdout); err != nil {
		t.Fatal(err)
	}
	t.Logf("took %s", time.Since(began).Round(time.Second))
}

// TestScenarios runs the fixed scenarios. The seeded ones, GitScenarios, run once for every fifteen of -seeds.
func TestScenarios(t *testing.T) {
	kopsConfig := kops(t)
	runScenario := func(name string, s Scenario, seed uint64) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			findings, err := RunScenario(t.Context(), kopsConfig, s, seed, func(message string) { t.Log(message) })
			if err != nil {
				t.Fatalf("run the scenario: %v", err)
			}
			for _, f := range findings {
				t.Error(f)
			}
		})
	}
	for _, s := range Scenarios {
		runScenario(s.Name, s, 0)
	}
	for _, s := range GitScenarios {
		for i := range uint64(*seeds+14) / 15 {
			seed := cmp.Or(*oneSeed, *first+i)
			runScenario(fmt.Sprint(s.Name, ", seed ", seed), s, seed)
		}
	}
}
