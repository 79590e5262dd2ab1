package e2e

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/quorate/quorate/sim/kopsnode"
	"github.com/quorate/quorate/sim/simnet"
	"github.com/quorate/quorate/sim/standalone"
	"github.com/quorate/quorate/test/framework/rendertest"
	"github.com/quorate/quorate/test/framework/testprocess"
)

var (
	endpointLine = regexp.MustCompile(`region \S+ at (\S+),`)
	proxyLine    = regexp.MustCompile(`instances through (\S+)`)
	metadataName = regexp.MustCompile(`(?m)^  name: (\S+)`)
	objectKey    = regexp.MustCompile(`<Key>([^<]+)</Key>`)
)

// simScriptCommand is: sim [--running MANIFEST] [FLAG…]
//
// It starts a private simulated region that runs much faster than real time. It points AWS_ENDPOINT_URL at the region, and
// PROXY at its instances. ADDRESS is a free IP address, for a service that needs a stable one.
//
// With --running, the region starts with that cluster healthy, as after quorate apply. Each such region is built once per run.
// $CREATOR may name another program than quorate to create the cluster.
func simScriptCommand(ts *testscript.TestScript, neg bool, args []string) {
	requireUsage(ts, !neg, "sim [--running MANIFEST] [FLAG…]")
	if len(args) < 2 || args[0] != "--running" {
		startRegion(ts, "sim", args)
		return
	}
	manifest, flags := args[1], args[2:]
	dir := filepath.Join(ts.Getenv("TMPDIR"), "region")
	ts.Check(os.CopyFS(dir, os.DirFS(savedRegion(ts, manifest, flags))))
	startRegion(ts, "sim", append(flags, "--dir", dir))
	ts.Check(ts.Exec(creator(ts), "check", manifest, "--proxy", ts.Getenv("PROXY"), "--without", "backups,certificates", "--wait", waitTimeout.String(), "--every", "200ms"))
	callFromScript(ts, http.MethodDelete, "/_calls", "")
}

func creator(ts *testscript.TestScript) string { return cmp.Or(ts.Getenv("CREATOR"), "quorate") }

func startRegion(ts *testscript.TestScript, name string, flags []string) {
	network, release, err := simnet.Reserve()
	ts.Check(err)
	ts.Defer(release)
	octet := int(network.Octet)
	ts.Setenv("ADDRESS", fmt.Sprintf("127.%d.255.253", octet)) // no other test listens here
	ts.Setenv("LOOPBACK", strconv.Itoa(octet))
	// With the same seed, IDs are the same in every script, and kops's output can be shared.
	startCommand(ts, false, append([]string{name, "env", kopsnode.ReduceSysmonWakeups, "quorate", "sim", "--listen", fmt.Sprintf("127.%d.255.252:4566", octet),
		"--socks", "127.0.0.1:0", "--loopback", strconv.Itoa(octet), "--speed", "200", "--seed", "1"}, flags...))
	eventuallyCommand(ts, false, []string{proxyLine.String(), "cat", name + ".log"})
	log := ts.ReadFile(name + ".log")
	ts.Setenv("AWS_ENDPOINT_URL", endpointLine.FindStringSubmatch(log)[1])
	ts.Setenv("PROXY", proxyLine.FindStringSubmatch(log)[1])
}

// savedRegionsDir contains the saved regions of this run. TestMain creates and removes it.
var savedRegionsDir string

// savedRegionLocks has a mutex for each folder in savedRegionsDir.
var savedRegionLocks sync.Map

