package rendering

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/mod/semver"
)

// program is the name of the one that renders; older versions of kops have theirs behind a dash.
const program = "quorate-kops"

// limit bounds one rendering, which takes some seconds of CPU. Manifests are untrusted input.
const limit = 2 * time.Minute

// A Renderer runs the programs that render, one for each version of kops.
type Renderer struct {
	// Region is where the texts are from that kops does not know by heart, if it is not the internet: what a simulated
	// region says of a program must not be believed of a real one.
	Region string

	folder string
	cache  string
	fetch  Fetch
	slots  chan struct{}

	mu     sync.Mutex
	builds []Build
	known  map[string]map[string]string // texts from outside, by version and URL
	recent map[string]Result            // answers by question
}

// A Build is a program and the version of kops that is in it.
type Build struct {
	Path    string
	Version string
	// Sum tells two builds of one version apart.
	Sum string
}

// New makes a renderer with the programs of a folder: quorate-kops, and quorate-kops-VERSION for other versions
// of kops. Answers are kept below cache; an empty one keeps none. What kops does not know by heart is fetched. It runs nothing.
func New(folder, cache string, fetch Fetch) *Renderer {
	return &Renderer{folder: folder, cache: cache, fetch: fetch, slots: make(chan struct{}, atOnce), known: map[string]map[string]string{}}
}

// ErrNoProgram says that no program of this service renders.
var ErrNoProgram = errors.New("only " + program + " knows what instances boot from, and it is not in the folder of quorate; install both there (make build makes both)")

// Builds lists the programs, the newest version first.
func (r *Renderer) Builds(ctx context.Context) ([]Build, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.builds != nil {
		return r.builds, nil
	}
	paths, err := filepath.Glob(filepath.Join(r.folder, program+"*"))
	if err != nil {
		return nil, err
	}
	var builds []Build
	for _, path := range paths {
		build, err := r.identify(ctx, path)
		if err != nil {
			return nil, err
		}
		builds = append(builds, build)
	}
	if len(builds) == 0 {
		return nil, fmt.Errorf("%w (searched in %s)", ErrNoProgram, r.folder)
	}
	slices.SortFunc(builds, func(a, b Build) int { return compareVersions(b.Version, a.Version) })
	r.builds = builds
	return builds, nil
}

// identify asks a program for its version, and reads all of it. That takes longer than an answer that is known, so it is done
// once for a file of this size and time.
func (r *Renderer) identify(ctx context.Context, path string) (b Build, err error) {
	info, err := os.Stat(path)
	if err != nil {
		return b, err
	}
	kept := r.cached(fmt.Sprintf("build-%x", sha256.Sum256(fmt.Append(nil, path, info.Size(), info.ModTime().UnixNano()))))
	if known, err := os.ReadFile(kept); err == nil && json.Unmarshal(known, &b) == nil && b.Path == path {
		return b, nil
	}
	version, err := r.run(ctx, path, []string{"version"}, nil)
	if err != nil {
		return b, err
	}
	b = Build{Path: path, Version: strings.TrimSpace(string(version))}
	if b.Sum, err = digestOf(path); err != nil {
		return b, err
	}
	known, err := json.Marshal(b)
	keep(kept, known)
	return b, err
}

// build is the program for a version of kops: that version, or else the oldest one that is not older, as kops
// itself refuses to go back; a plan refuses such a substitute. Without a version it is the newest.
func (r *Renderer) build(ctx context.Context, version string) (Build, error) {
	builds, err := r.Builds(ctx)
	if err != nil {
		return Build{}, err
	}
	if version == "" {
		return builds[0], nil
	}
	for _, b := range slices.Backward(builds) {
		if compareVersions(b.Version, version) >= 0 {
			return b, nil
		}
	}
	return Build{}, fmt.Errorf("the cluster was last written by kops %s, and the newest that this service has is %s: update Quorate first", version, builds[0].Version)
}

// Render asks the build for a version of kops what it would make; an empty version means the newest. The same
// request to the same build is answered from memory or from disk: callers must not change an answer.
func (r *Renderer) Render(ctx context.Context, version string, request Request) (Result, error) {
	build, err := r.build(ctx, version)
	if err != nil {
		return Result{}, err
	}
	for {
		if !request.Sketch { // which needs none, and would be another question with each text that comes
			request.Fetched = r.texts(build)
		}
		result, err := r.ask(ctx, build, request)
		if err != nil || len(result.Missing) == 0 {
			return result, err
		}
		if err := r.fetchFor(ctx, build, result.Missing); err != nil {
			return Result{}, err
		}
	}
}

// Terraform asks the newest build what AWS would get, in Terraform's JSON syntax.
func (r *Renderer) Terraform(ctx context.Context, request Request) (Result, error) {
	build, err := r.build(ctx, "")
	if err != nil {
		return Result{}, err
	}
	return r.ask(ctx, build, request, "terraform")
}

// ask runs the program, unless its answer is known.
func (r *Renderer) ask(ctx context.Context, build Build, request Request, verb ...string) (Result, error) {
	question, err := json.Marshal(request)
	if err != nil {
		return Result{}, err
	}
	key := keyOf(build, question, verb)
	if result, known := r.remembered(key); known {
		return result, nil
	}
	kept := r.cached(key)
	answer, err := os.ReadFile(kept)
	fresh := err != nil || !json.Valid(answer) // a power loss can leave half a file
	if fresh {
		if answer, err = r.run(ctx, build.Path, verb, question); err != nil {
			return Result{}, err
		}
	} else {
		now := time.Now()
		_ = os.Chtimes(kept, now, now) // see prune
	}
	var result Result
	if err := json.Unmarshal(answer, &result); err != nil {
		return Result{}, fmt.Errorf("read the answer of %s: %w", build.Path, err)
	}
	if len(result.Missing)+len(result.Problems) > 0 { // a refusal may be a busy computer's
		return result, nil
	}
	if fresh {
		keep(kept, answer)
		r.prune()
	}
	r.remember(key, result)
	return result, nil
}

