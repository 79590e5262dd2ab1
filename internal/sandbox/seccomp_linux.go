//go:build amd64 || arm64

package sandbox

import (
	"slices"
	"unsafe"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

// A rule decides a system call if all its conditions hold. The first such rule wins.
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

	// Offsets in struct seccomp_data. Both architectures are little-endian.
	callOffset, archOffset, argsOffset = 0, 4, 16
)

func fail(errno unix.Errno) uint32 { return unix.SECCOMP_RET_ERRNO | uint32(errno) }

func on(call, action uint32, when ...condition) rule { return rule{call, action, when} }

// arg tests the low half of an argument, and argHigh the high half.
func arg(i uint32, test bpf.JumpTest, value uint32) condition {
	return condition{argsOffset + 8*i, test, value}
}

func argHigh(i uint32, test bpf.JumpTest, value uint32) condition {
	return condition{argsOffset + 8*i + 4, test, value}
}

// supervisedCalls are answered by [supervisor.decide].
func supervisedCalls() []rule {
	rules := []rule{on(unix.SYS_OPENAT, notify, arg(2, bpf.JumpBitsSet, unix.O_CREAT|unix.O_TMPFILE&^unix.O_DIRECTORY))}
	for _, call := range []uint32{
		unix.SYS_EXECVE, unix.SYS_CLONE, unix.SYS_WRITE, unix.SYS_PWRITE64, unix.SYS_MKDIRAT, unix.SYS_SOCKET, unix.SYS_CONNECT, unix.SYS_GETSOCKNAME,
	} {
		rules = append(rules, on(call, notify))
	}
	return rules
}

// harmlessCalls affect only the process itself or descriptors that it has, or are checked by Landlock or the supervisor.
var harmlessCalls = []uint32{
	unix.SYS_FUTEX, unix.SYS_READ, unix.SYS_EPOLL_PWAIT, unix.SYS_NANOSLEEP, unix.SYS_SCHED_YIELD, unix.SYS_RT_SIGRETURN,
	// Supervised.
	unix.SYS_EXECVE, unix.SYS_CLONE, unix.SYS_WRITE, unix.SYS_PWRITE64, unix.SYS_MKDIRAT, unix.SYS_OPENAT, unix.SYS_CONNECT, unix.SYS_GETSOCKNAME,
	// Files and sockets.
	unix.SYS_CLOSE, unix.SYS_PREAD64, unix.SYS_READV, unix.SYS_LSEEK, unix.SYS_FSTAT, unix.SYS_NEWFSTATAT, unix.SYS_STATX, unix.SYS_GETDENTS64,
	unix.SYS_GETCWD, unix.SYS_CHDIR, unix.SYS_FCHDIR, unix.SYS_READLINKAT, unix.SYS_FACCESSAT, unix.SYS_FACCESSAT2, unix.SYS_UNLINKAT, unix.SYS_RENAMEAT,
	unix.SYS_FTRUNCATE, unix.SYS_UMASK, unix.SYS_PIPE2, unix.SYS_DUP, unix.SYS_DUP3, unix.SYS_EVENTFD2, unix.SYS_EPOLL_CREATE1, unix.SYS_EPOLL_CTL,
	unix.SYS_PPOLL, unix.SYS_PSELECT6, unix.SYS_GETSOCKOPT, unix.SYS_SHUTDOWN,
	// Memory, threads, signals and time.
	unix.SYS_BRK, unix.SYS_MUNMAP, unix.SYS_MADVISE, unix.SYS_EXIT, unix.SYS_EXIT_GROUP, unix.SYS_SET_TID_ADDRESS,
	unix.SYS_SET_ROBUST_LIST, unix.SYS_RSEQ, unix.SYS_SCHED_GETAFFINITY, unix.SYS_RT_SIGACTION, unix.SYS_RT_SIGPROCMASK, unix.SYS_SIGALTSTACK,
	unix.SYS_RESTART_SYSCALL, unix.SYS_CLOCK_GETTIME, unix.SYS_CLOCK_GETRES, unix.SYS_CLOCK_NANOSLEEP, unix.SYS_GETTIMEOFDAY, unix.SYS_GETRANDOM,
	unix.SYS_GETPID, unix.SYS_GETPPID, unix.SYS_GETTID, unix.SYS_GETUID, unix.SYS_GETEUID, unix.SYS_GETGID, unix.SYS_GETEGID, unix.SYS_UNAME,
}

