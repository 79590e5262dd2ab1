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

// An ExpandFunc is [Expander.Expand] with a context.
type ExpandFunc func(Input) ([]byte, []kopsspec.Problem, error)

// An Expander runs kops toolbox template. It is safe for concurrent use.
type Expander struct {
	// Find returns the kops of a version; [kopsbin.Finder.Find] does.
	Find func(ctx context.Context, version string) (kopsbin.Binary, error)
	// Cache holds the results by kops binary and input.
	Cache *durable.Cache

	mu       sync.Mutex
	failures map[string]failure
}

// A failure is a run of kops that ended without a verdict.
type failure struct {
	err     error
	retryAt time.Time
}

const (
	// expandTimeout is 300 times what a usual template takes.
	expandTimeout = 30 * time.Second
	// retryFactor is how many times its own duration a failed run is not repeated: a template that never ends must not keep
	// the service busy.
	retryFactor = 30
)

// result is what the cache holds.
type result struct {
	Text     []byte             `json:"text,omitempty"`
	Problems []kopsspec.Problem `json:"problems,omitempty"`
}

// Expand returns the manifests, or the problems of the input's files. An error means that kops could not be run to its end,
// so another try may succeed.
func (e *Expander) Expand(ctx context.Context, in Input) ([]byte, []kopsspec.Problem, error) {
	if problems := checkFunctions(in); len(problems) > 0 {
		return nil, problems, nil
	}
	binary, err := e.Find(ctx, in.KopsVersion)
	if err != nil {
		return nil, nil, err
	}
	question, _ := json.Marshal(in) // it is plain data
	key := fmt.Sprintf("%x", sha256.Sum256(append(question, binary.Digest...)))
	var r result
	if !e.Cache.Load(key, &r) {
		if r, err = e.runWithBackoff(ctx, key, binary, in); err != nil {
			return nil, nil, err
		}
		e.Cache.Store(key, r)
	}
	return r.Text, r.Problems, nil
}

func (e *Expander) runWithBackoff(ctx context.Context, key string, binary kopsbin.Binary, in Input) (result, error) {
	start := time.Now()
	e.mu.Lock()
	last := e.failures[key]
	e.mu.Unlock()
	if start.Before(last.retryAt) {
		return result{}, last.err
	}
	r, err := runKops(ctx, binary, in)
	if err != nil && ctx.Err() == nil {
		const maxFailures = 1000
		e.mu.Lock()
		defer e.mu.Unlock()
		if e.failures == nil || len(e.failures) > maxFailures {
			e.failures = map[string]failure{}
		}
		e.failures[key] = failure{err, time.Now().Add(retryFactor * time.Since(start))}
	}
	return r, err
}

// runKops gives kops no network, no channel and no file but those of the input.
func runKops(ctx context.Context, binary kopsbin.Binary, in Input) (result, error) {
	workspace, err := binary.NewWorkspace()
	if err != nil {
		return result{}, err
	}
	defer workspace.Close()
	workspace.Timeout = expandTimeout
	args := []string{"toolbox", "template", "--name=" + in.Cluster, "--channel=none", fmt.Sprint("--fail-on-missing=", !in.AllowMissing)}
	for flag, files := range in.byFlag() {
		if len(files) > 0 && flag != "values" {
			args = append(args, "--"+flag+"="+flag)
		}
		for i, f := range files {
			// kops reads a folder in the order of the names, and a snippet goes by its own.
			name := fmt.Sprintf("%s/%06d/%s", flag, i, path.Base(f.Path))
			if err := workspace.Write(name, f.Data); err != nil {
				return result{}, err
			}
			if flag == "values" { // kops before 1.36 reads no folder of them. The flag is a line of CSV.
				args = append(args, `--values="`+strings.ReplaceAll(name, `"`, `""`)+`"`)
			}
		}
	}
	out, err := workspace.Run(ctx, args...)
	if refusal, refused := errors.AsType[kopsbin.ExitError](err); refused && strings.HasPrefix(refusal.Message, "unable ") {
		return result{Problems: []kopsspec.Problem{in.locate(refusal.Message)}}, nil
	}
	if err == nil && len(out.Stdout) > kopsspec.MaxBytes {
		message := fmt.Sprintf("the templates expand to more than %d bytes; check their loops", kopsspec.MaxBytes)
		return result{Problems: []kopsspec.Problem{newProblem(in.Config, 1, 1, message)}}, nil
	}
	return result{Text: out.Stdout}, err
}

func (in Input) byFlag() map[string][]File {
	return map[string][]File{"template": in.Templates, "values": in.Values, "snippets": in.Snippets}
}

var (
	workspaceFile = regexp.MustCompile(`(?s)\b(template|values|snippets)/(\d{6})/.*?, error: (.*)`)
	// The last position is the innermost one: an error in a snippet is wrapped in that of its include.
	templatePosition = regexp.MustCompile(`(?s)^(?:.*\s)?template: ([^:]+):(\d+)(?::(\d+))?: (?:executing "[^"]*" )?(.*)`)
	yamlPosition     = regexp.MustCompile(`(?s)yaml: line (\d+): (.*)`)
)

// locate finds the file and line of the repository that an error of kops is about.
func (in Input) locate(message string) kopsspec.Problem {
	number := func(digits string) int {
		n, _ := strconv.Atoi(digits) // 0 if it is absent
		return n
	}
	file := in.Config
	isValues := false
	if match := workspaceFile.FindStringSubmatch(message); match != nil {
		if files := in.byFlag()[match[1]]; number(match[2]) < len(files) {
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