// mostRecent bounds the answers that are kept in memory, of some hundred kilobytes each: a cluster that is at work is asked
// about again within seconds.
const mostRecent = 64

func (r *Renderer) remembered(key string) (Result, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	result, known := r.recent[key]
	return result, known
}

func (r *Renderer) remember(key string, result Result) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.recent == nil || len(r.recent) >= mostRecent {
		r.recent = map[string]Result{}
	}
	r.recent[key] = result
}

// forgotten is how long an unused answer is kept: longer than any roll, and any wait for approval.
const forgotten = 30 * 24 * time.Hour

// prune removes answers that were not asked for lately.
func (r *Renderer) prune() {
	kept, _ := filepath.Glob(filepath.Join(r.cache, "*.json"))
	for _, path := range kept {
		if info, err := os.Stat(path); err == nil && r.cache != "" && time.Since(info.ModTime()) > forgotten {
			_ = os.Remove(path) // the next one tries again
		}
	}
}

// Keys makes the keysets and secrets that request.Make names, and gives their content by path. They are kept
// nowhere: who asked writes them, once.
func (r *Renderer) Keys(ctx context.Context, version string, request Request) (made map[string]string, err error) {
	err = r.call(ctx, version, "keys", nil, request, &made)
	return made, err
}

// RotationSteps are those of a rotation, in their order: a new key pair is trusted, then it signs, then the old ones are no longer trusted.
var RotationSteps = []string{"add", "promote", "distrust"}

// A Rotation is one of [RotationSteps] for keysets: their documents with the private keys, by name.
type Rotation struct {
	Step    string
	Keysets map[string]string
}

// Rotate gives the new documents of the keysets that have not taken the step yet. They are kept nowhere.
func (r *Renderer) Rotate(ctx context.Context, rotation Rotation) (changed map[string]string, err error) {
	err = r.call(ctx, "", "rotate", nil, rotation, &changed)
	return changed, err
}

// call runs a verb whose answer is not kept.
func (r *Renderer) call(ctx context.Context, version, verb string, environment []string, request, result any) error {
	build, err := r.build(ctx, version)
	if err != nil {
		return err
	}
	question, err := json.Marshal(request)
	if err != nil {
		return err
	}
	answer, err := r.run(ctx, build.Path, []string{verb}, question, environment...)
	if err != nil {
		return err
	}
	return json.Unmarshal(answer, result)
}

// atOnce bounds the programs that run beside each other: each takes a core, and some hundred megabytes.
const atOnce = 2

// run gives the program no other environment: a rendering needs no credentials, and kops takes orders from many variables.
func (r *Renderer) run(ctx context.Context, path string, args []string, in []byte, environment ...string) ([]byte, error) {
	select {
	case r.slots <- struct{}{}:
		defer func() { <-r.slots }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var out, complaint bytes.Buffer
	command := exec.CommandContext(ctx, path, args...)
	command.Env = append([]string{"HOME=/nonexistent", "GOGC=400"}, environment...) // it lives for a second, and collecting garbage was a fifth of that
	command.Stdin, command.Stdout, command.Stderr = bytes.NewReader(in), &out, &complaint
	if err := command.Run(); err != nil {
		return nil, fmt.Errorf("run %s: %w: %s", filepath.Base(path), err, gist(complaint.String()))
	}
	return out.Bytes(), nil
}

// death is how a Go program begins to say why it ends itself, and how klog does, before they list what was running.
var death = regexp.MustCompile(`(?m)^(panic: |fatal error: |F[0-9]{4} ).*`)

// gist is the line of a complaint that says what is wrong.
func gist(complaint string) string {
	if line := death.FindString(complaint); line != "" {
		return line
	}
	lines := strings.Split(strings.TrimSpace(complaint), "\n")
	return lines[len(lines)-1]
}

// keyOf stands for a question to a build.
func keyOf(b Build, question []byte, verb []string) string {
	sum := sha256.New()
	fmt.Fprintln(sum, b.Version, b.Sum, verb)
	sum.Write(question)
	return hex.EncodeToString(sum.Sum(nil))
}

// cached is the path of a file of the cache; empty without a cache.
func (r *Renderer) cached(name string) string {
	if r.cache == "" {
		return ""
	}
	return filepath.Join(r.cache, name+".json")
}

// keep is no promise: who finds nothing renders again.
func keep(path string, answer []byte) {
	if path == "" || os.MkdirAll(filepath.Dir(path), 0o700) != nil {
		return
	}
	file, err := os.CreateTemp(filepath.Dir(path), "new-*")
	if err != nil {
		return
	}
	_, err = file.Write(answer)
	if errors.Join(err, file.Close()) != nil || os.Rename(file.Name(), path) != nil {
		_ = os.Remove(file.Name())
	}
}

func digestOf(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	sum := sha256.New()
	if _, err := io.Copy(sum, file); err != nil {
		return "", err
	}
	return hex.EncodeToString(sum.Sum(nil)), nil
}

// Newer is the newer of two versions of kops; an empty one is the oldest.
func Newer(a, b string) string { return slices.MaxFunc([]string{a, b}, compareVersions) }

// compareVersions orders versions such as 1.36.2. What is no version is the oldest.
func compareVersions(a, b string) int { return semver.Compare("v"+a, "v"+b) }
