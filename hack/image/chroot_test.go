package image

import (
	"archive/tar"
	"bytes"
	"debug/buildinfo"
	"encoding/pem"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// A container is the unpacked image with the real binaries. It runs commands as a container runtime would: in that root, as the
// image's user, and with only the image's environment.
type container struct {
	root string
	env  []string
}

// staticBinaries are linked statically, as in a release, because the image has no C library.
var staticBinaries = Binaries{Program: "../../bin/static/quorate", Kops: "../../bin/static/kops"}

func newContainer(t *testing.T) container {
	t.Helper()
	if _, err := os.Stat(staticBinaries[Program]); err != nil {
		t.Fatal("this test needs static programs; run: make bin/static")
	}
	img := firstImage(t, buildIndex(t, staticBinaries, release, "linux/"+runtime.GOARCH))
	config, err := img.ConfigFile()
	if err != nil {
		t.Fatal(err)
	}
	c := container{root: filepath.Join(t.TempDir(), "root"), env: config.Config.Env}
	if err := os.Mkdir(c.root, 0o755); err != nil {
		t.Fatal(err)
	}
	forEachFile(t, img, func(h *tar.Header, r io.Reader) { c.extract(t, h, r) })
	c.addRuntimeFiles(t)
	if err := c.command(t, Program, "version").Run(); errors.Is(err, syscall.EPERM) {
		t.Fatal("this user may not create a user namespace; run the test as root")
	}
	return c
}

// addRuntimeFiles adds the files that a container runtime provides for every image. A program finds its own directory through
// /proc/self/exe, and needs /dev/null to start other programs.
func (c container) addRuntimeFiles(t *testing.T) {
	t.Helper()
	null := filepath.Join(c.root, "dev/null")
	if err := errors.Join(
		os.MkdirAll(filepath.Join(c.root, "proc/self"), 0o755), os.Symlink(Program, filepath.Join(c.root, "proc/self/exe")),
		os.MkdirAll(filepath.Dir(null), 0o755), os.WriteFile(null, nil, 0o666), os.Chmod(null, 0o666),
	); err != nil {
		t.Fatal(err)
	}
}

func (c container) extract(t *testing.T, h *tar.Header, r io.Reader) {
	t.Helper()
	name := filepath.Join(c.root, h.Name)
	var err error
	if h.Typeflag == tar.TypeDir {
		err = os.MkdirAll(name, 0o755)
	} else {
		var f *os.File
		if f, err = os.Create(name); err == nil {
			_, err = io.Copy(f, r)
			err = errors.Join(err, f.Close())
		}
	}
	if os.Getuid() == 0 {
		err = errors.Join(err, os.Chown(name, h.Uid, h.Gid))
	}
	// Set the mode last, because chown clears some of its bits.
	if err := errors.Join(err, os.Chmod(name, h.FileInfo().Mode())); err != nil {
		t.Fatal(err)
	}
}

// writeFile writes a world-readable file into the container.
func (c container) writeFile(t *testing.T, name, text string) {
	t.Helper()
	name = filepath.Join(c.root, name)
	if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(text), 0o644)); err != nil {
		t.Fatal(err)
	}
}

func (c container) command(t *testing.T, program string, args ...string) *exec.Cmd {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir, cmd.Env = State, c.env
	cmd.SysProcAttr = &syscall.SysProcAttr{Chroot: c.root}
	if os.Getuid() == 0 {
		cmd.SysProcAttr.Credential = &syscall.Credential{Uid: User, Gid: User}
		return cmd
	}
	// A user other than root may chroot only in a new user namespace. Map that user to the image's user there.
	cmd.SysProcAttr.Cloneflags = syscall.CLONE_NEWUSER
	cmd.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{ContainerID: User, HostID: os.Getuid(), Size: 1}}
	cmd.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{ContainerID: User, HostID: os.Getgid(), Size: 1}}
	return cmd
}

const schedule = `
  annotations:
    quorate.dev/drift-schedule: "CRON_TZ=Europe/Berlin 0 20 * * MON-FRI"
`

