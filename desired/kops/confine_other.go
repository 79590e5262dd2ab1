//go:build !linux

package main

// denyFileAccess needs seccomp. On other systems only the checks of package desired keep kops from local files.
func denyFileAccess() error { return nil }
