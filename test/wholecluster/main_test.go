//go:build machines

package wholecluster

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/quorate/quorate/sim/etcdmanager"
	"github.com/quorate/quorate/test/framework/testprocess"
)

var (
	programsDir = flag.String("machines", testprocess.Path("machines"), "folder with the programs and the root file system of instances; make bin/machines fills it")
	realManager = flag.Bool("etcd-manager", false, "run the etcd-manager in that folder, instead of sim/etcdmanager")
	only        = flag.String("scenarios", "", "scenarios to run on one cluster, separated by commas (default all)")
	zones       = flag.String("zones", "a,b,c", "zones that have a control-plane node")
	workers     = flag.Int("workers", 2, "size of the main group of workers in the scenario requests; from 5 on, the batches grow")
	keep        = flag.Bool("keep", false, "at the end, keep the cluster running until the file named in the log is removed")
)

// roleVariable tells the test binary why it was re-executed: to run a test in new namespaces, or to boot an instance.
const roleVariable = "QUORATE_REAL_MACHINES"

// hostPID is the ID of this process outside its PID namespace.
var hostPID string

func TestMain(m *testing.M) {
	if code, isEtcdMember := etcdmanager.Main(); isEtcdMember {
		os.Exit(code)
	}
	if os.Getenv(roleVariable) == "instance" {
		fmt.Fprintln(os.Stderr, "cannot boot:", execSystemd())
		os.Exit(1)
	}
	os.Exit(m.Run())
}

// requireSupportedHost fails the test if instances cannot boot on this host.
func requireSupportedHost(t *testing.T) {
	t.Helper()
	switch {
	case os.Geteuid() != 0:
		t.Fatal("instances need root")
	case len(cgroupHierarchies()) == 0:
		t.Fatal("instances need cgroup v1")
	}
}

// rerunInNamespaces runs the tests again in new network, mount and PID namespaces, so that nothing they start outlives them or
// reaches the host's network. It returns true in the parent, which has nothing more to do.
func rerunInNamespaces(t *testing.T) bool {
	t.Helper()
	if os.Getenv(roleVariable) == "test" {
		hostPID, _ = os.Readlink("/proc/self") // only for writeShellScript
		must(t, unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""))
		must(t, unix.Mount("proc", "/proc", "proc", 0, ""))
		return false
	}
	runtime.LockOSThread() // Pdeathsig is sent when the thread ends, not the process
	defer runtime.UnlockOSThread()
	child := exec.CommandContext(t.Context(), "/proc/self/exe", append(os.Args[1:], "-test.v")...)
	child.Env = append(os.Environ(), roleVariable+"=test")
	child.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS | syscall.CLONE_NEWPID, Pdeathsig: syscall.SIGKILL}
	child.Stdout, child.Stderr = os.Stdout, os.Stderr
	must(t, child.Start())
	// Each instance has a cgroup, and therefore a share of the CPU. The child runs etcd and the region, so it needs a share too.
	cgroup := fmt.Sprint("quorate-test-", child.Process.Pid)
	defer removeCgroups(cgroup)
	if err := addToCgroups(cgroup, child.Process.Pid); err != nil {
		t.Error(err)
	}
	if err := child.Wait(); err != nil {
		t.Errorf("the test failed in its new namespaces: %v", err)
	}
	return true
}

// runCommands runs command lines such as "ip link set lo up", until one fails.
func runCommands(lines ...string) error {
	for _, line := range lines {
		words := strings.Fields(line)
		if out, err := exec.Command(words[0], words[1:]...).CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", line, err, strings.TrimSpace(string(out)))
		}
	}
	return nil
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
