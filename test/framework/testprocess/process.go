// Package testprocess runs third-party servers for tests, and cleans up after them.
//
// Start with [Run].
package testprocess

import (
	"bytes"
	"net"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
)

// outputTailBytes is how much of the end of a server's output is logged when a test fails.
const outputTailBytes = 4 << 10

// Run starts the program, and kills it when the test ends or the test process dies. Its output is logged if the test failed.
func Run(t testing.TB, program *exec.Cmd) {
	t.Helper()
	var output bytes.Buffer
	program.Stdout, program.Stderr = &output, &output
	program.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	// The death signal is sent when the thread that started the process ends.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := program.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = program.Process.Kill() // it may have died already
		_ = program.Wait()
		if t.Failed() {
			t.Logf("%s said:\n%s", filepath.Base(program.Path), output.Bytes()[max(0, output.Len()-outputTailBytes):])
		}
	})
}

// FreePort returns an unused loopback port. Another process may take the port before the server does, so let a server choose its
// own port if it can report it.
func FreePort(t testing.TB) int {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().(*net.TCPAddr).Port
}
