package rendering

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/kopsbin"
)

// newWorkspace prepares a sandbox whose only network is the proxy.
func (j *job) newWorkspace(p *proxy) (*kopsbin.Workspace, error) {
	workspace, err := j.kops.NewWorkspace()
	if err != nil {
		return nil, err
	}

	workspace.Network = p
	workspace.Env = []string{
		"KOPS_STATE_STORE=" + placeholderStateStore,
		"AWS_REGION=" + p.Account.Region,
		"AWS_EC2_METADATA_DISABLED=true",
		"AWS_ACCESS_KEY_ID=" + placeholder,
		"AWS_SECRET_ACCESS_KEY=" + placeholder,
		"KOPS_RUN_OBSOLETE_VERSION=1", // accept the Kubernetes version that the manifest names
	}
	for name, value := range p.Environment {
		workspace.Env = append(workspace.Env, name+"="+value)
	}
	return workspace, nil
}

// kopsEnvironment returns the environment variables for kops. Credentials are replaced by placeholders, and are put back into
// kops's output afterwards.
func (j *job) kopsEnvironment() map[string]string {
	env := map[string]string{}
	if flags := j.featureFlags(); len(flags) > 0 {
		env[featureFlagsVariable] = strings.Join(flags, ",")
	}
	if j.request.Sketch {
		return env // nothing else affects the AWS resources
	}

	for name, value := range j.request.Environment {
		switch {
		case name == featureFlagsVariable:
			continue
		case value != "" && envPlaceholders[name] != "":
			env[name] = envPlaceholders[name]
		case name == "KOPS_BASE_URL":
			env[name] = j.baseURL()
		default:
			env[name] = value
		}
	}
	return env
}

// featureFlags returns the operator's feature flags for kops, followed by those that the job needs.
func (j *job) featureFlags() []string {
	var flags []string
	if own, found := j.request.Environment[featureFlagsVariable]; found {
		flags = append(flags, own)
	}

	if j.documents.hasRole("APIServer") {
		flags = append(flags, "+APIServerNodes") // kops cannot have created such a cluster without it
	}
	if j.request.Sketch {
		flags = append(flags, "+SkipEtcdVersionCheck") // a sketch does not promise that this kops could run the cluster
	}
	if j.request.Sketch || !j.canResolveDigests() {
		flags = append(flags, "-ImageDigest") // every lookup would fail
	}
	return flags
}

// canResolveDigests reports whether the request has a way to find the digest of any container image.
func (j *job) canResolveDigests() bool {
	for _, digest := range j.request.Digests {
		if digest != "" {
			return true
		}
	}
	return j.request.Registries != nil
}

const featureFlagsVariable = "KOPS_FEATURE_FLAGS"

// A taskError has the error message of each failed kops task, by task name. kops would retry these tasks for ten minutes.
type taskError map[string]string

func (e taskError) Error() string {
	if len(e) == 0 {
		return "one of its tasks waits for something that will not happen"
	}
	task := slices.Min(slices.Collect(maps.Keys(e)))
	return e[task] + " (task " + task + ")"
}

// These match lines of kops's log. kops runs its tasks in rounds, and sleeps after a round in which all have failed.
var (
	roundStartLine  = regexp.MustCompile(`\] Tasks: \d+ done`)
	taskFailureLine = regexp.MustCompile(`error running task "([^"]*)" \([^)]*\): (.*)`)
	sleepLine       = regexp.MustCompile(`\] (No progress made, sleeping|Continuing to run)`)
)

// A retryWatcher reads kops's log, and stops kops when it begins to sleep before a retry. kops talks only to a fake AWS whose
// responses never change, so a retry would fail again.
type retryWatcher struct {
	stop    context.CancelCauseFunc
	partial string
	failed  taskError
}

// Write examines the complete lines in data, and keeps the rest for the next call.
func (w *retryWatcher) Write(data []byte) (int, error) {
	w.partial += string(data)
	end := strings.LastIndexByte(w.partial, '\n') + 1
	for line := range strings.Lines(w.partial[:end]) {
		failure := taskFailureLine.FindStringSubmatch(line)
		switch {
		case failure != nil:
			w.failed[failure[1]] = failure[2]
		case roundStartLine.MatchString(line):
			w.failed = taskError{}
		case sleepLine.MatchString(line):
			w.stop(maps.Clone(w.failed))
		}
	}

	w.partial = w.partial[end:]
	return len(data), nil
}

const outDir = "out"

// maxOutputBytes is several hundred times the output for a cluster with ten groups.
const maxOutputBytes = 64 << 20

// readOutput returns the files below outDir, by relative path. It reads only regular files and at most maxOutputBytes, because
// kops could have left a pipe or a huge sparse file.
func readOutput(workspace fs.FS) (map[string]string, error) {
	info, err := fs.Lstat(workspace, outDir)
	if err != nil {
		return nil, err
	}
	if !info.IsDir() {
		return nil, fmt.Errorf("%s is not a directory", outDir)
	}

	files := map[string]string{}
	remaining := int64(maxOutputBytes)
	err = fs.WalkDir(workspace, outDir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if !entry.Type().IsRegular() {
			return nil
		}

		data, err := readAtMost(workspace, path, remaining)
		if err != nil {
			return err
		}
		remaining -= int64(len(data))
		if remaining == 0 {
			return fmt.Errorf("it is larger than %d MiB", maxOutputBytes>>20)
		}

		files[strings.TrimPrefix(path, outDir+"/")] = string(data)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return files, nil
}

// readAtMost returns up to limit bytes of a file. Its errors name the file.
func readAtMost(workspace fs.FS, path string, limit int64) ([]byte, error) {
	file, err := workspace.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return io.ReadAll(io.LimitReader(file, limit))
}
