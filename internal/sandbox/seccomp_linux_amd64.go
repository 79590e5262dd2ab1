package sandbox

import "golang.org/x/sys/unix"

// auditArch is the only architecture whose system calls the filter accepts.
const auditArch = unix.AUDIT_ARCH_X86_64

// harmlessArchCalls extends [harmlessCalls] with older calls that arm64 does not have.
var harmlessArchCalls = []uint32{
	unix.SYS_ARCH_PRCTL, unix.SYS_ACCESS, unix.SYS_STAT, unix.SYS_LSTAT, unix.SYS_READLINK, unix.SYS_POLL, unix.SYS_EPOLL_WAIT,
}
