package chaos

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/quorate/quorate/sync/access"
)

// serviceProcess runs a service in a child process. It can be restarted after it is killed.
type serviceProcess struct {
	name     string // the prefix of its access key ID, which identifies its AWS calls
	url      string // of the region
	config   serviceConfig
	onReport func(reconcileReport)
	stderr   io.Writer

	mu     sync.Mutex
	pids   []int // the PID of each start
	cmd    *exec.Cmd
	input  io.Closer
	exited chan struct{}
}

// start starts the process, unless it is running. That can happen if two faults that kill and restart it overlap.
func (s *serviceProcess) start() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cmd != nil {
		return nil
	}
	program, err := os.Executable()
	if err != nil {
		return err
	}
	text, err := json.Marshal(s.config)
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(context.Background(), program) // it runs until it is stopped or killed
	cmd.Env = append(os.Environ(), serviceVariable+"=1", "AWS_ENDPOINT_URL="+s.url, fmt.Sprintf("AWS_ACCESS_KEY_ID=%s.%d", s.name, len(s.pids)),
		"AWS_SECRET_ACCESS_KEY=chaos", "AWS_EC2_METADATA_DISABLED=true", "AWS_CA_BUNDLE=",
		access.LeaseTimeVariable+"="+leaseTime.String(), access.ClockSkewVariable+"="+s.config.Wrong.String())
	cmd.Stderr = s.stderr
	input, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	output, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start a service: %w", err)
	}
	s.cmd, s.input, s.exited, s.pids = cmd, input, make(chan struct{}), append(s.pids, cmd.Process.Pid)
	if _, err := input.Write(text); err != nil {
		return fmt.Errorf("start a service: %w", err)
	}
	go s.readReports(output, cmd, s.exited)
	return nil
}

// readReports forwards the service's reports until the process exits.
func (s *serviceProcess) readReports(output io.Reader, cmd *exec.Cmd, exited chan struct{}) {
	defer close(exited)
	lines := bufio.NewScanner(output)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		var report reconcileReport
		if err := json.Unmarshal(lines.Bytes(), &report); err == nil { // the last line of a killed process may be truncated
			s.onReport(report)
		}
	}
	_ = cmd.Wait() // usually an error, because the process was killed
}

// kill sends SIGKILL, and waits for the process to exit.
func (s *serviceProcess) kill() {
	s.mu.Lock()
	cmd, input, exited := s.cmd, s.input, s.exited
	s.cmd = nil
	s.mu.Unlock()
	if cmd == nil {
		return
	}
	_ = cmd.Process.Kill() // it may have exited already
	<-exited
	_ = input.Close()
}

// stop shuts the service down gracefully, as SIGTERM would, so that it releases its lease.
func (s *serviceProcess) stop() {
	s.mu.Lock()
	cmd, input, exited := s.cmd, s.input, s.exited
	s.mu.Unlock()
	if cmd == nil {
		return
	}
	s.signal(syscall.SIGCONT)
	_ = input.Close()
	select {
	case <-exited:
	case <-time.After(shutdownTimeout):
	}
	s.kill()
}

// shutdownTimeout is far longer than releasing a lease takes.
const shutdownTimeout = 20 * time.Second

func (s *serviceProcess) signal(sig syscall.Signal) (sent bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cmd != nil && s.cmd.Process.Signal(sig) == nil
}

// pidOfKey returns the PID of the process that uses an access key ID. The ID is the service's name, a dot, and the number of
// earlier starts. ok is false if the key is not this service's.
func (s *serviceProcess) pidOfKey(key string) (pid int, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	name, index, _ := strings.Cut(key, ".")
	n, err := strconv.Atoi(index)
	if name != s.name || err != nil || n >= len(s.pids) {
		return 0, false
	}
	return s.pids[n], true
}

// hasCrashed reports whether the process exited without being stopped or killed.
func (s *serviceProcess) hasCrashed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cmd == nil {
		return false
	}
	select {
	case <-s.exited:
		return true
	default:
		return false
	}
}
