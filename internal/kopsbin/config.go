package kopsbin

import (
	"errors"
	"fmt"
	"net/url"
)

// Config says where kops may come from. Only the operator sets it.
type Config struct {
	// Dirs are searched in order for kops-VERSION, kops/kops and kops.
	Dirs []string
	// Cache is a directory for downloads and digests. It may be empty.
	Cache string
	// Mirror is a base URL that serves vVERSION/kops-OS-ARCH and that file's .sha256, like [Releases]. If it is empty, nothing
	// is downloaded.
	Mirror string
	// Digests is an allow-list of SHA-256 digests, in hex. If it is empty, any binary may run.
	Digests []string
}

var errInvalidMirror = errors.New("the kops mirror must be a URL such as https://mirror.example.com/kops")

// Validate returns an error for a malformed digest or mirror URL, and for an HTTP mirror without an allow-list of digests.
func (c Config) Validate() error {
	for _, digest := range c.Digests {
		if !digestPattern.MatchString(digest) {
			return fmt.Errorf("%q is not a SHA-256 digest: write the 64 hex digits that sha256sum prints", digest)
		}
	}

	if c.Mirror == "" {
		return nil
	}

	mirror, err := url.Parse(c.Mirror)
	if err != nil {
		return errInvalidMirror // err quotes the URL, which may contain credentials
	}
	isHTTP := mirror.Scheme == "https" || mirror.Scheme == "http"
	if !isHTTP || mirror.Host == "" {
		return errInvalidMirror
	}
	if mirror.Scheme == "http" && len(c.Digests) == 0 {
		return errors.New("a kops mirror without https needs the digests of the binaries: set --kops-sha256")
	}
	return nil
}
