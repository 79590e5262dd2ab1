package sandbox

import "golang.org/x/sys/unix"

// auditArch is the only architecture whose system calls the filter accepts.
const auditArch = unix.AUDIT_ARCH_AARCH64

// harmlessArchCalls extends [harmlessCalls] with the calls that programs need only on arm64.
var harmlessArchCalls = []uint32{unix.SYS_RENAMEAT2}