// savedRegion returns the folder of a region in which the manifest's cluster runs. The first script that asks builds it.
func savedRegion(ts *testscript.TestScript, manifest string, flags []string) (dir string) {
	var zones []string // the only flag that the cluster depends on
	if i := slices.Index(flags, "--zones"); i >= 0 {
		zones = flags[i : i+2]
	}
	text := ts.ReadFile(manifest)
	dir = filepath.Join(savedRegionsDir, fmt.Sprintf("%.8x", sha256.Sum256(fmt.Append(nil, text, zones, creator(ts)))))
	lock, _ := savedRegionLocks.LoadOrStore(dir, new(sync.Mutex))
	lock.(*sync.Mutex).Lock()
	defer lock.(*sync.Mutex).Unlock()
	if _, err := os.Stat(dir); err == nil {
		return dir
	}

	building := filepath.Join(ts.Getenv("TMPDIR"), "building")
	startRegion(ts, "builder", append([]string{"--dir", building}, zones...))
	cluster := metadataName.FindStringSubmatch(text)[1]
	loadSharedKeys(ts, cluster)

	// Beside the script's own quorate.yaml, the result would depend on which script asks first.
	alone := dir + ".yaml"
	ts.Check(os.WriteFile(alone, []byte(text), 0o600))
	ts.Check(ts.Exec(creator(ts), "apply", alone, "--yes", "--proxy", ts.Getenv("PROXY"), "--interval", "200ms"))
	storeSharedKeys(ts, cluster)
	eventuallyCommand(ts, false, []string{"^saved$", "request", http.MethodPost, standalone.SavePath})
	endCommand(ts, false, []string{"builder", "TERM", "0"})
	ts.Check(os.Rename(building, dir))
	return dir
}

// sharedKeysFile returns the file that keeps a cluster's keys between test runs. kops's cached output depends on the keys.
func sharedKeysFile(cluster string) string {
	return filepath.Join(rendertest.CacheDir(), cluster+".keys")
}

func loadSharedKeys(ts *testscript.TestScript, cluster string) {
	data, err := os.ReadFile(sharedKeysFile(cluster))
	if errors.Is(err, os.ErrNotExist) {
		return
	}
	var objects map[string]string
	ts.Check(errors.Join(err, json.Unmarshal(data, &objects)))
	for key, content := range objects {
		callFromScript(ts, http.MethodPut, "/state.example.com/"+key, content)
	}
}

func storeSharedKeys(ts *testscript.TestScript, cluster string) {
	file := sharedKeysFile(cluster)
	unlock, err := testprocess.Lock(file + ".lock")
	ts.Check(err)
	defer unlock()
	if _, err := os.Stat(file); err == nil {
		return
	}
	objects := map[string]string{}
	for _, folder := range []string{"pki/private", "secrets"} {
		list := getFromRegion(ts, "/state.example.com?list-type=2&prefix="+cluster+"/"+folder+"/")
		for _, key := range objectKey.FindAllStringSubmatch(list, -1) {
			objects[key[1]] = getFromRegion(ts, "/state.example.com/"+key[1])
		}
	}
	data, err := json.Marshal(objects)
	ts.Check(errors.Join(err, os.WriteFile(file+".new", data, 0o600), os.Rename(file+".new", file)))
}

// faultsCommand is: faults JSON
//
// It replaces the faults that the simulated region injects.
func faultsCommand(ts *testscript.TestScript, neg bool, args []string) {
	requireUsage(ts, !neg && len(args) == 1, "faults JSON")
	callFromScript(ts, http.MethodPut, standalone.FaultsPath, args[0])
}

// getFromRegion returns the response body, even if the status is an error.
func getFromRegion(ts *testscript.TestScript, path string) string {
	_, body := sendFromScript(ts, http.MethodGet, path, "")
	return body
}

// callFromScript sends a request to S3 or to the simulator, and fails the script if it is refused.
func callFromScript(ts *testscript.TestScript, method, path, body string) {
	if status, answer := sendFromScript(ts, method, path, body); status != http.StatusOK {
		ts.Fatalf("%s %s: %d: %s", method, path, status, answer)
	}
}

func sendFromScript(ts *testscript.TestScript, method, path, body string) (status int, answer string) {
	request, err := http.NewRequest(method, ts.Getenv("AWS_ENDPOINT_URL")+path, strings.NewReader(body))
	ts.Check(err)
	request.Header.Set("Authorization", authorizationHeader("s3"))
	request.Close = true // another script's region may get this address later
	response, err := http.DefaultClient.Do(request)
	ts.Check(err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	ts.Check(err)
	return response.StatusCode, string(text)
}

// authorizationHeader returns an Authorization header for the IAM user alice. The simulator does not check signatures.
func authorizationHeader(service string) string {
	return "AWS4-HMAC-SHA256 Credential=alice/20260101/us-east-1/" + service + "/aws4_request, SignedHeaders=host, Signature=0"
}
