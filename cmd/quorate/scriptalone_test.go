package main

import (
	"errors"
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/unix"
)

// aloneVariable is set for a program that alone runs.
const aloneVariable = "QUORATE_ALONE"

// aloneMain is the program: alone PROGRAM ARG…
//
// It runs the program in a network of its own, where nothing else listens at any port and nobody outside can be reached.
func aloneMain() {
	if os.Getenv(aloneVariable) != "" {
		program, err := exec.LookPath(os.Args[1])
		leave(errors.Join(err, loopbackUp()))
		leave(syscall.Exec(program, os.Args[1:], os.Environ()))
	}
	cmd := exec.Command("alone", os.Args[1:]...)
	cmd.Env = append(os.Environ(), aloneVariable+"=yes")
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWNET,
		UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}},
	}
	leave(cmd.Run())
}

// loopbackUp starts the loopback interface, which a new network has, but not in use.
func loopbackUp() error {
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
