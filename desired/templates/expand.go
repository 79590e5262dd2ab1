package templates

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/desired/kopsbin"
	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/durable"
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
	if !e.Cache.Load(key, &expanded) {
		if expanded, err = e.runWithBackoff(ctx, key, binary, in); err != nil {
			return nil, nil, err
		}
		e.Cache.Store(key, expanded)
	}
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
	if err != nil && ctx.Err() == nil {
		const maxFailures = 1000
		e.mu.Lock()
		defer e.mu.Unlock()
		if e.failures == nil || len(e.failures) > maxFailures {
			e.failures = map[string]failure{}
		}
		e.failures[key] = failure{err, time.Now().Add(retryFactor * time.Since(start))}
	}
	return expanded, err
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

	args := []string{
		"toolbox", "template",
		"--name=" + in.Cluster,
		"--channel=none",
		fmt.Sprint("--fail-on-missing=", !in.AllowMissing),
	}
	for flag, files := range in.filesByFlag() {
		if len(files) > 0 && flag != "values" {
			args = append(args, "--"+flag+"="+flag)
		}
		for i, f := range files {
			// kops reads a folder in name order, so numbered subfolders keep the order. The base name stays, because it names a
			// snippet.
			name := fmt.Sprintf("%s/%06d/%s", flag, i, path.Base(f.Path))
			if err := workspace.Write(name, f.Data); err != nil {
				return result{}, err
			}
			if flag == "values" { // Before 1.36, kops accepts no folder for --values. It parses the flag as CSV.
				args = append(args, `--values="`+strings.ReplaceAll(name, `"`, `""`)+`"`)
			}
		}
	}

	out, err := workspace.Run(ctx, args...)
	if exitErr, exited := errors.AsType[kopsbin.ExitError](err); exited && strings.HasPrefix(exitErr.Message, "unable ") {
		return result{Problems: []kopsspec.Problem{in.problemFromKopsError(exitErr.Message)}}, nil
	}
	if err == nil && len(out.Stdout) > kopsspec.MaxBytes {
		message := fmt.Sprintf("the templates expand to more than %d bytes; check their loops", kopsspec.MaxBytes)
		return result{Problems: []kopsspec.Problem{newProblem(in.Config, 1, 1, message)}}, nil
	}
	return result{Text: out.Stdout}, err
}

// filesByFlag returns the input's files, keyed by the flag of kops toolbox template that takes them.
func (in Input) filesByFlag() map[string][]File {
	return map[string][]File{"template": in.Templates, "values": in.Values, "snippets": in.Snippets}
}

var (
	workspaceFile = regexp.MustCompile(`(?s)\b(template|values|snippets)/(\d{6})/.*?, error: (.*)`)
	// The last position is the innermost one: an error in a snippet is wrapped in that of its include.
	templatePosition = regexp.MustCompile(`(?s)^(?:.*\s)?template: ([^:]+):(\d+)(?::(\d+))?: (?:executing "[^"]*" )?(.*)`)
	yamlPosition     = regexp.MustCompile(`(?s)yaml: line (\d+): (.*)`)
)

// problemFromKopsError converts an error message of kops to a problem at the corresponding file and line of the repository.
func (in Input) problemFromKopsError(message string) kopsspec.Problem {
	number := func(digits string) int {
		n, _ := strconv.Atoi(digits) // 0 if it is absent
		return n
	}

	file := in.Config
	isValues := false
	if match := workspaceFile.FindStringSubmatch(message); match != nil {
		if files := in.filesByFlag()[match[1]]; number(match[2]) < len(files) {
			file = files[number(match[2])].Path
			isValues = match[1] == "values"
			message = match[3]
		}
	}

	if isValues {
		if match := yamlPosition.FindStringSubmatch(message); match != nil {
			return newProblem(file, number(match[1]), 1, "this is not valid YAML: "+match[2])
		}
		return newProblem(file, 1, 1, "kops cannot read these values, which must be a mapping: "+message)
	}

	match := templatePosition.FindStringSubmatch(message)
	if match == nil {
		return newProblem(file, 1, 1, "kops cannot expand this for "+in.Cluster+": "+message)
	}

	for _, snippet := range slices.Backward(in.Snippets) {
		if path.Base(snippet.Path) == match[1] {
			file = snippet.Path
			break
		}
	}
	return newProblem(file, number(match[2]), number(match[3])+1, "kops cannot expand this for "+in.Cluster+": "+match[4])
}
