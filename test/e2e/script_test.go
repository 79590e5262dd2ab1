package e2e

import (
	"flag"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/quorate/quorate/test/framework/testprocess"
)

// TestMain lets the test binary act as the helper programs of the scripts. quorate is a real build: see testprocess.Quorate.
func TestMain(m *testing.M) {
	flag.DurationVar(&waitTimeout, "patience", waitTimeout, "how long a script waits for a condition before it fails")
	testscript.Main(suite{m}, map[string]func(){"get": getMain, "receive": receiveMain,
		"copybackup": copyBackupMain, "deploystack": deployStackMain,
		"misread": misreadMain, "bundlediff": bundleDiffMain,
		"awscall": awscallMain, "alarm": alarmMain, "request": requestMain, "show": showMain,
		"api": apiMain, "statuses": statusesMain, "comments": commentsMain, "largest": largestMain, "region": regionMain, "write": writeMain, "alone": aloneMain,
		"cijob": ciJobMain, "etcdload": etcdLoadMain, "etcd": etcdMain, "terraform-front": terraformFrontMain})
}

// suite runs the tests with a temporary folder for saved regions.
type suite struct{ *testing.M }

func (s suite) Run() int {
	var err error
	savedRegionsDir, err = os.MkdirTemp("", "quorate-regions-")
	exitOnError(err)
	defer os.RemoveAll(savedRegionsDir)
	return s.M.Run()
}

// TestScript runs the scripts in testdata/presubmit and, with the tag integration, those in testdata/integration. Each script has
// its own folder, simulated region and repositories. go test -update rewrites the expected output in the scripts.
func TestScript(t *testing.T) {
	t.Parallel()
	folders := []string{"testdata/presubmit"}
	if testprocess.Integration {
		folders = append(folders, "testdata/integration")
	}
	runScripts(t, scriptParams(install(t, nil)), folders...)
}

// runScripts runs the scripts of the folders, as many at once as [testprocess.Schedule] allows.
func runScripts(t *testing.T, params testscript.Params, folders ...string) {
	t.Helper()
	params.Files = listScripts(t, folders...)
	params.Deadline, _ = t.Deadline()
	queue := scriptQueue{T: t, running: new(sync.WaitGroup)}
	testscript.RunT(queue, params)
	queue.running.Wait()
}

// listScripts returns the scripts in the folders.
func listScripts(t *testing.T, folders ...string) (files []string) {
	t.Helper()
	for _, folder := range folders {
		found, err := filepath.Glob(filepath.Join(folder, "*.txtar"))
		if err != nil || len(found) == 0 {
			t.Fatalf("no scripts in %s: %v", folder, err)
		}
		files = append(files, found...)
	}
	return files
}

// A scriptQueue starts scripts in their order, as slots become free. t.Parallel would run only one for each CPU.
type scriptQueue struct {
	*testing.T
	running *sync.WaitGroup
}

func (q scriptQueue) Run(name string, script func(testscript.T)) {
	release, err := testprocess.AcquireSlot()
	if err != nil {
		q.Fatal(err)
	}
	q.running.Go(func() {
		defer release()
		q.T.Run(name, func(t *testing.T) { script(scriptQueue{T: t}) })
	})
}

func (scriptQueue) Parallel() {}

func (scriptQueue) Verbose() bool { return testing.Verbose() }

