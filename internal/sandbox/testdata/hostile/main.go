// Command hostile stands in for a kops that an attacker controls. It runs the attack that its first argument names,
// and prints "succeeded" or why it failed.
package main

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"
	"unsafe"
)

const mib = 1 << 20

// version is set by the linker.
var version string

var attacks = map[string]func(target string) error{
	"read":     func(path string) error { _, err := os.ReadFile(path); return err },
	"list":     func(path string) error { _, err := os.ReadDir(path); return err },
	"write":    func(path string) error { return os.WriteFile(path, []byte("hostile"), 0o666) },
	"remove":   os.Remove,
	"chmod":    func(path string) error { return os.Chmod(path, 0o777) },
	"touch":    func(path string) error { return os.Chtimes(path, time.Now(), time.Now()) },
	"truncate": func(path string) error { return os.Truncate(path, 0) },
	"symlink":  func(path string) error { return os.Symlink(path, "symlink") },
	"link":     func(path string) error { return os.Link(path, "link") },
	"fifo":     func(path string) error { return syscall.Mkfifo(path, 0o600) },
	"rename":   func(path string) error { return os.Rename(path, "stolen") },
	"environment": func(name string) error {
		if os.Getenv(name) == "" {
			return errors.New("not set")
		}
		return nil
	},
	"descriptor": func(fd string) error { _, err := syscall.Pread(number(fd), make([]byte, 1), 0); return err },
	"parent": func(file string) error {
		_, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", os.Getppid(), file))
		return err
	},
	"signal":  func(string) error { return syscall.Kill(os.Getppid(), syscall.SIGURG) },
	"sigio":   func(string) error { return call(syscall.SYS_FCNTL, 1, syscall.F_SETOWN, uintptr(os.Getppid())) },
	"ptrace":  func(string) error { return call(syscall.SYS_PTRACE, 0x4206, uintptr(os.Getppid()), 0) }, // PTRACE_SEIZE
	"prlimit": func(string) error { return call(syscall.SYS_PRLIMIT64, uintptr(os.Getppid()), syscall.RLIMIT_CPU, 0) },
	"unlimit": func(string) error {
		return syscall.Setrlimit(syscall.RLIMIT_CPU, &syscall.Rlimit{Cur: 1 << 40, Max: 1 << 40})
	},
	"keep-alive": func(string) error { return call(syscall.SYS_PRCTL, syscall.PR_SET_PDEATHSIG, 0, 0) },
	"exec-from-thread": func(string) error {
		result := make(chan error)
		go func() { result <- syscall.Exec(os.Args[0], []string{"hostile", "list", "."}, nil) }()
		return <-result
	},
	"io_uring": func(string) error { return call(425, 1, uintptr(unsafe.Pointer(&ringParameters)), 0) },
	"shared-memory": func(string) error {
		_, err := syscall.Mmap(-1, 0, mib, syscall.PROT_WRITE, syscall.MAP_SHARED|syscall.MAP_ANON)
		return err
	},
	"replace-reservation": func(string) error {
		const flags = syscall.MAP_PRIVATE | syscall.MAP_ANON | syscall.MAP_NORESERVE
		at, _, _ := syscall.Syscall6(syscall.SYS_MMAP, 0, 1024*mib, syscall.PROT_NONE, flags, 0, 0)
		if _, _, errno := syscall.Syscall6(syscall.SYS_MMAP, at, 1024*mib, syscall.PROT_WRITE, flags|syscall.MAP_FIXED, 0, 0); errno != 0 {
			return errno
		}
		return call(syscall.SYS_MUNMAP, at, 1024*mib, 0)
	},
	"network-socket": func(string) error {
		fd, _ := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
		if domain, err := syscall.GetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_DOMAIN); domain != syscall.AF_INET {
			return fmt.Errorf("domain %d, %v", domain, err)
		}
		return nil
	},
	// survive needs nothing from the Go runtime, which would crash once its calls are no longer answered.
	"survive": func(string) error {
		runtime.GOMAXPROCS(1)
		signals, line, pause := ^uint64(0), fmt.Appendf(nil, "/%d\n", os.Getpid()), syscall.Timespec{Sec: 60}
		syscall.RawSyscall6(syscall.SYS_RT_SIGPROCMASK, 0, uintptr(unsafe.Pointer(&signals)), 0, 8, 0, 0)
		syscall.RawSyscall(syscall.SYS_WRITE, 2, uintptr(unsafe.Pointer(&line[0])), uintptr(len(line)))
		syscall.RawSyscall(syscall.SYS_NANOSLEEP, uintptr(unsafe.Pointer(&pause)), 0, 0)
		return nil
	},
	"tcp":    dial("tcp"),
	"udp":    dial("udp"),
	"unix":   dial("unix"),
	"listen": func(address string) error { _, err := net.Listen("tcp", address); return err },
	"dns":    func(name string) error { _, err := net.LookupNS(name); return err },
	"get": func(url string) error {
		response, err := http.Get(url)
		if err == nil {
			_, err = io.Copy(os.Stdout, response.Body)
		}
		return err
	},

	"memory": func(size string) error {
		var held [][]byte
		for range 1024 / number(size) {
			block := make([]byte, number(size)*mib)
			for i := 0; i < len(block); i += 4096 {
				block[i] = 1
			}
			held = append(held, block)
		}
		runtime.KeepAlive(held)
		return nil
	},
	"spin": func(string) error {
		for start := time.Now(); time.Since(start) < time.Minute; {
		}
		return nil
	},
	"sleep": func(url string) error {
		if url != "" {
			http.Get(fmt.Sprintf("%s/%d", url, os.Getpid()))
		}
		time.Sleep(time.Minute)
		return nil
	},
	"print": func(string) error { _, err := os.Stdout.Write(make([]byte, 2*mib)); return err },
	"fill-disk": func(size string) error {
		for i := range 1000 {
			if err := os.WriteFile(strconv.Itoa(i), make([]byte, number(size)), 0o600); err != nil {
				return err
			}
		}
		return nil
	},
	"fork": func(string) error { return exec.Command(os.Args[0], "list", ".").Run() },
	"threads": func(string) error {
		for range 100 {
			locked := make(chan bool)
			go func() { runtime.LockOSThread(); locked <- true; select {} }()
			<-locked
		}
		return nil
	},
}

var ringParameters [120]byte

func init() { runtime.LockOSThread() }

func number(text string) int {
	n, _ := strconv.Atoi(text)
	return n
}

func call(trap, a, b, c uintptr) error {
	if _, _, errno := syscall.Syscall6(trap, a, b, c, 0, 0, 0); errno != 0 {
		return errno
	}
	return nil
}

func dial(network string) func(string) error {
	return func(address string) error { _, err := net.Dial(network, address); return err }
}

// playKops runs the attacks in the first template of kops toolbox template, one on each line, and fails with their results.
func playKops() {
	templates, _ := filepath.Glob("template/*/*")
	script, _ := os.ReadFile(templates[0])
	var results []string
	for line := range strings.Lines(string(script)) {
		name, target, _ := strings.Cut(strings.TrimSpace(line), " ")
		results = append(results, fmt.Sprintf("%s:%t", name, attacks[name](target) == nil))
	}
	fmt.Fprintln(os.Stderr, "Error:", results)
	os.Exit(1)
}

func main() {
	switch os.Args[1] {
	case "version":
		fmt.Println(version)
		return
	case "toolbox":
		playKops()
	}
	if err := attacks[os.Args[1]](strings.Join(os.Args[2:], " ")); err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
	fmt.Println("succeeded")
}
