//go:build amd64 || arm64

package sandbox

import (
	"fmt"
	"slices"
	"unsafe"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

// A rule gives the seccomp action for a system call if all its conditions hold. The first matching rule wins.
type rule struct {
	call   uint32
	action uint32
	when   []condition
}

// A condition tests 32 bits of struct seccomp_data.
type condition struct {
	offset uint32
	test   bpf.JumpTest
	value  uint32
}

const (
	allow  = unix.SECCOMP_RET_ALLOW
	notify = unix.SECCOMP_RET_USER_NOTIF
	// ignore reports success and does nothing.
	ignore = unix.SECCOMP_RET_ERRNO
)

// Offsets in struct seccomp_data. Both architectures are little-endian.
const (
	callOffset = 0
	archOffset = 4
	argsOffset = 16
)

// failWith returns the seccomp action that fails a system call with errno.
func failWith(errno unix.Errno) uint32 { return unix.SECCOMP_RET_ERRNO | uint32(errno) }

func newRule(call, action uint32, when ...condition) rule {
	return rule{call: call, action: action, when: when}
}

// argLow returns a condition on the low 32 bits of argument i.
func argLow(i uint32, test bpf.JumpTest, value uint32) condition {
	return condition{offset: argsOffset + 8*i, test: test, value: value}
}

// argHigh returns a condition on the high 32 bits of argument i.
func argHigh(i uint32, test bpf.JumpTest, value uint32) condition {
	return condition{offset: argsOffset + 8*i + 4, test: test, value: value}
}

// supervisedCalls returns the rules that forward system calls to the supervisor: the parent process, which counts them against
// the limits or emulates them.
func supervisedCalls() []rule {
	// O_TMPFILE includes the bit of O_DIRECTORY, which by itself creates nothing.
	const createsFile = unix.O_CREAT | (unix.O_TMPFILE &^ unix.O_DIRECTORY)
	rules := []rule{newRule(unix.SYS_OPENAT, notify, argLow(2, bpf.JumpBitsSet, createsFile))}

	for _, call := range []uint32{
		unix.SYS_EXECVE, unix.SYS_CLONE, unix.SYS_WRITE, unix.SYS_PWRITE64, unix.SYS_MKDIRAT,
		unix.SYS_SOCKET, unix.SYS_CONNECT, unix.SYS_GETSOCKNAME,
	} {
		rules = append(rules, newRule(call, notify))
	}
	return rules
}

// harmlessCalls affect only the process itself or descriptors that it has, or are checked by Landlock or the supervisor.
var harmlessCalls = []uint32{
	unix.SYS_FUTEX, unix.SYS_READ, unix.SYS_EPOLL_PWAIT, unix.SYS_NANOSLEEP, unix.SYS_SCHED_YIELD, unix.SYS_RT_SIGRETURN,
	// Supervised.
	unix.SYS_EXECVE, unix.SYS_CLONE, unix.SYS_WRITE, unix.SYS_PWRITE64, unix.SYS_MKDIRAT,
	unix.SYS_OPENAT, unix.SYS_CONNECT, unix.SYS_GETSOCKNAME,
	// Files and sockets.
	unix.SYS_CLOSE, unix.SYS_PREAD64, unix.SYS_READV, unix.SYS_LSEEK,
	unix.SYS_FSTAT, unix.SYS_NEWFSTATAT, unix.SYS_STATX, unix.SYS_GETDENTS64,
	unix.SYS_GETCWD, unix.SYS_CHDIR, unix.SYS_FCHDIR, unix.SYS_READLINKAT,
	unix.SYS_FACCESSAT, unix.SYS_FACCESSAT2, unix.SYS_UNLINKAT, unix.SYS_RENAMEAT,
	unix.SYS_FTRUNCATE, unix.SYS_UMASK, unix.SYS_PIPE2, unix.SYS_DUP, unix.SYS_DUP3,
	unix.SYS_EVENTFD2, unix.SYS_EPOLL_CREATE1, unix.SYS_EPOLL_CTL,
	unix.SYS_PPOLL, unix.SYS_PSELECT6, unix.SYS_GETSOCKOPT, unix.SYS_SHUTDOWN,
	// Memory, threads, signals and time.
	unix.SYS_BRK, unix.SYS_MUNMAP, unix.SYS_MADVISE, unix.SYS_EXIT, unix.SYS_EXIT_GROUP, unix.SYS_SET_TID_ADDRESS,
	unix.SYS_SET_ROBUST_LIST, unix.SYS_RSEQ, unix.SYS_SCHED_GETAFFINITY,
	unix.SYS_RT_SIGACTION, unix.SYS_RT_SIGPROCMASK, unix.SYS_SIGALTSTACK,
	unix.SYS_RESTART_SYSCALL, unix.SYS_CLOCK_GETTIME, unix.SYS_CLOCK_GETRES, unix.SYS_CLOCK_NANOSLEEP,
	unix.SYS_GETTIMEOFDAY, unix.SYS_GETRANDOM,
	unix.SYS_GETPID, unix.SYS_GETPPID, unix.SYS_GETTID,
	unix.SYS_GETUID, unix.SYS_GETEUID, unix.SYS_GETGID, unix.SYS_GETEGID, unix.SYS_UNAME,
}

// allowedCalls returns the allowlist for the program with the given process ID. maxMapping bounds a writable mapping, in bytes.
func allowedCalls(pid, maxMapping uint32) []rule {
	writable := argLow(2, bpf.JumpBitsSet, unix.PROT_WRITE)

	// Before Linux 6.2, Landlock lets a file that may only be read be truncated.
	rules := []rule{
		newRule(unix.SYS_OPENAT, allow, argLow(2, bpf.JumpBitsSet, unix.O_WRONLY), argLow(2, bpf.JumpBitsNotSet, unix.O_RDWR)),
		newRule(unix.SYS_OPENAT, allow, argLow(2, bpf.JumpBitsSet, unix.O_RDWR), argLow(2, bpf.JumpBitsNotSet, unix.O_WRONLY)),
		newRule(unix.SYS_OPENAT, failWith(unix.EACCES), argLow(2, bpf.JumpBitsSet, unix.O_TRUNC)),
	}
	for _, call := range slices.Concat(harmlessCalls, harmlessArchCalls) {
		rules = append(rules, newRule(call, allow))
	}

	// Allow only these fcntl commands. F_SETOWN could send signals, and locks and leases could block other processes.
	for _, command := range []uint32{unix.F_GETFD, unix.F_SETFD, unix.F_GETFL, unix.F_SETFL, unix.F_DUPFD, unix.F_DUPFD_CLOEXEC} {
		rules = append(rules, newRule(unix.SYS_FCNTL, allow, argLow(1, bpf.JumpEqual, command)))
	}

	return append(rules,
		// RLIMIT_DATA does not count shared memory or stacks, and notices a mapping that replaces a reservation only at the next one.
		newRule(unix.SYS_MMAP, failWith(unix.EPERM), argLow(3, bpf.JumpBitsSet, unix.MAP_SHARED|unix.MAP_GROWSDOWN|unix.MAP_HUGETLB)),
		newRule(unix.SYS_MMAP, failWith(unix.ENOMEM), writable, argLow(1, bpf.JumpGreaterThan, maxMapping)),
		newRule(unix.SYS_MMAP, failWith(unix.ENOMEM), writable, argHigh(1, bpf.JumpNotEqual, 0)),
		newRule(unix.SYS_MMAP, allow),
		// RLIMIT_DATA also does not count memory that was filled and then made read-only, so such mprotect calls are ignored.
		newRule(unix.SYS_MPROTECT, allow, writable),
		newRule(unix.SYS_MPROTECT, ignore),

		newRule(unix.SYS_SOCKET, allow, argLow(0, bpf.JumpEqual, unix.AF_INET)),
		newRule(unix.SYS_SOCKET, failWith(unix.EAFNOSUPPORT)),
		newRule(unix.SYS_SETSOCKOPT, ignore),
		newRule(unix.SYS_FSYNC, ignore),
		newRule(unix.SYS_IOCTL, failWith(unix.ENOTTY)),

		newRule(unix.SYS_TGKILL, allow, argLow(0, bpf.JumpEqual, pid)),
		newRule(unix.SYS_KILL, allow, argLow(0, bpf.JumpEqual, pid)),
		newRule(unix.SYS_PRLIMIT64, allow, argLow(0, bpf.JumpEqual, 0)),
	)
}

// databaseCalls returns the rules that bbolt and etcd's write-ahead log need in addition to [allowedCalls].
func databaseCalls() []rule {
	return []rule{
		newRule(unix.SYS_MMAP, allow,
			argLow(2, bpf.JumpEqual, unix.PROT_READ),
			argLow(3, bpf.JumpBitsNotSet, unix.MAP_ANONYMOUS|unix.MAP_GROWSDOWN|unix.MAP_HUGETLB)),
		newRule(unix.SYS_FLOCK, ignore),
		newRule(unix.SYS_FDATASYNC, ignore),
		newRule(unix.SYS_FALLOCATE, failWith(unix.EOPNOTSUPP)), // it would take disk space that the supervisor does not count
	}
}

// compileFilter compiles rules into classic BPF. Calls that match no rule get defaultAction. That includes all calls of the x32
// ABI, which have different numbers.
func compileFilter(rules []rule, defaultAction uint32) ([]bpf.RawInstruction, error) {
	program := []bpf.Instruction{
		bpf.LoadAbsolute{Off: archOffset, Size: 4},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: auditArch, SkipTrue: 1},
		bpf.RetConstant{Val: unix.SECCOMP_RET_KILL_PROCESS},
	}

	for _, r := range rules {
		isCall := condition{offset: callOffset, test: bpf.JumpEqual, value: r.call}
		conditions := append([]condition{isCall}, r.when...)
		for i, c := range conditions {
			// A mismatch skips the two instructions of each remaining condition, and the rule's return.
			toNextRule := uint8(2*(len(conditions)-i) - 1)
			program = append(program,
				bpf.LoadAbsolute{Off: c.offset, Size: 4},
				bpf.JumpIf{Cond: c.test, Val: c.value, SkipFalse: toNextRule},
			)
		}
		program = append(program, bpf.RetConstant{Val: r.action})
	}
	return bpf.Assemble(append(program, bpf.RetConstant{Val: defaultAction}))
}

// installFilter restricts the calling thread, and returns the listener if the flags ask for one.
func installFilter(rules []rule, defaultAction uint32, flags uintptr) (int, error) {
	code, err := compileFilter(rules, defaultAction)
	if err != nil {
		return noListener, fmt.Errorf("compile the filter: %w", err)
	}

	program := unix.SockFprog{Len: uint16(len(code)), Filter: (*unix.SockFilter)(unsafe.Pointer(&code[0]))}
	fd, _, errno := unix.RawSyscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return noListener, errno
	}
	return int(fd), nil
}