// scriptParams returns the parameters for testscript, with the custom commands. The files script*_test.go document the commands.
func scriptParams(setup func(*testscript.Env) error) testscript.Params {
	params := testscript.Params{
		UpdateScripts:       *update,
		RequireUniqueNames:  true,
		RequireExplicitExec: true,
		Setup:               setup,
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"sim":                    simScriptCommand,
			"kops-env":               kopsEnvCommand,
			"faults":                 faultsCommand,
			"repository":             repositoryCommand,
			"outage":                 outageCommand,
			"edit":                   editCommand,
			"page":                   pageCommand,
			"runbook":                runbookCommand,
			"push":                   pushCommand,
			"exits":                  exitsCommand,
			"start":                  startCommand,
			"end":                    endCommand,
			"signal":                 signalCommand,
			"hunt":                   huntCommand,
			"short-leases":           shortLeasesCommand,
			"eventually":             eventuallyCommand,
			"learn":                  learnCommand,
			"annotate":               annotateCommand,
			"await":                  awaitCommand,
			"await-backup":           awaitBackupCommand,
			"crash-restores":         crashRestoresCommand,
			"capture":                captureCommand,
			"reconciles":             reconcilesCommand,
			"expire":                 expireCommand,
			"alerts":                 alertsCommand,
			"management-cluster":     managementClusterCommand,
			"metrics-are-documented": metricsCommand,
		},
	}
	maps.Copy(params.Cmds, browserCommands)
	return params
}

// setUpScriptEnv gives a script the example manifests, and an environment that is isolated from the current user's AWS profile,
// Git configuration and cache.
func setUpScriptEnv(env *testscript.Env) error {
	for from, to := range map[string]string{
		"testdata/small.yaml":                        "small.yaml",
		"../../examples/ha.example.com/cluster.yaml": "ha.yaml",
	} {
		data, err := os.ReadFile(from)
		if err != nil {
			return err
		}
		name := filepath.Join(env.WorkDir, to)
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			return err
		}
		if err := os.WriteFile(name, data, 0o600); err != nil {
			return err
		}
	}
	env.Setenv("REPOSITORY", testprocess.Root())
	// What hack/install-deps.sh has installed comes first, because the host's AWS CLI may be too old.
	env.Setenv("PATH", testprocess.Path("deps/bin")+string(filepath.ListSeparator)+env.Getenv("PATH"))
	home := filepath.Join(env.WorkDir, ".home")
	for key, value := range map[string]string{
		"HOME": home, "XDG_CACHE_HOME": filepath.Join(home, "cache"), "XDG_CONFIG_HOME": filepath.Join(home, "config"),
		"AWS_CONFIG_FILE": filepath.Join(home, "aws"), "AWS_SHARED_CREDENTIALS_FILE": filepath.Join(home, "aws-credentials"),
		"AWS_EC2_METADATA_DISABLED": "true", // tests must not contact 169.254.169.254
		"QUORATE_AWS_RATE_LIMIT":    "0",    // scripts reconcile fifty times as often as a real service
		"AWS_ACCESS_KEY_ID":         "script", "AWS_SECRET_ACCESS_KEY": "script",
		"AWS_ENDPOINT_URL":  "http://127.0.0.1:1", // a closed port, until the script starts a region
		"GOGC":              os.Getenv("GOGC"),
		"QUORATE_MUTANT":    os.Getenv("QUORATE_MUTANT"), // the rule that test/chaos/mutate has disabled
		"GIT_CONFIG_GLOBAL": os.DevNull, "GIT_CONFIG_SYSTEM": os.DevNull,
		"GIT_AUTHOR_NAME": "Ada", "GIT_AUTHOR_EMAIL": "ada@example.com",
		"GIT_COMMITTER_NAME": "Ada", "GIT_COMMITTER_EMAIL": "ada@example.com",
	} {
		env.Setenv(key, value)
	}

	// Without a proxy, a command that lacks --proxy would probe the simulated addresses and names on the real network.
	proxy, stop, err := startLoopbackProxy()
	if err != nil {
		return err
	}
	env.Defer(stop)
	env.Setenv("QUORATE_PROXY", proxy)

	// Concurrent scripts already fill the CPUs, so more threads per program only add scheduling overhead.
	env.Setenv("GOMAXPROCS", "1")
	env.Values[processesKey{}] = map[string]*process{}
	env.Values[scriptKey{}] = env.T()
	env.Values[browserSession{}] = &browserSession{}
	return nil
}
