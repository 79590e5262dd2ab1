package main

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
	usage(ts, !neg && len(args) == 2, "await-backup VARIABLE CLUSTER")
	list := func() [][]string {
		return backupName.FindAllStringSubmatch(getFromRegion(ts, "/state.example.com?list-type=2&prefix="+args[1]+"/backups/etcd/main/"), -1)
	}
	want := len(list()) + 2 // the next one may have begun already
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); <-time.After(200 * time.Millisecond) {
		if all := list(); len(all) >= want {
			ts.Setenv(args[0], all[len(all)-1][1])
			return
		}
	}
	ts.Fatalf("etcd-manager took no backup in %s", patience)
}

// crashRestoresCommand is: crash-restores BACKUP
//
// It commits -restores restores of the cluster in clusters/ha.yaml, one after another. During each it kills the service at random
// moments, and deletes its state directory. The service is started by: sh serve. After each restore, etcd must have the key
// in-backup and no later one, and etcd-manager must have restored each etcd cluster once more.
func crashRestoresCommand(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, !neg && len(args) == 1, "crash-restores BACKUP")
	random := rand.New(rand.NewPCG(*scriptSeed, 0))
	ts.Logf("seed %d", *scriptSeed)
	kills := map[string]int{} // by the phase of the restore
	for attempt := 1; attempt <= *crashedRestores; attempt++ {
		ts.Check(ts.Exec("etcd", "clusters/ha.yaml", "put", "after-backup"))
		annotateCommand(ts, false, []string{"clusters/ha.yaml", "ha.example.com", fmt.Sprintf("quorate.dev/restore=%s attempt=%d", args[0], attempt)})
		pushCommand(ts, false, []string{"clusters", fmt.Sprint("Restore ", attempt)})
		for range killsPerRestore {
			awaitCalls(ts, 1+random.IntN(maxCallsBetweenKills))
			endCommand(ts, false, []string{"service", "KILL"})
			kills[restorePhase(ts, attempt)]++
			ts.Check(os.RemoveAll(ts.MkAbs("state")))
			startCommand(ts, false, []string{"service", "sh", "serve"})
		}
		awaitCommand(ts, false, []string{"quorate/apply/ha.example.com: success: .*restored "})
		for key, want := range map[string]string{"in-backup": "in-backup\n", "after-backup": ""} {
			ts.Check(ts.Exec("etcd", "clusters/ha.yaml", "get", key))
			if got := ts.ReadFile("stdout"); got != want {
				ts.Fatalf("after restore %d, %s is %q; want %q", attempt, key, got, want)
			}
		}
		if n := strings.Count(ts.ReadFile("etcd.log"), "restored a backup"); n != 2*attempt {
			ts.Fatalf("after restore %d, etcd-manager has restored %d backups; want one of main and one of events for each", attempt, n)
		}
	}
	fmt.Printf("%d restores, with kills of the service by phase: %v\n", *crashedRestores, kills)
}

// awaitCalls waits until the region has answered so many more calls.
func awaitCalls(ts *testscript.TestScript, more int) {
	count := func() (total int) {
		for _, n := range regexp.MustCompile(`\b\d+\b`).FindAllString(getFromRegion(ts, "/_calls"), -1) {
			calls, _ := strconv.Atoi(n)
			total += calls
		}
		return total
	}
	for want, deadline := count()+more, time.Now().Add(patience); count() < want; <-time.After(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			ts.Fatalf("the service makes no calls")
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
