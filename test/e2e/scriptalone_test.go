package e2e

import (
	"errors"
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/unix"
)

// aloneVariable is set in the environment of a program that was started by the program alone.
const aloneVariable = "QUORATE_ALONE"

// aloneMain is the program: alone PROGRAM ARG…
//
// It runs the program in a new network namespace, where all ports are free and no other host is reachable.
func aloneMain() {
	if os.Getenv(aloneVariable) != "" {
		program, err := exec.LookPath(os.Args[1])
		exitOnError(errors.Join(err, enableLoopback()))
		exitOnError(syscall.Exec(program, os.Args[1:], os.Environ()))
	}
	cmd := exec.Command("alone", os.Args[1:]...)
	cmd.Env = append(os.Environ(), aloneVariable+"=yes")
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWNET,
		UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}},
	}
	exitOnError(cmd.Run())
}

// enableLoopback brings up the loopback interface, which is down in a new network namespace.
func enableLoopback() error {
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM, 0)
	if err != nil {
		return err
	}
	defer unix.Close(socket)
	lo, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	lo.SetUint16(unix.IFF_UP | unix.IFF_RUNNING)
	return unix.IoctlIfreq(socket, unix.SIOCSIFFLAGS, lo)
}
