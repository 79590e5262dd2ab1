package kopsbin

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

var (
	// ErrNotFound means that no allowed source has the requested version of kops.
	ErrNotFound = errors.New("kops is not installed")
	// ErrUnsupported means that a version of kops is outside the supported range.
	ErrUnsupported = errors.New("unsupported version of kops")
)

// An UnsupportedError reports a kops version outside the supported range. It wraps [ErrUnsupported].
type UnsupportedError struct {
	Version string
	// TooOld is true if the version is below the range, so the cluster can be upgraded to a supported one.
	TooOld bool
}

func (e *UnsupportedError) Unwrap() error { return ErrUnsupported }

func (e *UnsupportedError) Error() string { return e.Cause() + "; " + e.Remedy() }

// Cause returns the error message without the remedy.
func (e *UnsupportedError) Cause() string {
	return fmt.Sprintf("kops %s is not supported, only %s to %s", e.Version, OldestMinor, NewestMinor)
}

// Remedy returns advice for the user.
func (e *UnsupportedError) Remedy() string {
	if e.TooOld {
		return fmt.Sprintf("write quorate.dev/kops-version: %q, or another supported version", DefaultVersion)
	}
	if IsUntested(e.Version) {
		return fmt.Sprintf("update Quorate, or write quorate.dev/kops-version: %q to run it untested", e.Version)
	}
	return "check the version for a typo, or update Quorate"
}

// A NotFoundError says why a version of kops is not available, and how to get it. It wraps [ErrNotFound].
type NotFoundError struct {
	Version string
	// Installed are the other versions that were found, the oldest first.
	Installed []string
	// Rejected has the reason for each binary or download that could not be used.
	Rejected []string
	// Remedy tells the operator how to install the version.
	Remedy string
}

func (e *NotFoundError) Unwrap() error { return ErrNotFound }

func (e *NotFoundError) Error() string { return e.Cause() + "; " + e.Remedy }

// Cause returns the error message without the remedy.
func (e *NotFoundError) Cause() string {
	details := slices.Clone(e.Rejected)
	if len(e.Installed) > 0 {
		details = append(details, "found "+strings.Join(e.Installed, ", "))
	}
	if len(details) == 0 {
		return "kops " + e.Version + " is not installed"
	}
	return fmt.Sprintf("kops %s is not installed (%s)", e.Version, strings.Join(details, "; "))
}

// An ExitError means that kops ran and exited with an error, usually because it rejects the input.
type ExitError struct {
	// Message is kops's own error, without its log. It may have several lines.
	Message string
}

func (e ExitError) Error() string { return e.Message }

var (
	// crashLine matches the line with which a Go panic or a fatal klog message starts, before the goroutine dump.
	crashLine = regexp.MustCompile(`(?m)^(panic: |fatal error: |F[0-9]{4} ).*`)
	errorLine = regexp.MustCompile(`(?m)^Error: `)
)

// errorMessage extracts the reason for a failure from kops's standard error: a crash, the text after "Error: ", or else the
// last line.
func errorMessage(stderr string) string {
	if line := crashLine.FindString(stderr); line != "" {
		return line
	}
	if at := errorLine.FindStringIndex(stderr); at != nil {
		message, _, _ := strings.Cut(stderr[at[1]:], "\nUsage:")
		return strings.TrimSpace(message)
	}
	lines := strings.Split(strings.TrimSpace(stderr), "\n")
	return lines[len(lines)-1]
}
