package e2e

import (
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/quorate/quorate/apply/restore"
)

var crashedRestores = flag.Int("restores", 1, "how many restores the script restores-survive-crashes runs")

// A service needs about 150 AWS calls to start and plan, and an undisturbed restore about 1,000.
const killsPerRestore, maxCallsBetweenKills = 4, 450

var backupName = regexp.MustCompile(`/main/([^/<]+)/_etcd_backup.meta`)

// awaitBackupCommand is: await-backup VARIABLE CLUSTER
//
// It waits for a backup of etcd main that has everything written so far, and sets the variable to its name.
func awaitBackupCommand(ts *testscript.TestScript, neg bool, args []string) {
	requireUsage(ts, !neg && len(args) == 2, "await-backup VARIABLE CLUSTER")
	list := func() [][]string {
		return backupName.FindAllStringSubmatch(getFromRegion(ts, "/state.example.com?list-type=2&prefix="+args[1]+"/backups/etcd/main/"), -1)
	}
	want := len(list()) + 2 // the next one may have begun already
	for deadline := time.Now().Add(waitTimeout); time.Now().Before(deadline); <-time.After(200 * time.Millisecond) {
		if all := list(); len(all) >= want {
			ts.Setenv(args[0], all[len(all)-1][1])
			return
		}
	}
	ts.Fatalf("etcd-manager took no backup in %s", waitTimeout)
}

// crashRestoresCommand is: crash-restores BACKUP
//
// It commits restores of the cluster in clusters/ha.yaml, one after another. -restores sets how many. During each restore
// it kills the service at random moments, deletes its state directory, and restarts it with "sh serve". A zone fails before one
// of the kills, and recovers after the same or a later one.
// After each restore, etcd must have the key in-backup and no later key. A new key must then survive a control-plane rollout.
func crashRestoresCommand(ts *testscript.TestScript, neg bool, args []string) {
	requireUsage(ts, !neg && len(args) == 1, "crash-restores BACKUP")
	random := rand.New(rand.NewPCG(*scriptSeed, 0))
	ts.Logf("seed %d", *scriptSeed)
	kills := map[string]int{} // by the phase of the restore
	for attempt := 1; attempt <= *crashedRestores; attempt++ {
		ts.Check(ts.Exec("etcd", "clusters/ha.yaml", "put", "after-backup"))
		captureCommand(ts, false, []string{"ID", `confirm: (overwrite-\S+)`, "quorate", "backups", "clusters", "--backup", args[0]})
		annotateCommand(ts, false, []string{"clusters/ha.yaml", "ha.example.com", "quorate.dev/restore=" + args[0], "quorate.dev/confirm=" + ts.Getenv("ID")})
		pushCommand(ts, false, []string{"clusters", fmt.Sprint("Restore ", attempt)})
		zone := "us-east-1" + string(rune('a'+random.IntN(3)))
		fails := random.IntN(killsPerRestore)
		returns := fails + random.IntN(killsPerRestore-fails)
		for kill := range killsPerRestore {
			if kill == fails {
				awaitCalls(ts, 1+random.IntN(maxCallsBetweenKills))
				faultsCommand(ts, false, []string{fmt.Sprintf(`{"zonesDown": [%q]}`, zone)})
			}
			awaitCalls(ts, 1+random.IntN(maxCallsBetweenKills))
			endCommand(ts, false, []string{"service", "KILL"})
			kills[restorePhase(ts, attempt)]++
			ts.Check(os.RemoveAll(ts.MkAbs("state")))
			startCommand(ts, false, []string{"service", "sh", "serve"})
			if kill == returns {
				faultsCommand(ts, false, []string{"{}"})
			}
		}
		awaitCommand(ts, false, []string{"quorate/apply/ha.example.com: success: .*restored "})
		requireEtcdValues(ts, fmt.Sprint("restore ", attempt), map[string]string{"in-backup": "in-backup\n", "after-backup": ""})
		rollAfterRestore(ts, attempt)
	}
	fmt.Printf("%d restores, with kills of the service by phase: %v\n", *crashedRestores, kills)
}

// rollAfterRestore fails if a rollout of the control plane restores a backup, or loses a write.
func rollAfterRestore(ts *testscript.TestScript, attempt int) {
	countRestores := func() int { return strings.Count(ts.ReadFile("etcd.log"), "restored a backup") }
	before := countRestores()
	ts.Check(ts.Exec("etcd", "clusters/ha.yaml", "put", "after-restore"))
	for _, zone := range []string{"a", "b", "c"} {
		annotateCommand(ts, false, []string{"clusters/ha.yaml", "master-us-east-1" + zone, "quorate.dev/roll-at=" + time.Now().UTC().Format(time.RFC3339)})
	}
	pushCommand(ts, false, []string{"clusters", fmt.Sprint("Roll the control plane ", attempt)})
	awaitCommand(ts, false, []string{"quorate/apply/ha.example.com: success: applied "})
	requireEtcdValues(ts, fmt.Sprint("rollout ", attempt), map[string]string{"after-restore": "after-restore\n"})
	if again := countRestores() - before; again > 0 {
		ts.Fatalf("etcd-manager has restored %d backups in rollout %d", again, attempt)
	}
}

func requireEtcdValues(ts *testscript.TestScript, after string, values map[string]string) {
	for key, want := range values {
		ts.Check(ts.Exec("etcd", "clusters/ha.yaml", "get", key))
		if got := ts.ReadFile("stdout"); got != want {
			ts.Fatalf("after %s, %s is %q; want %q", after, key, got, want)
		}
	}
}

// awaitCalls waits until the region has answered the given number of additional calls.
func awaitCalls(ts *testscript.TestScript, more int) {
	count := func() (total int) {
		for _, n := range regexp.MustCompile(`\b\d+\b`).FindAllString(getFromRegion(ts, "/_calls"), -1) {
			calls, _ := strconv.Atoi(n)
			total += calls
		}
		return total
	}
	for want, deadline := count()+more, time.Now().Add(waitTimeout); count() < want; <-time.After(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			ts.Fatalf("timed out waiting for more AWS calls from the service")
		}
	}
}

func restorePhase(ts *testscript.TestScript, attempt int) string {
	var log restore.Log
	if json.Unmarshal([]byte(getFromRegion(ts, "/state.example.com/.quorate/ha.example.com/restore.json")), &log) != nil || len(log.Restores) < attempt {
		return "not started"
	}
	return string(log.Last().Phase)
}
