//go:build machines

package wholecluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// bootConfig is the configuration that the first process of an instance reads from standard input.
type bootConfig struct {
	Name string
	// Programs is the directory that is mounted at programsMount. Its subdirectory debian is the root file system.
	Programs string
	// Disk is the directory that stores everything that the instance writes.
	Disk    string
	Address netip.Addr
	Cgroups []string
}

// execSystemd replaces this process, the first of its namespaces, with systemd. It returns only if that fails.
func execSystemd() error {
	runtime.LockOSThread()
	var cfg bootConfig
	if err := json.NewDecoder(os.Stdin).Decode(&cfg); err != nil {
		return err
	}
	if err := cfg.prepare(); err != nil {
		return err
	}
	return syscall.Exec("/sbin/init", []string{"/sbin/init"}, []string{
		"container=quorate", "HOME=/root", "TERM=dumb", "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
	})
}

// prepare sets up the network and the file systems of the instance.
func (cfg bootConfig) prepare() error {
	if err := unix.Unshare(unix.CLONE_NEWCGROUP); err != nil {
		return fmt.Errorf("unshare the cgroup namespace: %w", err)
	}
	err := runCommands("ip link set lo up", "ip addr add "+cfg.Address.String()+"/16 dev eth0", "ip link set eth0 up", "ip route add default via "+gateway)
	if err != nil {
		return err
	}
	root := filepath.Join(cfg.Disk, "root")
	m := &mounter{root: root}
	m.recordError(unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""), "make mounts private")
	m.mount("overlay", "", "overlay", 0, "lowerdir="+cfg.Programs+"/debian,upperdir="+cfg.Disk+"/upper,workdir="+cfg.Disk+"/work")
	// These contain overlays or databases, which do not work on an overlay.
	for _, dir := range []string{"var/lib/containerd", "var/lib/kubelet", "var/log"} {
		m.bind(filepath.Join(cfg.Disk, "data", dir), dir)
	}
	m.bind(cfg.Programs, programsMount)
	m.mountProc()
	m.mountCgroups(cfg.Cgroups)
	m.mountDevices()
	m.mount("tmpfs", "run", "tmpfs", 0, "mode=755")
	if m.err != nil {
		return m.err
	}
	if err := unix.Sethostname([]byte(cfg.Name)); err != nil {
		return err
	}
	return m.pivot()
}

// mounter mounts file systems below root. It keeps the first error, and mount does nothing after an error.
type mounter struct {
	root string
	err  error
}

func (m *mounter) recordError(err error, what string) {
	if err != nil && m.err == nil {
		m.err = fmt.Errorf("%s: %w", what, err)
	}
}

func (m *mounter) mount(source, dir, kind string, flags uintptr, data string) {
	if m.err != nil {
		return
	}
	at := filepath.Join(m.root, dir)
	m.recordError(os.MkdirAll(at, 0o755), "make "+at)
	m.recordError(unix.Mount(source, at, kind, flags, data), "mount "+kind+" at /"+dir)
}

func (m *mounter) bind(source, dir string) {
	m.recordError(os.MkdirAll(source, 0o755), "make "+source)
	m.mount(source, dir, "", unix.MS_BIND, "")
}

// sysctls are host-wide settings for which the kubelet requires these values. Files with the values are mounted over the real
// ones.
var sysctls = map[string]string{
	"vm/overcommit_memory": "1", "vm/panic_on_oom": "0", "kernel/panic": "10", "kernel/panic_on_oops": "1",
	"kernel/keys/root_maxkeys": "1000000", "kernel/keys/root_maxbytes": "25000000",
}

func (m *mounter) mountProc() {
	m.mount("proc", "proc", "proc", 0, "")
	m.mount(filepath.Join(m.root, "proc/sys"), "proc/sys", "", unix.MS_BIND, "")
	m.mount(filepath.Join(m.root, "proc/sys/net"), "proc/sys/net", "", unix.MS_BIND, "")
	m.recordError(os.WriteFile(filepath.Join(m.root, "proc/sys/net/ipv4/ip_forward"), []byte("1"), 0), "forward packets")
	for name, value := range sysctls {
		file := filepath.Join(m.root, "../settings", strings.ReplaceAll(name, "/", "."))
		m.recordError(os.MkdirAll(filepath.Dir(file), 0o755), "settings")
		m.recordError(os.WriteFile(file, []byte(value+"\n"), 0o644), name)
		m.recordError(unix.Mount(file, filepath.Join(m.root, "proc/sys", name), "", unix.MS_BIND, ""), "set "+name)
	}
	m.recordError(unix.Mount("", filepath.Join(m.root, "proc/sys"), "", unix.MS_REMOUNT|unix.MS_BIND|unix.MS_RDONLY, ""), "make /proc/sys read-only")
	m.mount("sysfs", "sys", "sysfs", unix.MS_RDONLY, "")
}

