//go:build soak

package e2e

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
	"golang.org/x/tools/txtar"

	"github.com/quorate/quorate/test/framework/rendertest"
	"github.com/quorate/quorate/test/framework/testprocess"
)

var releaseToFreeze = flag.String("freeze", "", "commit of a new release, whose state TestUpgrades adds to "+frozenDir)

// frozenDir has a folder for each release. It is relative to the module's root.
const frozenDir = "internal/format/testdata/releases"

const (
	upgradedCluster  = "small.example.com"
	upgradedManifest = "clusters/small.yaml"
	applyStatus      = "quorate/apply/" + upgradedCluster + ": "
	kubernetesAPI    = "/_kubernetes/" + upgradedCluster
)

// TestUpgrades runs testdata/upgrades with each release. The release's own binary brings a cluster into a state, and today's
// continues from there.
func TestUpgrades(t *testing.T) {
	t.Parallel()
	for _, commit := range listReleases(t) {
		t.Run(commit, func(t *testing.T) {
			bin, program := installPrograms(t, nil), "quorate-"+commit
			if err := linkOrCopy(testprocess.Require(t, "releases/"+commit+"/quorate"), filepath.Join(bin, program)); err != nil {
				t.Fatal(err)
			}

			// Today's binary inherits the release's cache of kops's output, as a user's does. Other tests must not.
			setup := useInstallation(bin, filepath.Join(rendertest.CacheDir(), program))
			params := scriptParams(func(env *testscript.Env) error {
				err := setup(env)
				env.Vars = append(env.Vars, "RELEASE="+program, "CREATOR="+program,
					"GIT_AUTHOR_NAME=author", "GIT_AUTHOR_EMAIL=author@example.com",
					"GIT_COMMITTER_NAME=author", "GIT_COMMITTER_EMAIL=author@example.com")
				return err
			})
			maps.Copy(params.Cmds, map[string]func(*testscript.TestScript, bool, []string){
				"released-cluster": releasedClusterCommand,
				"halt-release":     haltReleaseCommand,
				"stop-release":     stopReleaseCommand,
				"upgrade":          upgradeCommand,
				"settles":          settlesCommand,
			})
			runScripts(t, params, "testdata/upgrades")
		})
	}
}

// listReleases returns the commits whose state is frozen, or only the one of -freeze.
func listReleases(t *testing.T) (commits []string) {
	t.Helper()
	if *releaseToFreeze != "" {
		return []string{*releaseToFreeze}
	}

	folders, err := os.ReadDir(filepath.Join(repositoryRoot, frozenDir))
	if err != nil {
		t.Fatal(err)
	}
	for _, folder := range folders {
		commits = append(commits, folder.Name())
	}
	return commits
}

// releasedClusterCommand is: released-cluster
//
// The release creates a cluster with exactly two workers, and then runs as the service "release" on clusters/small.yaml.
func releasedClusterCommand(ts *testscript.TestScript, neg bool, args []string) {
	requireUsage(ts, !neg && len(args) == 0, "released-cluster")
	editCommand(ts, false, []string{"small.yaml", "minSize: 1\n  maxSize: 2", "minSize: 2\n  maxSize: 2"})
	simScriptCommand(ts, false, []string{"--running", "small.yaml", "--etcd-log", "etcd.log"})
	ts.Setenv("QUORATE_PROXY", ts.Getenv("PROXY"))

	repositoryCommand(ts, false, []string{"clusters"})
	ts.Check(ts.Exec("cp", "small.yaml", upgradedManifest))
	pushCommand(ts, false, []string{"clusters", "Add the cluster"})

	startService(ts, "release", ts.Getenv("RELEASE"))
	awaitCommand(ts, false, []string{applyStatus + "success: "})
}

func startService(ts *testscript.TestScript, name, program string) {
	startCommand(ts, false, []string{
		name, program, "run", "--repo", "clusters.git", "--cache-dir", "state", "--poll", "1s", "--soon", "1s", "--drift", "@every 5s",
	})
}

// haltReleaseCommand is: halt-release
//
// It commits workers of the type m5.large, which does not boot, and waits until the release has halted and rolled back. It sets
// RETRY to the ID that the release offers.
func haltReleaseCommand(ts *testscript.TestScript, neg bool, args []string) {
	requireUsage(ts, !neg && len(args) == 0, "halt-release")
	faultsCommand(ts, false, []string{`{"unbootable": ["m5.large"]}`})
	editCommand(ts, false, []string{upgradedManifest, "t3.large", "m5.large"})
	pushCommand(ts, false, []string{"clusters", "Use workers that do not boot"})

	// The instance gets older than its time limit once the release watches it.
	captureCommand(ts, false, []string{"BROKEN", `^nodes\S+ m5.large running (\S+)`, "show", "instances"})
	reconcilesCommand(ts, false, []string{"release", "2"})
	callFromScript(ts, http.MethodPost, "/_age?by=20m&id="+ts.Getenv("BROKEN"), "")

	awaitCommand(ts, false, []string{applyStatus + `failure: .*retry-\w+.*\[RollHalted\]`})
	learnCommand(ts, false, []string{"RETRY", `(retry-\w+)`, "statuses"})
	awaitWorkers(ts, "t3.large")
	reconcilesCommand(ts, false, []string{"release", "2"})
}

