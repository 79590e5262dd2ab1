package kopsbin

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

var buildFakeKops = sync.OnceValues(func() ([]byte, error) {
	dir, _ := os.MkdirTemp("", "fakekops")
	defer os.RemoveAll(dir)
	build := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-s", "-o", dir, "./testdata/fakekops")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("%w: %s", err, out)
	}
	return os.ReadFile(filepath.Join(dir, "fakekops"))
})

func fakeKops(t *testing.T, version string) (program []byte, digest string) {
	t.Helper()
	program, err := buildFakeKops()
	if err != nil {
		t.Fatal(err)
	}
	program = slices.Concat(program, []byte("version="+version))
	return program, fmt.Sprintf("%x", sha256.Sum256(program))
}

func install(t *testing.T, path, version string) (digest string) {
	t.Helper()
	program, digest := fakeKops(t, version)
	os.MkdirAll(filepath.Dir(path), 0o700)
	syscall.ForkLock.RLock() // a child must not inherit the file while it is open for writing
	defer syscall.ForkLock.RUnlock()
	if err := os.WriteFile(path, program, 0o700); err != nil {
		t.Fatal(err)
	}
	return digest
}

func wantError(t *testing.T, err, kind error, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !errors.Is(err, kind) || !strings.Contains(err.Error(), part) {
			t.Errorf("got %v, want %q with %q", err, kind, part)
		}
	}
}

func TestFindUsesTheVersionThatTheBinaryReports(t *testing.T) {
	first, second := t.TempDir(), t.TempDir()
	want := map[string]string{
		"":       install(t, filepath.Join(first, "kops", "kops"), DefaultVersion),
		"1.32.1": install(t, filepath.Join(first, "kops-1.32.1"), "1.32.1"),
		"1.37.0": install(t, filepath.Join(second, "kops"), "1.37.0"),
	}
	install(t, filepath.Join(first, "kops-1.35.1"), "1.35.0")
	f := NewFinder(Config{Dirs: []string{first, second}})
	for version, digest := range want {
		if got, err := f.Find(t.Context(), version); err != nil || got.Digest != digest {
			t.Errorf("Find(%q) = %+v, %v; want the binary that reports this version", version, got, err)
		}
	}
	_, err := f.Find(t.Context(), "1.35.1")
	wantError(t, err, ErrNotFound, "kops 1.35.1 is not installed", "kops-1.35.1 is kops 1.35.0", "found 1.32.1, ", Releases+"/v1.35.1/kops-", first)
}

func TestFindSaysWhyAPathCannotBeInspected(t *testing.T) {
	dir := t.TempDir()
	install(t, filepath.Join(dir, "kops"), "1.35.0") // so kops/kops leads through a file, which is not worth a mention
	loop := filepath.Join(dir, "kops-1.35.1")
	if err := os.Symlink(loop, loop); err != nil {
		t.Fatal(err)
	}

	_, err := NewFinder(Config{Dirs: []string{dir}}).Find(t.Context(), "1.35.1")
	wantError(t, err, ErrNotFound, "(resolve "+loop, "too many links; found 1.35.0)")
}

func TestUnsupportedVersions(t *testing.T) {
	for version, want := range map[string]string{
		"1.31.9": "only 1.32 to 1.37; write", "1.39.0": "update Quorate", "1.38.0-beta.1": "update Quorate", "2.33.0": "update Quorate", "1.36": "not a version", "1.36.2/../../x": "not a version", "1.36.2+x": "not a version", "1.36.02": "not a version",
	} {
		_, err := NewFinder(Config{}).Find(t.Context(), version)
		wantError(t, err, ErrUnsupported, want)
	}
}

func TestKnownBinaryIsNeitherRunNorHashedAfterARestart(t *testing.T) {
	config := Config{Dirs: []string{t.TempDir()}, Cache: t.TempDir()}
	install(t, filepath.Join(config.Dirs[0], "kops"), "1.35.0")
	found, err := NewFinder(config).Find(t.Context(), "1.35.0")
	if err != nil {
		t.Fatal(err)
	}
	// Put a fake digest in the cache. Find returns it only if it neither hashes nor runs the binary.
	entries, _ := filepath.Glob(filepath.Join(config.Cache, "digests", "*"))
	fakeDigest := strings.Repeat("a", 64)
	os.WriteFile(entries[0], []byte(fakeDigest+"\n"), 0o600)
	os.Rename(filepath.Join(config.Cache, "versions", found.Digest), filepath.Join(config.Cache, "versions", fakeDigest))
	t.Setenv("TMPDIR", "/nonexistent") // kops cannot run without a workspace
	if got, err := NewFinder(config).Find(t.Context(), "1.35.0"); err != nil || got.Digest != fakeDigest {
		t.Errorf("Find() = %+v, %v; want the digest from the cache", got, err)
	}
	config.Digests = []string{fakeDigest}
	_, err = NewFinder(config).Find(t.Context(), "1.35.0")
	wantError(t, err, ErrNotFound, found.Digest+", which is not allowed")
}