// mountCgroups mounts the instance's own cgroup in each hierarchy as the root of that hierarchy.
func (m *mounter) mountCgroups(hierarchies []string) {
	m.mount("tmpfs", "sys/fs/cgroup", "tmpfs", 0, "mode=755")
	for _, name := range hierarchies {
		switch name {
		case "unified": // systemd mounts it
		case "systemd":
			m.mount("cgroup", "sys/fs/cgroup/"+name, "cgroup", 0, "none,name=systemd")
		default:
			m.mount("cgroup", "sys/fs/cgroup/"+name, "cgroup", 0, name)
		}
	}
}

func (m *mounter) mountDevices() {
	m.mount("tmpfs", "dev", "tmpfs", 0, "mode=755")
	for name, number := range map[string][2]uint32{
		"null": {1, 3}, "zero": {1, 5}, "full": {1, 7}, "random": {1, 8}, "urandom": {1, 9}, "kmsg": {1, 11}, "tty": {5, 0},
	} {
		at := filepath.Join(m.root, "dev", name)
		m.recordError(unix.Mknod(at, unix.S_IFCHR|0o666, int(unix.Mkdev(number[0], number[1]))), name)
		m.recordError(os.Chmod(at, 0o666), name)
	}
	m.mount("devpts", "dev/pts", "devpts", 0, "newinstance,ptmxmode=0666,mode=620,gid=5")
	m.mount("tmpfs", "dev/shm", "tmpfs", 0, "")
	for name, to := range map[string]string{"ptmx": "pts/ptmx", "fd": "/proc/self/fd", "stdin": "fd/0", "stdout": "fd/1", "stderr": "fd/2"} {
		m.recordError(os.Symlink(to, filepath.Join(m.root, "dev", name)), name)
	}
}

// pivot switches to the new root, and makes its mounts shared, as the kubelet expects.
func (m *mounter) pivot() error {
	const old = "old-root"
	if err := os.MkdirAll(filepath.Join(m.root, old), 0o700); err != nil {
		return err
	}
	return errors.Join(
		unix.PivotRoot(m.root, filepath.Join(m.root, old)),
		os.Chdir("/"),
		unix.Unmount("/"+old, unix.MNT_DETACH),
		unix.Mount("", "/", "", unix.MS_REC|unix.MS_SHARED, ""),
	)
}

// cgroupHierarchies lists the host's cgroup v1 hierarchies, and the v2 hierarchy in which systemd tracks its units. If instances
// shared the v2 hierarchy, each would stop the services of the others.
func cgroupHierarchies() []string {
	var found []string
	for _, name := range []string{"unified", "systemd", "cpu", "cpuacct", "cpuset", "memory", "devices", "freezer", "blkio", "pids"} {
		if _, err := os.Stat(filepath.Join(cgroupRoot, name, "cgroup.procs")); err == nil {
			found = append(found, name)
		}
	}
	return found
}

const cgroupRoot = "/sys/fs/cgroup"

// addToCgroups moves a process into new cgroups. A new cpuset has no CPUs until they are copied from its parent.
func addToCgroups(name string, pid int) error {
	for _, h := range cgroupHierarchies() {
		parent, dir := filepath.Join(cgroupRoot, h), filepath.Join(cgroupRoot, h, name)
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return err
		}
		for _, file := range []string{"cpuset.cpus", "cpuset.mems"} {
			if value, err := os.ReadFile(filepath.Join(parent, file)); err == nil {
				if err := os.WriteFile(filepath.Join(dir, file), value, 0o644); err != nil {
					return err
				}
			}
		}
		if err := os.WriteFile(filepath.Join(dir, "cgroup.procs"), []byte(strconv.Itoa(pid)), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// removeCgroups removes empty cgroups, children first.
func removeCgroups(name string) {
	for _, h := range cgroupHierarchies() {
		var dirs []string
		_ = filepath.WalkDir(filepath.Join(cgroupRoot, h, name), func(path string, d fs.DirEntry, err error) error {
			if err == nil && d.IsDir() {
				dirs = append(dirs, path)
			}
			return nil // an unreadable cgroup has already been removed
		})
		for _, dir := range slices.Backward(dirs) {
			_ = os.Remove(dir)
		}
	}
}