// allowedCalls is all that the program with the given process ID may do.
func allowedCalls(pid, maxMapping uint32) []rule {
	writable := arg(2, bpf.JumpBitsSet, unix.PROT_WRITE)
	// Before Linux 6.2, Landlock lets a file that may only be read be truncated.
	rules := []rule{
		on(unix.SYS_OPENAT, allow, arg(2, bpf.JumpBitsSet, unix.O_WRONLY), arg(2, bpf.JumpBitsNotSet, unix.O_RDWR)),
		on(unix.SYS_OPENAT, allow, arg(2, bpf.JumpBitsSet, unix.O_RDWR), arg(2, bpf.JumpBitsNotSet, unix.O_WRONLY)),
		on(unix.SYS_OPENAT, fail(unix.EACCES), arg(2, bpf.JumpBitsSet, unix.O_TRUNC)),
	}
	for _, call := range slices.Concat(harmlessCalls, harmlessArchCalls) {
		rules = append(rules, on(call, allow))
	}
	// Not F_SETOWN, which sends signals, and no locks or leases, which block other processes.
	for _, command := range []uint32{unix.F_GETFD, unix.F_SETFD, unix.F_GETFL, unix.F_SETFL, unix.F_DUPFD, unix.F_DUPFD_CLOEXEC} {
		rules = append(rules, on(unix.SYS_FCNTL, allow, arg(1, bpf.JumpEqual, command)))
	}
	return append(rules,
		// RLIMIT_DATA does not count shared memory or stacks, and notices a mapping that replaces a reservation only at the next one.
		on(unix.SYS_MMAP, fail(unix.EPERM), arg(3, bpf.JumpBitsSet, unix.MAP_SHARED|unix.MAP_GROWSDOWN|unix.MAP_HUGETLB)),
		on(unix.SYS_MMAP, fail(unix.ENOMEM), writable, arg(1, bpf.JumpGreaterThan, maxMapping)),
		on(unix.SYS_MMAP, fail(unix.ENOMEM), writable, argHigh(1, bpf.JumpNotEqual, 0)),
		on(unix.SYS_MMAP, allow),
		// Nor does it count memory that was filled and then made read-only, so memory stays writable.
		on(unix.SYS_MPROTECT, allow, writable),
		on(unix.SYS_MPROTECT, ignore),

		on(unix.SYS_SOCKET, allow, arg(0, bpf.JumpEqual, unix.AF_INET)),
		on(unix.SYS_SOCKET, fail(unix.EAFNOSUPPORT)),
		on(unix.SYS_SETSOCKOPT, ignore),
		on(unix.SYS_FSYNC, ignore),
		on(unix.SYS_IOCTL, fail(unix.ENOTTY)),

		on(unix.SYS_TGKILL, allow, arg(0, bpf.JumpEqual, pid)),
		on(unix.SYS_KILL, allow, arg(0, bpf.JumpEqual, pid)),
		on(unix.SYS_PRLIMIT64, allow, arg(0, bpf.JumpEqual, 0)),
	)
}

// databaseCalls are what bbolt and etcd's log need beyond [allowedCalls].
func databaseCalls() []rule {
	return []rule{
		on(unix.SYS_MMAP, allow, arg(2, bpf.JumpEqual, unix.PROT_READ), arg(3, bpf.JumpBitsNotSet, unix.MAP_ANONYMOUS|unix.MAP_GROWSDOWN|unix.MAP_HUGETLB)),
		on(unix.SYS_FLOCK, ignore),
		on(unix.SYS_FDATASYNC, ignore),
		on(unix.SYS_FALLOCATE, fail(unix.EOPNOTSUPP)), // it would take disk space that the supervisor does not count
	}
}

// compileFilter turns rules into classic BPF. A call of the x32 ABI has a number that no rule names.
func compileFilter(rules []rule, otherwise uint32) ([]bpf.RawInstruction, error) {
	program := []bpf.Instruction{
		bpf.LoadAbsolute{Off: archOffset, Size: 4},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: auditArch, SkipTrue: 1},
		bpf.RetConstant{Val: unix.SECCOMP_RET_KILL_PROCESS},
	}
	for _, r := range rules {
		conditions := append([]condition{{callOffset, bpf.JumpEqual, r.call}}, r.when...)
		for i, c := range conditions {
			toNextRule := uint8(2*(len(conditions)-i) - 1)
			program = append(program, bpf.LoadAbsolute{Off: c.offset, Size: 4}, bpf.JumpIf{Cond: c.test, Val: c.value, SkipFalse: toNextRule})
		}
		program = append(program, bpf.RetConstant{Val: r.action})
	}
	return bpf.Assemble(append(program, bpf.RetConstant{Val: otherwise}))
}

// installFilter restricts the calling thread, and returns the listener if the flags ask for one.
func installFilter(rules []rule, otherwise uint32, flags uintptr) (int, error) {
	code, err := compileFilter(rules, otherwise)
	if err != nil {
		return -1, err
	}
	program := unix.SockFprog{Len: uint16(len(code)), Filter: (*unix.SockFilter)(unsafe.Pointer(&code[0]))}
	fd, _, errno := unix.RawSyscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return -1, errno
	}
	return int(fd), nil
}