func TestTheProgramRunsInItsImage(t *testing.T) {
	c := newContainer(t)
	manifest, err := os.ReadFile("../../test/e2e/testdata/small.yaml")
	if err != nil {
		t.Fatal(err)
	}
	// The drift schedule makes the program load a time zone.
	text := strings.Replace(string(manifest), "\n  name: small.example.com\n", "\n  name: small.example.com"+schedule, 1)
	c.writeFile(t, "/clusters/small.yaml", text)
	c.writeFile(t, "/broken/small.yaml", strings.Replace(text, "Europe/Berlin", "Europe/Atlantis", 1))

	t.Run("it knows its version", func(t *testing.T) {
		want, err := exec.CommandContext(t.Context(), staticBinaries[Program], "version").Output()
		if err != nil {
			t.Fatal(err)
		}
		if out, err := c.command(t, Program, "version").CombinedOutput(); err != nil || !bytes.Equal(out, want) {
			t.Errorf("quorate version: %v, want the same output as outside the image, got:\n%s", err, out)
		}
	})
	t.Run("it finds and runs its kops", func(t *testing.T) {
		version, err := c.command(t, Kops, "version", "--short").Output()
		if err != nil {
			t.Fatal(err)
		}
		c.writeFile(t, "/store/small.example.com/config", string(manifest))
		c.writeFile(t, "/store/small.example.com/kops-version.txt", string(version))
		out, err := c.command(t, Program, "import", "--state-store=/store", "--cluster=small.example.com").CombinedOutput()
		if err != nil || !strings.Contains(string(out), "found at "+Kops) {
			t.Errorf("quorate import: %v, want it to find the bundled kops, got:\n%s", err, out)
		}
	})
	t.Run("it says what it is made of", func(t *testing.T) {
		info, err := buildinfo.ReadFile(filepath.Join(c.root, Program))
		if err != nil {
			t.Fatal(err)
		}
		if !slices.ContainsFunc(info.Deps, func(m *debug.Module) bool { return m.Path == "github.com/go-git/go-git/v5" && m.Sum != "" }) {
			t.Error("the build info lacks go-git with its checksum, so scanners cannot list the binary's modules")
		}
	})
	t.Run("it has no simulator", func(t *testing.T) {
		if out, err := c.command(t, Program, "sim", "--help").CombinedOutput(); err == nil || !strings.Contains(string(out), "quorate-sim is neither in") {
			t.Errorf("quorate sim: %v, want it to report that quorate-sim is missing, got:\n%s", err, out)
		}
	})
	t.Run("it knows time zones", func(t *testing.T) {
		if out, err := c.command(t, Program, "validate", "/clusters").CombinedOutput(); err != nil || !strings.Contains(string(out), "small.example.com: ok") {
			t.Errorf("quorate validate: %v, want it to accept Europe/Berlin, got:\n%s", err, out)
		}
		if out, err := c.command(t, Program, "validate", "/broken").CombinedOutput(); err == nil || !strings.Contains(string(out), "Atlantis") {
			t.Errorf("quorate validate: %v, want it to reject Europe/Atlantis, got:\n%s", err, out)
		}
	})
	t.Run("it trusts certificates, and others beside them", func(t *testing.T) { checkPrivateCA(t, c) })
}

// checkPrivateCA checks that the service trusts a Git host with a certificate from a private CA only if SSL_CERT_DIR has that CA.
func checkPrivateCA(t *testing.T, c container) {
	host := httptest.NewTLSServer(http.NotFoundHandler())
	defer host.Close()
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: host.Certificate().Raw})
	c.writeFile(t, "/private/authority.crt", string(authority))
	for name, tc := range map[string]struct{ env, want string }{
		"a stranger":       {"", "certificate signed by unknown authority"},
		"one that is told": {"SSL_CERT_DIR=/private", "there is no Git repository"},
	} {
		cmd := c.command(t, Program, "run", "--repo", host.URL+"/clusters.git", "--cache-dir", State+"/"+strings.ReplaceAll(name, " ", "-"), "--poll", "50ms")
		cmd.Env = append(cmd.Env, tc.env)
		watcher := &outputWatcher{want: []byte(tc.want), found: make(chan struct{})}
		cmd.Stdout, cmd.Stderr = watcher, watcher
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		select {
		case <-watcher.found:
		case <-time.After(time.Minute):
			t.Errorf("%s: the service did not print %q within a minute", name, tc.want)
		}
		if err := errors.Join(cmd.Process.Signal(syscall.SIGTERM), cmd.Wait()); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if t.Failed() {
			t.Logf("%s", watcher.output)
		}
	}
}

// An outputWatcher collects the output of a program, and closes found once the output contains want.
type outputWatcher struct {
	output, want []byte
	found        chan struct{}
	closed       bool
}

func (s *outputWatcher) Write(p []byte) (int, error) {
	s.output = append(s.output, p...)
	if !s.closed && bytes.Contains(s.output, s.want) {
		s.closed = true
		close(s.found)
	}
	return len(p), nil
}
