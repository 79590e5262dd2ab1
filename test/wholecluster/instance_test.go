//go:build machines

package wholecluster

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/quorate/quorate/sim/awssim"
)

// instance is a running container. It implements [awssim.Process].
type instance struct {
	awssim.Guest
	pid  int
	disk string
	done chan struct{}
	kill func()
}

func (m *instance) Kill()                 { m.kill() }
func (m *instance) Done() <-chan struct{} { return m.done }

// hostPath returns the path on the host of a file in the running instance.
func (m *instance) hostPath(path string) string {
	return filepath.Join("/proc", strconv.Itoa(m.pid), "root", path)
}

// link returns the name of the instance's port on the bridge.
func (m *instance) link() string { return "m" + m.InstanceID[len(m.InstanceID)-12:] }

func (m *instance) accessKeyID() string { return "ASIA" + m.InstanceID }

func (m *instance) isControlPlane() bool { return m.Tags["k8s.io/role/control-plane"] != "" }

// host runs instances.
type host struct {
	// disks is the directory that contains the disks of all instances.
	disks string
	// files returns the files to write to the disk of a new instance, by path.
	files func(m *instance) map[string]string
	// sidecar runs alongside each instance until ctx ends.
	sidecar func(ctx context.Context, m *instance)

	instances sync.Map // of *instance, while they run
	boots     atomic.Int32
}

// boot starts an instance. A rebooted instance keeps its disk.
func (h *host) boot(ctx context.Context, guest awssim.Guest) (awssim.Process, error) {
	ctx, cancel := context.WithCancel(ctx)
	m := &instance{Guest: guest, disk: filepath.Join(h.disks, guest.InstanceID), done: make(chan struct{}), kill: cancel}
	process, err := h.start(ctx, m)
	if err != nil {
		cancel()
		fmt.Fprintf(os.Stderr, "instance %s does not start: %v\n", m.InstanceID, err) // the region would not report it
		return nil, err
	}
	h.instances.Store(m, nil)
	h.boots.Add(1)
	var sidecar sync.WaitGroup
	sidecar.Go(func() { h.sidecar(ctx, m) })
	go func() {
		defer close(m.done)
		_ = process.Wait() // returns when all processes of the instance have ended
		cancel()
		sidecar.Wait()
		h.instances.Delete(m)
		_ = runCommands("ip link del " + m.link()) // the kernel may delete it only after a reboot has asked for its name
		removeInstanceRoute(m.PrivateIP)
		removeCgroups(m.InstanceID)
	}()
	return m, nil
}

// start runs a process in new namespaces, and sends it its bootConfig once it has a network link.
func (h *host) start(ctx context.Context, m *instance) (*exec.Cmd, error) {
	if err := h.writeDisk(m); err != nil {
		return nil, err
	}
	console, err := os.Create(filepath.Join(m.disk, "console"))
	if err != nil {
		return nil, err
	}
	defer console.Close()
	process := exec.CommandContext(ctx, "/proc/self/exe")
	process.Env = append(os.Environ(), roleVariable+"=instance")
	process.Stdout, process.Stderr = console, console
	process.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWUTS | syscall.CLONE_NEWIPC | syscall.CLONE_NEWPID | syscall.CLONE_NEWNET,
	}
	stdin, err := process.StdinPipe()
	if err != nil {
		return nil, err
	}
	if err := process.Start(); err != nil {
		return nil, err
	}
	m.pid = process.Process.Pid
	err = addToCgroups(m.InstanceID, m.pid)
	if err == nil {
		err = connectToBridge(m.pid, m.link(), m.PrivateIP)
	}
	if err == nil {
		err = json.NewEncoder(stdin).Encode(bootConfig{Name: m.InstanceID, Programs: *programsDir, Disk: m.disk, Address: m.PrivateIP, Cgroups: cgroupHierarchies()})
	}
	if err != nil {
		_ = process.Process.Kill()
		_ = process.Wait()
	}
	return process, err
}

// writeDisk creates the disk of a new instance. It leaves that of a rebooted one alone, because nodeup has edited some of the files.
func (h *host) writeDisk(m *instance) error {
	if _, err := os.Stat(m.disk); err == nil {
		return nil
	}

	for _, dir := range []string{"upper", "work", "root", "data"} {
		if err := os.MkdirAll(filepath.Join(m.disk, dir), 0o755); err != nil {
			return err
		}
	}
	for path, text := range h.files(m) {
		file := filepath.Join(m.disk, "upper", path)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			return err
		}
		mode := os.FileMode(0o644)
		if strings.HasPrefix(text, "#!") {
			mode = 0o755
		}
		if err := os.WriteFile(file, []byte(text), mode); err != nil {
			return err
		}
	}
	return nil
}

// find returns a running instance that matches, or nil.
func (h *host) find(matches func(*instance) bool) *instance {
	for key := range h.instances.Range {
		if m, _ := key.(*instance); matches(m) {
			return m
		}
	}
	return nil
}
