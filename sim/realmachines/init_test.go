//go:build machines

package realmachines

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

// bootConfig is what the first process of an instance reads from its standard input.
type bootConfig struct {
	Name string
	// Programs is the folder that the instance sees as programsMount. Its subfolder debian is the root file system.
	Programs string
	// Disk is a folder for all that the instance writes.
	Disk    string
	Address netip.Addr
	Cgroups []string
}

// execSystemd replaces this process, the first of its namespaces, with systemd. It returns only if that fails.
func execSystemd() error {
	runtime.LockOSThread()
	var o bootConfig
	if err := json.NewDecoder(os.Stdin).Decode(&o); err != nil {
		return err
	}
	if err := o.prepare(); err != nil {
		return err
	}
	return syscall.Exec("/sbin/init", []string{"/sbin/init"}, []string{
		"container=quorate", "HOME=/root", "TERM=dumb", "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
	})
}

// prepare sets up the network and the file systems of the instance.
func (o bootConfig) prepare() error {
	if err := unix.Unshare(unix.CLONE_NEWCGROUP); err != nil {
		return fmt.Errorf("unshare the cgroup namespace: %w", err)
	}
	err := runCommands("ip link set lo up", "ip addr add "+o.Address.String()+"/16 dev eth0", "ip link set eth0 up", "ip route add default via "+gateway)
	if err != nil {
		return err
	}
	root := filepath.Join(o.Disk, "root")
	m := &mounter{root: root}
	m.do(unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""), "make mounts private")
	m.add("overlay", "", "overlay", 0, "lowerdir="+o.Programs+"/debian,upperdir="+o.Disk+"/upper,workdir="+o.Disk+"/work")
	// These contain overlays or databases, which do not work on an overlay.
	for _, dir := range []string{"var/lib/containerd", "var/lib/kubelet", "var/log"} {
		m.bind(filepath.Join(o.Disk, "data", dir), dir)
	}
	m.bind(o.Programs, programsMount)
	m.mountProc()
	m.mountCgroups(o.Cgroups)
	m.mountDevices()
	m.add("tmpfs", "run", "tmpfs", 0, "mode=755")
	if m.err != nil {
		return m.err
	}
	if err := unix.Sethostname([]byte(o.Name)); err != nil {
		return err
	}
	return m.pivot()
}

// mounter mounts below a root until something fails.
type mounter struct {
	root string
	err  error
}

func (m *mounter) do(err error, what string) {
	if err != nil && m.err == nil {
		m.err = fmt.Errorf("%s: %w", what, err)
	}
}

func (m *mounter) add(source, dir, kind string, flags uintptr, data string) {
	if m.err != nil {
		return
	}
	at := filepath.Join(m.root, dir)
	m.do(os.MkdirAll(at, 0o755), "make "+at)
	m.do(unix.Mount(source, at, kind, flags, data), "mount "+kind+" at /"+dir)
}

func (m *mounter) bind(source, dir string) {
	m.do(os.MkdirAll(source, 0o755), "make "+source)
	m.add(source, dir, "", unix.MS_BIND, "")
}

// sysctls belong to the host. The kubelet insists on these values, so files that contain them are mounted over the real ones.
var sysctls = map[string]string{
	"vm/overcommit_memory": "1", "vm/panic_on_oom": "0", "kernel/panic": "10", "kernel/panic_on_oops": "1",
	"kernel/keys/root_maxkeys": "1000000", "kernel/keys/root_maxbytes": "25000000",
}

func (m *mounter) mountProc() {
	m.add("proc", "proc", "proc", 0, "")
	m.add(filepath.Join(m.root, "proc/sys"), "proc/sys", "", unix.MS_BIND, "")
	m.add(filepath.Join(m.root, "proc/sys/net"), "proc/sys/net", "", unix.MS_BIND, "")
	m.do(os.WriteFile(filepath.Join(m.root, "proc/sys/net/ipv4/ip_forward"), []byte("1"), 0), "forward packets")
	for name, value := range sysctls {
		file := filepath.Join(m.root, "../settings", strings.ReplaceAll(name, "/", "."))
		m.do(os.MkdirAll(filepath.Dir(file), 0o755), "settings")
		m.do(os.WriteFile(file, []byte(value+"\n"), 0o644), name)
		m.do(unix.Mount(file, filepath.Join(m.root, "proc/sys", name), "", unix.MS_BIND, ""), "set "+name)
	}
	m.do(unix.Mount("", filepath.Join(m.root, "proc/sys"), "", unix.MS_REMOUNT|unix.MS_BIND|unix.MS_RDONLY, ""), "make /proc/sys read-only")
	m.add("sysfs", "sys", "sysfs", unix.MS_RDONLY, "")
}

// mountCgroups shows the instance's own part of each hierarchy as the whole of it.
func (m *mounter) mountCgroups(all []string) {
	m.add("tmpfs", "sys/fs/cgroup", "tmpfs", 0, "mode=755")
	for _, name := range all {
		switch name {
		case "unified": // systemd mounts it
		case "systemd":
			m.add("cgroup", "sys/fs/cgroup/"+name, "cgroup", 0, "none,name=systemd")
		default:
			m.add("cgroup", "sys/fs/cgroup/"+name, "cgroup", 0, name)
		}
	}
}

func (m *mounter) mountDevices() {
	m.add("tmpfs", "dev", "tmpfs", 0, "mode=755")
	for name, number := range map[string][2]uint32{
		"null": {1, 3}, "zero": {1, 5}, "full": {1, 7}, "random": {1, 8}, "urandom": {1, 9}, "kmsg": {1, 11}, "tty": {5, 0},
	} {
		at := filepath.Join(m.root, "dev", name)
		m.do(unix.Mknod(at, unix.S_IFCHR|0o666, int(unix.Mkdev(number[0], number[1]))), name)
		m.do(os.Chmod(at, 0o666), name)
	}
	m.add("devpts", "dev/pts", "devpts", 0, "newinstance,ptmxmode=0666,mode=620,gid=5")
	m.add("tmpfs", "dev/shm", "tmpfs", 0, "")
	for name, to := range map[string]string{"ptmx": "pts/ptmx", "fd": "/proc/self/fd", "stdin": "fd/0", "stdout": "fd/1", "stderr": "fd/2"} {
		m.do(os.Symlink(to, filepath.Join(m.root, "dev", name)), name)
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

// cgroupHierarchies lists the cgroup v1 hierarchies of the host, and the v2 hierarchy beside them, in which systemd
// tracks its units. If instances shared that one, each would stop the services of the others.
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

// addToCgroups moves a process into new cgroups. A new cpuset has no CPUs until it is given those of its parent.
func addToCgroups(name string, pid int) error {
	for _, h := range cgroupHierarchies() {
		above, dir := filepath.Join(cgroupRoot, h), filepath.Join(cgroupRoot, h, name)
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return err
		}
		for _, file := range []string{"cpuset.cpus", "cpuset.mems"} {
			if value, err := os.ReadFile(filepath.Join(above, file)); err == nil {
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
			return nil // what cannot be read is gone
		})
		for _, dir := range slices.Backward(dirs) {
			_ = os.Remove(dir)
		}
	}
}