// awaitWorkers waits until the only instances are one control-plane node and two workers of the type.
func awaitWorkers(ts *testscript.TestScript, instanceType string) {
	eventuallyCommand(ts, false, []string{`\Amaster.*\n(nodes\S+ ` + instanceType + ` running \S+\n){2}\z`, "show", "instances"})
}

// stopReleaseCommand is: stop-release [STATE]
//
// It stops the release, and describes what that has left in the files instances, groups, tags, annotations and history. With -freeze,
// it also keeps the state under the name STATE.
func stopReleaseCommand(ts *testscript.TestScript, neg bool, args []string) {
	requireUsage(ts, !neg && len(args) <= 1, "stop-release [STATE]")
	endCommand(ts, false, []string{"release", "TERM"})

	for _, kind := range []string{"instances", "groups", "tags"} {
		ts.Check(os.WriteFile(ts.MkAbs(kind), []byte(outputOf(ts, "show", kind)), 0o600))
	}
	ts.Check(os.WriteFile(ts.MkAbs("annotations"), []byte(listOwnAnnotations(ts)), 0o600))
	ts.Check(os.WriteFile(ts.MkAbs("history"), []byte(outputOf(ts, ts.Getenv("RELEASE"), "history", "--repo", "clusters.git")), 0o600))

	if *releaseToFreeze != "" && len(args) == 1 {
		freezeState(ts, filepath.Join(testprocess.Root(), frozenDir, *releaseToFreeze, args[0]+".txtar"))
	}
}

// upgradeCommand is: upgrade
//
// It starts today's binary as the service "service", on the release's state store, cache and repository.
func upgradeCommand(ts *testscript.TestScript, neg bool, args []string) {
	requireUsage(ts, !neg && len(args) == 0, "upgrade")
	startService(ts, "service", "quorate")
}

// outputOf runs a program that must succeed, and returns its standard output.
func outputOf(ts *testscript.TestScript, program string, args ...string) string {
	ts.Check(ts.Exec(program, args...))
	return ts.ReadFile("stdout")
}

