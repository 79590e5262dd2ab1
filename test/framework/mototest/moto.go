// Package mototest runs moto, a third-party AWS emulator, for tests.
//
// A test against both moto and the simulated region catches mistakes that the product and the simulator share. The tests of
// a package share a [Server].
package mototest

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/quorate/quorate/test/framework/testprocess"
)

const program = "moto_server"

// listenMessage matches the log line in which moto reports its URL.
var listenMessage = regexp.MustCompile(`Running on (http://127\.0\.0\.1:\d+)`)

// startTimeout is generous, because Python imports many modules and test hosts are busy.
const startTimeout = time.Minute

// Server is a moto server that the tests of a package use one after another. It starts
// when the first test asks for it.
type Server struct {
	// Images are the AMIs that the server offers, as OWNER/NAME.
	Images []string

	url  string
	stop func()
}

// Enabled reports whether tests also run against moto: in the integration tier, if it is installed.
func Enabled() bool {
	_, err := exec.LookPath(program)
	return testprocess.Integration && err == nil
}

// URL starts or resets the server, and returns its URL. It skips the test unless moto is [Enabled].
func (s *Server) URL(t testing.TB) string {
	t.Helper()
	if s.url == "" {
		s.start(t)
		return s.url
	}
	response, err := http.Post(s.url+"/moto-api/reset", "", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		t.Fatalf("reset moto: %s", response.Status)
	}
	return s.url
}

// Stop stops the server, if it was started. Call it from TestMain.
func (s *Server) Stop() {
	if s.url != "" {
		s.stop()
		s.url = ""
	}
}

func (s *Server) start(t testing.TB) {
	t.Helper()
	if !Enabled() {
		t.Skip("moto is not installed: pip install 'moto[server]'")
	}
	// The folder outlives the test that starts the server: moto reads the file at its first EC2 call.
	folder, err := os.MkdirTemp("", "moto") //nolint:usetesting // t.TempDir is removed when the first test ends
	if err != nil {
		t.Fatal(err)
	}
	output, write := io.Pipe()
	server := exec.Command(program, "-H", "127.0.0.1", "-p", "0")
	server.Env = append(os.Environ(), "MOTO_AMIS_PATH="+writeImageCatalog(t, folder, s.Images))
	server.Stdout, server.Stderr = write, write
	server.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // the command may be a wrapper script, so stop kills the process group
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = server.Wait() // the exit status does not matter
		write.Close()
	}()
	s.stop = func() {
		_ = syscall.Kill(-server.Process.Pid, syscall.SIGKILL) // it may have exited already
		<-ended
		_ = os.RemoveAll(folder)
	}
	if s.url = waitForURL(output); s.url == "" {
		s.stop()
		t.Fatal("moto did not start")
	}
}

// writeImageCatalog writes the file that moto reads its images from.
func writeImageCatalog(t testing.TB, folder string, images []string) (path string) {
	t.Helper()
	list := []map[string]any{}
	for i, image := range images {
		owner, name, _ := strings.Cut(image, "/")
		list = append(list, map[string]any{
			"ami_id": fmt.Sprintf("ami-%017x", i+1), "owner_id": owner, "name": name, "root_device_name": "/dev/sda1",
			"root_device_type": "ebs", "virtualization_type": "hvm", "hypervisor": "xen", "architecture": "x86_64", "public": true,
		})
	}
	text, err := json.Marshal(list)
	if err != nil {
		t.Fatal(err)
	}
	path = filepath.Join(folder, "images.json")
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// waitForURL reads the server's output until the server reports its URL. It returns "" if the server does not start. It keeps
// draining the output, so that the server never blocks on a write.
func waitForURL(output io.Reader) (url string) {
	found := make(chan string, 1)
	go func() {
		lines := bufio.NewScanner(output)
		for lines.Scan() {
			if m := listenMessage.FindStringSubmatch(lines.Text()); m != nil {
				found <- m[1]
				break
			}
		}
		close(found)
		_, _ = io.Copy(io.Discard, output)
	}()
	select {
	case url := <-found:
		return url
	case <-time.After(startTimeout):
		return ""
	}
}
