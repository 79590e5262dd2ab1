//go:build integration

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
	"github.com/quorate/quorate/sim/rendertest"
	"github.com/quorate/quorate/sim/testprocess"
)

var (
	seeds    = flag.Int("seeds", 3, "days to play")
	first    = flag.Uint64("first", 1, "seed of the first of them")
	oneSeed  = flag.Uint64("seed", 0, "play the day of this seed alone, and tell its story")
	parallel = flag.Int("at-once", 1+runtime.NumCPU(), "seeds to play side by side; with many more, heartbeats alone fill the processors")
	part     = flag.String("part", string(Both), "both, or days or gate alone")
	planned  = flag.String("day", "", "play this day, which nobody drew")
	stop     = flag.Bool("stop", false, "play no more after the first seed on which a promise was broken")
)

func TestMain(m *testing.M) {
	// Members allocate their logs in whole segments of 64 MB, on disks of their own. Here those of the gate share one.
	wal.SegmentSizeBytes = 4 << 20
	if code, isMember := kopsnode.Main(); isMember {
		os.Exit(code)
	}
	if code, isService := Main(); isService {
		os.Exit(code)
	}
	// Dozens of members and services share this computer: what each does on its own account is kept small.
	for key, value := range map[string]string{"GOMAXPROCS": "1", "GOGC": "400", "AWS_ACCESS_KEY_ID": "chaos", "AWS_SECRET_ACCESS_KEY": "chaos", "AWS_EC2_METADATA_DISABLED": "true", "AWS_CA_BUNDLE": ""} {
		if err := os.Setenv(key, value); err != nil {
			panic(err)
		}
	}
	os.Exit(m.Run())
}

// testLog is where services and instances complain.
type testLog struct{ *testing.T }

func (l testLog) Write(text []byte) (int, error) {
	l.Log(strings.TrimSpace(string(text)))
	return len(text), nil
}

// kops is the real one. Its output is kept from one run to the next.
func kops(t *testing.T) Kops {
	t.Helper()
	return Kops{Programs: filepath.Dir(testprocess.Kops(t)), Cache: rendertest.CacheDir(), Member: testprocess.Require(t, "chaos-member")}
}

// TestChaos plays days and adds up their figures. SIGTERM lets it end with the days in progress.
func TestChaos(t *testing.T) {
	list := make([]uint64, *seeds)
	for i := range list {
		list[i] = uint64(i) + *first
	}
	if *oneSeed > 0 {
		list = []uint64{*oneSeed}
	}
	draw := Draw
	if *planned != "" {
		draw = func(uint64) Plan { return Days[*planned] }
	}
	plans := make([]Plan, len(list))
	for i, seed := range list {
		plans[i] = draw(seed)
		plans[i].Seed = seed
	}
	suite, began := NewSuite(kops(t), Part(*part), plans), time.Now()
	var mu sync.Mutex
	var total Figures
	var red atomic.Bool
	play := func(t *testing.T, player *Player, plan Plan) {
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
			red.Store(true)
			fmt.Println(v) // at once: a long run tells what it has found
			t.Errorf("%d promises were broken", len(v.Broken))
		case *oneSeed > 0:
			t.Log(v)
		}
	}
	told, forget := signal.NotifyContext(t.Context(), syscall.SIGTERM)
	defer forget()
	var playing sync.WaitGroup
	for range min(*parallel, len(plans)) {
		playing.Go(func() {
			release, err := testprocess.AcquireSlot()
			if err != nil {
				t.Error(err)
				return
			}
			defer release()
			player := suite.Player()
			defer player.Close()
			for plan, more := player.Next(); more && !(red.Load() && *stop) && told.Err() == nil; plan, more = player.Next() {
				t.Run(fmt.Sprint(plan.Seed), func(t *testing.T) { play(t, player, plan) })
			}
		})
	}
	playing.Wait()
	if err := total.Table(os.Stdout); err != nil {
		t.Fatal(err)
	}
	t.Logf("took %s", time.Since(began).Round(time.Second))
}

// TestScenes lets the worst moments come, one by one. Those that are drawn come once for every fifteen days.
func TestScenes(t *testing.T) {
	asked := kops(t)
	play := func(name string, s Scene, seed uint64) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			findings, err := PlayScene(t.Context(), asked, s, seed, func(said string) { t.Log(said) })
			if err != nil {
				t.Fatalf("it was not played: %v", err)
			}
			for _, f := range findings {
				t.Error(f)
			}
		})
	}
	for _, s := range Scenes {
		play(s.Name, s, 0)
	}
	for _, s := range GitScenes {
		for i := range uint64(*seeds+14) / 15 {
			seed := cmp.Or(*oneSeed, *first+i)
			play(fmt.Sprint(s.Name, ", seed ", seed), s, seed)
		}
	}
}