// listOwnAnnotations returns a line for each of Quorate's annotations of a node: NODE KEY=VALUE.
func listOwnAnnotations(ts *testscript.TestScript) string {
	var nodes struct {
		Items []struct {
			Metadata struct {
				Name        string
				Annotations map[string]string
			}
		}
	}

	// A cluster has no API in the middle of a restore.
	status, answer := sendFromScript(ts, http.MethodGet, kubernetesAPI+"/api/v1/nodes", "")
	if status != http.StatusOK {
		ts.Logf("the nodes cannot be listed: %d: %s", status, answer)
		return ""
	}
	ts.Check(json.Unmarshal([]byte(answer), &nodes))

	var lines []string
	for _, node := range nodes.Items {
		for key, value := range node.Metadata.Annotations {
			if strings.HasPrefix(key, "quorate.dev/") {
				lines = append(lines, fmt.Sprintf("%s %s=%s\n", node.Metadata.Name, key, value))
			}
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "")
}

var (
	// historyEntry matches the number of an entry in the output of quorate history.
	historyEntry = regexp.MustCompile(`(?m)^\S+  ` + upgradedCluster + ` (#\d+) .*`)

	workMark      = regexp.MustCompile(`.* quorate.dev/(halted|rolled-from|surge|swap|suspended|limits|protected|leaving|unhealthy)=.*`)
	nodeMark      = regexp.MustCompile(`"unschedulable":true|"quorate.dev/[^"]*"|scheduled-for-update|scale-down-disabled`)
	misreadInLog  = regexp.MustCompile(`.*(damaged|cannot be read|cannot read|msg=drift).*`)
	misreadInNote = regexp.MustCompile(`.*(in progress|outside Git).*`)
)

// settlesCommand is: settles TYPE
//
// It waits until today's service has applied the head commit, with two workers of the type, and stops the service. It fails if
// anything is left over, was misread, or is missing from the history.
func settlesCommand(ts *testscript.TestScript, neg bool, args []string) {
	requireUsage(ts, !neg && len(args) == 1, "settles TYPE")
	awaitCommand(ts, false, []string{applyStatus + "success: "})
	awaitWorkers(ts, args[0])
	reconcilesCommand(ts, false, []string{"service", "2"})
	awaitCommand(ts, false, []string{"quorate/drift/" + upgradedCluster + ": success: no drift"})
	endCommand(ts, false, []string{"service", "TERM"})

	forbid := func(what string, pattern *regexp.Regexp, text string) {
		if found := pattern.FindAllString(text, -1); found != nil {
			ts.Fatalf("%s:\n%s", what, strings.Join(found, "\n"))
		}
	}

	group := outputOf(ts, "awscall", "autoscaling", "DescribeAutoScalingGroups", "AutoScalingGroupNames.member.1=nodes."+upgradedCluster)
	for _, size := range []string{"MinSize", "DesiredCapacity", "MaxSize"} {
		if !strings.Contains(group, "<"+size+">2<") {
			ts.Fatalf("the workers' %s is not 2", size)
		}
	}
	forbid("the group is not as it was", regexp.MustCompile(`<ProcessName>\w+|<ProtectedFromScaleIn>true`), group)
	forbid("tags are left over", workMark, outputOf(ts, "show", "tags"))
	forbid("nodes are still marked", nodeMark, outputOf(ts, "request", http.MethodGet, kubernetesAPI+"/api/v1/nodes"))
	forbid("the service has misread the release's state", misreadInLog, ts.ReadFile("service.log"))
	exitsCommand(ts, false, []string{"0", "quorate", "plan", "clusters"})

	history := outputOf(ts, "quorate", "history", "--repo", "clusters.git")
	forbid("the history is wrong", misreadInNote, history)
	requireEntries(ts, ts.ReadFile("history"), history)
	ts.Check(ts.Exec("quorate", "history", "--verify", "--repo", "clusters.git"))
}

// requireEntries fails unless the history still has each entry that had ended before. One in progress gets the number of its end.
func requireEntries(ts *testscript.TestScript, before, after string) {
	entries := historyEntry.FindAllStringSubmatch(before, -1)
	if len(entries) == 0 {
		ts.Fatalf("the release's history has no entry:\n%s", before)
	}

	for _, entry := range entries {
		if !strings.Contains(entry[0], "in progress") && !strings.Contains(after, " "+entry[1]+" ") {
			ts.Fatalf("the history has lost: %s", entry[0])
		}
	}
}

// unfrozenObject matches what is left out of the frozen state. These objects are large or secret, and have kops's formats.
var unfrozenObject = regexp.MustCompile(`/rendering\.json$|/pki/|/boot/`)

// freezeState writes what the release has stored to a new archive. Package formattest describes its files.
func freezeState(ts *testscript.TestScript, file string) {
	files := map[string]string{"tags": ts.ReadFile("tags"), "annotations": ts.ReadFile("annotations")}

	listing := getFromRegion(ts, "/state.example.com?list-type=2&prefix=.quorate/")
	for _, match := range objectKey.FindAllStringSubmatch(listing, -1) {
		if key := match[1]; !unfrozenObject.MatchString(key) || strings.Contains(key, "/launch/") {
			files[path.Join("store", strings.TrimPrefix(key, ".quorate/"))] = getFromRegion(ts, "/state.example.com/"+key)
		}
	}

	// This document has all resources, and is as large as the others together. A halt has digests of them.
	if !strings.Contains(files["tags"], "quorate.dev/halted") {
		delete(files, path.Join("store", upgradedCluster, "drift.json"))
	}

	ts.Check(fs.WalkDir(os.DirFS(ts.MkAbs("state")), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || path.Ext(name) != ".json" {
			return err
		}
		if content := ts.ReadFile(path.Join("state", name)); strings.Contains(content, `"sha256":`) {
			files[path.Join("cache", name)] = content
		}
		return nil
	}))

	git := func(args ...string) string {
		return outputOf(ts, "git", append([]string{"-C", "clusters.git"}, args...)...)
	}
	for name := range strings.FieldsSeq(git("ls-tree", "-r", "--name-only", "refs/notes/quorate")) {
		files[path.Join("notes", name)] = git("show", "refs/notes/quorate:"+name)
	}
	for commit := range strings.FieldsSeq(git("rev-list", "main")) {
		files[path.Join("manifests", commit+".yaml")] = git("show", commit+":small.yaml")
	}

	ts.Check(writeNewArchive(file, files))
}

// writeNewArchive fails if the file exists.
func writeNewArchive(file string, files map[string]string) error {
	archive := &txtar.Archive{Comment: fmt.Appendf(nil, "Written by the release %s. Never change this file.\n", *releaseToFreeze)}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if strings.Contains(files[name], "PRIVATE KEY") {
			return fmt.Errorf("%s has a private key; add it to unfrozenObject", name)
		}
		archive.Files = append(archive.Files, txtar.File{Name: name, Data: []byte(files[name])})
	}

	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	out, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return fmt.Errorf("the state of a release is frozen only once: %w", err)
	}
	_, err = out.Write(txtar.Format(archive))
	return errors.Join(err, out.Close())
}
