// Package sandbox runs a program on untrusted input.
package sandbox

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"os/exec"
)

// A Command is a program and all that it may use.
type Command struct {
	// Path is the absolute path of the program.
	Path string
	Args []string
	// Env is the whole environment, as KEY=VALUE. Run adds HTTP_PROXY and HTTPS_PROXY if there is a Proxy.
	Env []string
	// Dir is the working directory, and the only one that the program may read or write.
	Dir string
	// Proxy serves the program's connections until the listener is closed. Nil means no network.
	Proxy func(net.Listener)
	// Log, if set, gets a copy of standard error as it is written.
	Log io.Writer
}

// Output is what a program wrote, and how it exited.
type Output struct {
	Stdout, Stderr []byte
	ExitCode       int
}

// Run runs the command to its end. An exit code other than 0 is not an error. It is one if the program cannot be started,
// exceeds a limit or is killed.
func Run(ctx context.Context, c Command) (Output, error) {
	command := exec.CommandContext(ctx, c.Path, c.Args...)
	command.Dir, command.Env = c.Dir, append([]string{}, c.Env...)
	if c.Proxy != nil {
		listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
		if err != nil {
			return Output{}, err
		}
		defer listener.Close()
		go c.Proxy(listener)
		url := "http://" + listener.Addr().String()
		command.Env = append(command.Env, "HTTP_PROXY="+url, "HTTPS_PROXY="+url)
	}
	var stdout, stderr bytes.Buffer
	command.Stdout, command.Stderr = &stdout, &stderr
	if c.Log != nil {
		command.Stderr = io.MultiWriter(&stderr, c.Log)
	}
	err := command.Run()
	if exit, exited := errors.AsType[*exec.ExitError](err); exited && exit.Exited() {
		err = nil
	}
	return Output{stdout.Bytes(), stderr.Bytes(), command.ProcessState.ExitCode()}, err
}