func TestReplacedBinaryIsNotRunUnderItsOldDigest(t *testing.T) {
	path := filepath.Join(t.TempDir(), "kops")
	f := NewFinder(Config{Dirs: []string{filepath.Dir(path)}, Digests: []string{install(t, path, "1.35.0")}})
	binary, err := f.Find(t.Context(), "1.35.0")
	if err != nil {
		t.Fatal(err)
	}
	before, _ := os.Stat(path)
	install(t, path, "1.35.1")
	os.Chtimes(path, before.ModTime(), before.ModTime())
	w, _ := binary.NewWorkspace()
	defer w.Close()
	if _, err := w.Run(t.Context(), "version"); err == nil || !strings.Contains(err.Error(), "has changed") {
		t.Errorf("Run returned %v, want an error that the binary has changed", err)
	}
	_, err = f.Find(t.Context(), "1.35.0")
	wantError(t, err, ErrNotFound, "not allowed")
}

func TestDownload(t *testing.T) {
	var requests atomic.Int32
	mirror := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		version := strings.TrimPrefix(path.Dir(r.URL.Path), "/v")
		program, digest := fakeKops(t, strings.Replace(version, "1.33.2", "1.33.1", 1))
		switch {
		case version == "1.33.0":
			http.NotFound(w, r)
		case path.Ext(r.URL.Path) == ".sha256":
			fmt.Fprintln(w, digest)
		case version == "1.33.1":
			w.Write(program[1:])
		default:
			w.Write(program)
		}
	}))
	defer mirror.Close()
	config := Config{Cache: t.TempDir(), Mirror: strings.Replace(mirror.URL, "//", "//user:secret@", 1)}
	f := NewFinder(config)

	_, err := f.Find(ForPullRequest(t.Context(), true), "1.37.0")
	if wantError(t, err, ErrNotFound, "from a fork"); requests.Load() != 0 {
		t.Error("a pull request from a fork caused a download request")
	}
	for version, want := range map[string]string{"1.33.0": "HTTP 404", "1.33.1": "is published", "1.33.2": "it is kops 1.33.1"} {
		_, err := f.Find(t.Context(), version)
		wantError(t, err, ErrNotFound, want)
		before := requests.Load()
		if _, err = f.Find(t.Context(), version); requests.Load() != before || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: the download was repeated at once, or the error has the password: %v", version, err)
		}
	}
	downloads := filepath.Join(config.Cache, "downloads")
	if left, _ := os.ReadDir(downloads); len(left) > 0 {
		t.Errorf("failed downloads left %v", left)
	}

	for i := range maxDownloads {
		old := filepath.Join(downloads, fmt.Sprint("kops-1.32.", i))
		os.WriteFile(old, nil, 0o600)
		os.Chtimes(old, time.Time{}, time.Unix(int64(i+1), 0))
	}
	requests.Store(0)
	var callers sync.WaitGroup
	for range 3 {
		callers.Go(func() {
			if _, err := f.Find(t.Context(), "1.37.0"); err != nil {
				t.Error(err)
			}
		})
	}
	callers.Wait()
	if _, err := NewFinder(config).Find(ForPullRequest(t.Context(), true), "1.37.0"); err != nil || requests.Load() != 2 {
		t.Errorf("got %d requests, want 2 (binary and checksum); error after a restart: %v", requests.Load(), err)
	}
	if left, _ := os.ReadDir(downloads); len(left) != maxDownloads || left[0].Name() != "kops-1.32.1" {
		t.Errorf("cached downloads = %v, want only the oldest one evicted", left)
	}

	config.Digests = []string{strings.Repeat("a", 64)}
	_, err = NewFinder(config).Find(t.Context(), "1.36.0")
	if wantError(t, err, ErrNotFound, "is not allowed"); requests.Load() != 3 {
		t.Error("a binary that is not allowed was downloaded")
	}
}

func TestPullRequestUsesOneSlotAndDoesNotBlockTheBranch(t *testing.T) {
	path := filepath.Join(t.TempDir(), "kops")
	install(t, path, DefaultVersion)
	ctx, cancel := context.WithCancel(t.Context())
	var runs sync.WaitGroup
	defer runs.Wait()
	defer cancel()
	started := make(chan string, 20)
	// start runs a kops that reports its name and then hangs.
	start := func(ctx context.Context, name string) {
		runs.Go(func() {
			w, _ := Binary{Path: path}.NewWorkspace()
			defer w.Close()
			w.Network = http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				started <- r.Host
				<-ctx.Done()
			})
			if _, err := w.Run(ctx, "https://"+name); ctx.Err() == nil {
				started <- fmt.Sprint(err)
			}
		})
	}
	expect := func(name string) {
		t.Helper()
		select {
		case got := <-started:
			if got != name {
				t.Fatalf("got %s, want %s", got, name)
			}
		case <-time.After(time.Minute):
			t.Fatalf("%s did not start", name)
		}
	}
	greedy := ForPullRequest(ctx, false)
	for range 2 * MaxProcesses {
		start(greedy, "greedy")
	}
	expect("greedy")
	start(ForPullRequest(ctx, false), "other")
	expect("other")
	start(ForPullRequest(ctx, false), "third") // waits for a free slot
	for range MaxProcesses / 2 {
		start(ctx, "branch")
		expect("branch")
	}
}

func TestTheMinorAfterTheNewestIsFound(t *testing.T) {
	var newest int
	if _, err := fmt.Sscanf(NewestMinor, "1.%d", &newest); err != nil {
		t.Fatal(err)
	}
	next := fmt.Sprintf("1.%d.0", newest+1)
	dir := t.TempDir()
	install(t, filepath.Join(dir, "kops"), next)

	if _, err := NewFinder(Config{Dirs: []string{dir}}).Find(t.Context(), next); err != nil {
		t.Error(err)
	}
}
