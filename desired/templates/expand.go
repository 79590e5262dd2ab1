package templates

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/internal/kopsbin"
)

// An ExpandFunc is [Expander.Expand] bound to a context.
type ExpandFunc func(Input) ([]byte, []kopsspec.Problem, error)

// An Expander runs kops toolbox template. It is safe for concurrent use.
type Expander struct {
	// Find returns the kops binary of a version. It is usually [kopsbin.Finder.Find].
	Find func(ctx context.Context, version string) (kopsbin.Binary, error)
	// Cache holds the results by kops binary and input.
	Cache *durable.Cache

	mu       sync.Mutex
	failures map[string]failure
}

// A failure is a run of kops that produced neither manifests nor a template error, for example because it timed out.
type failure struct {
	err     error
	retryAt time.Time
}

const (
	// expandTimeout is about 300 times the duration of a typical expansion.
	expandTimeout = 30 * time.Second
	// retryFactor sets the backoff after a failed run, as a multiple of that run's duration. A template that never finishes
	// must not keep the service busy.
	retryFactor = 30
)

// A result is the cached outcome of an expansion.
type result struct {
	Text     []byte             `json:"text,omitempty"`
	Problems []kopsspec.Problem `json:"problems,omitempty"`
}

// Expand returns the expanded manifests, or the problems of the input's files. An error means that kops could not be run or did
// not finish, so a retry may succeed.
func (e *Expander) Expand(ctx context.Context, in Input) ([]byte, []kopsspec.Problem, error) {
	if problems := checkFunctions(in); len(problems) > 0 {
		return nil, problems, nil
	}

	binary, err := e.Find(ctx, in.KopsVersion)
	if err != nil {
		return nil, nil, err
	}

	encoded, _ := json.Marshal(in) // it is plain data
	key := fmt.Sprintf("%x", sha256.Sum256(append(encoded, binary.Digest...)))
	var expanded result
	if e.Cache.Load(key, &expanded) {
		return expanded.Text, expanded.Problems, nil
	}

	expanded, err = e.runWithBackoff(ctx, key, binary, in)
	if err != nil {
		return nil, nil, err
	}
	e.Cache.Store(key, expanded)
	return expanded.Text, expanded.Problems, nil
}

// runWithBackoff runs kops. If a run with the same cache key failed recently, it returns that error instead.
func (e *Expander) runWithBackoff(ctx context.Context, key string, binary kopsbin.Binary, in Input) (result, error) {
	start := time.Now()
	e.mu.Lock()
	last := e.failures[key]
	e.mu.Unlock()
	if start.Before(last.retryAt) {
		return result{}, last.err
	}

	expanded, err := runKops(ctx, binary, in)
	if err != nil {
		// A canceled run says nothing about the templates, so it does not delay the next one.
		if ctx.Err() == nil {
			backoff := retryFactor * time.Since(start)
			e.recordFailure(key, failure{err: err, retryAt: time.Now().Add(backoff)})
		}
		return result{}, err
	}
	return expanded, nil
}

func (e *Expander) recordFailure(key string, failed failure) {
	const maxFailures = 1000

	e.mu.Lock()
	defer e.mu.Unlock()

	if e.failures == nil || len(e.failures) > maxFailures {
		e.failures = map[string]failure{}
	}
	e.failures[key] = failed
}

// runKops runs kops toolbox template in a sandbox with no network, no channel, and only the files of the input. Template errors
// become problems in the result.
func runKops(ctx context.Context, binary kopsbin.Binary, in Input) (result, error) {
	workspace, err := binary.NewWorkspace()
	if err != nil {
		return result{}, err
	}
	defer workspace.Close()
	workspace.Timeout = expandTimeout

	fileFlags, err := writeFiles(workspace, in)
	if err != nil {
		return result{}, err
	}
	args := []string{
		"toolbox", "template",
		"--name=" + in.Cluster,
		"--channel=none",
		fmt.Sprint("--fail-on-missing=", !in.AllowMissing),
	}

	out, err := workspace.Run(ctx, append(args, fileFlags...)...)
	if exitErr, exited := errors.AsType[kopsbin.ExitError](err); exited && isInputError(exitErr) {
		return result{Problems: []kopsspec.Problem{in.problemFromKopsError(exitErr.Message)}}, nil
	}
	if err != nil {
		return result{}, err
	}

	if len(out.Stdout) > kopsspec.MaxBytes {
		message := fmt.Sprintf("the templates expand to more than %d bytes; check their loops", kopsspec.MaxBytes)
		return result{Problems: []kopsspec.Problem{newProblem(in.Config, 1, 1, message)}}, nil
	}
	return result{Text: out.Stdout}, nil
}

// isInputError reports whether kops has failed because of the input's files. Those messages begin with "unable".
func isInputError(exit kopsbin.ExitError) bool { return strings.HasPrefix(exit.Message, "unable ") }

// writeFiles copies the input's files to the workspace, in one folder for each flag, and returns the flags that name them.
func writeFiles(workspace *kopsbin.Workspace, in Input) ([]string, error) {
	var flags []string
	for flag, files := range in.filesByFlag() {
		if len(files) > 0 && flag != "values" {
			flags = append(flags, "--"+flag+"="+flag)
		}

		for i, file := range files {
			// kops reads a folder in name order, so numbered subfolders keep the order. The base name stays, because it names a
			// snippet.
			name := fmt.Sprintf("%s/%06d/%s", flag, i, path.Base(file.Path))
			if err := workspace.Write(name, file.Data); err != nil {
				return nil, err
			}

			// Before 1.36, kops accepts no folder for --values. It parses the flag as CSV.
			if flag == "values" {
				flags = append(flags, `--values="`+strings.ReplaceAll(name, `"`, `""`)+`"`)
			}
		}
	}
	return flags, nil
}

// filesByFlag returns the input's files, keyed by the flag of kops toolbox template that takes them.
func (in Input) filesByFlag() map[string][]File {
	return map[string][]File{"template": in.Templates, "values": in.Values, "snippets": in.Snippets}
}
