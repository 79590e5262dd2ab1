package kopsbin

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/netutil"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/watchdog"
)

const (
	// maxDownloadBytes is about twice the size of a release.
	maxDownloadBytes = 512 << 20
	// maxChecksumBytes limits a .sha256 file, which has one line.
	maxChecksumBytes = 1024
	// maxDownloads is the number of binaries that the cache keeps.
	maxDownloads    = 8
	downloadTimeout = 15 * time.Minute
	// retryDownloadAfter keeps the reconciles of many clusters from repeating a download that fails.
	retryDownloadAfter = 5 * time.Minute
)

// A downloadAttempt serializes the downloads of one version, and records the last failure.
type downloadAttempt struct {
	netutil.Mutex
	err      error
	failedAt time.Time
}

func releaseURL(mirror, version string) string {
	return fmt.Sprintf("%s/v%s/kops-%s-%s", strings.TrimRight(mirror, "/"), version, runtime.GOOS, runtime.GOARCH)
}

func (f *Finder) downloadPath(version string) string {
	return filepath.Join(f.config.Cache, "downloads", "kops-"+version)
}

// downloadBinary downloads a version of kops from the mirror into the cache directory, and verifies the version that it
// reports. After a failure it returns the same error for retryDownloadAfter.
func (f *Finder) downloadBinary(ctx context.Context, version string) (Binary, error) {
	if tenantOf(ctx).fork {
		return Binary{}, errors.New("nothing is downloaded for a pull request from a fork")
	}
	if f.config.Cache == "" {
		return Binary{}, errors.New("a download needs a cache directory: set XDG_CACHE_HOME")
	}

	entry, _ := f.downloads.LoadOrStore(version, &downloadAttempt{})
	last := entry.(*downloadAttempt)
	if err := last.LockContext(ctx); err != nil {
		return Binary{}, fmt.Errorf("wait for another download: %w", err)
	}
	defer last.Unlock()

	path := f.downloadPath(version)
	if binary, err := f.inspectBinary(ctx, path); err == nil && binary.Version == version {
		return binary, nil // a concurrent call has downloaded it
	}
	if last.err != nil && time.Since(last.failedAt) < retryDownloadAfter {
		return Binary{}, last.err
	}

	binary, err := f.installRelease(ctx, version, path)
	if err != nil {
		_ = os.Remove(path)
		err = fmt.Errorf("the download failed: %w", err)

		// A canceled download says nothing about the mirror, so it does not delay the next attempt.
		if ctx.Err() == nil {
			last.err = err
			last.failedAt = time.Now()
		}
		return Binary{}, err
	}

	pruneDownloads(filepath.Dir(path))
	return binary, nil
}

// installRelease downloads a version of kops to path, and checks that the binary reports that version.
func (f *Finder) installRelease(ctx context.Context, version, path string) (Binary, error) {
	if err := f.saveRelease(ctx, releaseURL(f.config.Mirror, version), path); err != nil {
		return Binary{}, err
	}

	binary, err := f.inspectBinary(ctx, path)
	if err != nil {
		return Binary{}, err
	}
	if binary.Version != version {
		return Binary{}, fmt.Errorf("it is kops %s", binary.Version)
	}
	return binary, nil
}

// saveRelease downloads the URL from to path. It makes the file executable only after verifying it against the published
// .sha256 file and the allow-list.
func (f *Finder) saveRelease(ctx context.Context, from, path string) error {
	ctx, cancel := context.WithTimeout(ctx, downloadTimeout)
	defer cancel()
	watchdog.Heartbeat(ctx)

	var published bytes.Buffer
	if err := copyURL(ctx, &published, from+".sha256", maxChecksumBytes); err != nil {
		return err
	}
	want, _, _ := strings.Cut(strings.TrimSpace(published.String()), " ")
	if !digestPattern.MatchString(want) {
		return errors.New("its .sha256 file has no digest")
	}
	if len(f.config.Digests) > 0 && !slices.Contains(f.config.Digests, want) {
		return fmt.Errorf("its digest %s is not allowed", want)
	}

	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return fmt.Errorf("create the directory for downloads: %w", err)
	}
	file, err := os.CreateTemp(filepath.Dir(path), "partial-*")
	if err != nil {
		return fmt.Errorf("create a file for the download: %w", err)
	}
	defer os.Remove(file.Name()) //nolint:errcheck // it is gone after the rename
	defer file.Close()

	sum := sha256.New()
	if err := copyURL(ctx, io.MultiWriter(file, sum), from, maxDownloadBytes); err != nil {
		return err
	}
	if err := file.Sync(); err != nil {
		return fmt.Errorf("save the binary: %w", err)
	}
	if err := file.Close(); err != nil {
		return fmt.Errorf("save the binary: %w", err)
	}
	if got := fmt.Sprintf("%x", sum.Sum(nil)); got != want {
		return fmt.Errorf("it has the digest %s, and %s is published", got, want)
	}

	if err := os.Chmod(file.Name(), 0o500); err != nil {
		return fmt.Errorf("make the binary executable: %w", err)
	}
	if err := os.Rename(file.Name(), path); err != nil {
		return fmt.Errorf("move the binary into place: %w", err)
	}
	return nil
}

var downloadClient = &http.Client{
	Transport: netutil.Transport,
	CheckRedirect: func(next *http.Request, via []*http.Request) error {
		const maxRedirects = 10
		leavesHTTPS := via[0].URL.Scheme == "https" && next.URL.Scheme != "https"
		if len(via) >= maxRedirects || leavesHTTPS {
			return errors.New("it redirects too often, or away from https")
		}
		return nil
	},
}

// copyURL downloads a URL into a writer, and fails if the body exceeds limit bytes. Its errors name only the file and the host,
// because they are shown in pull requests and a mirror's URL may contain credentials.
func copyURL(ctx context.Context, to io.Writer, from string, limit int64) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, from, nil)
	if err != nil {
		return errors.New("the mirror is not a URL")
	}

	name := filepath.Base(request.URL.Path) + " from " + request.URL.Host
	response, err := downloadClient.Do(request)
	if err != nil {
		return fmt.Errorf("get %s: %w", name, printable.WithoutURL(err))
	}
	defer response.Body.Close()

	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("get %s: HTTP %d", name, response.StatusCode)
	}
	if _, err := io.Copy(to, http.MaxBytesReader(nil, response.Body, limit)); err != nil {
		return fmt.Errorf("get %s: %w", name, err)
	}
	return nil
}

// pruneDownloads keeps the newest maxDownloads binaries, and removes partial files left by a killed process. A removed version
// is downloaded again when it is needed. Errors are ignored: they only cost disk space, and the next download tries again.
func pruneDownloads(dir string) {
	entries, _ := os.ReadDir(dir)
	var complete []os.FileInfo
	for _, entry := range entries {
		info, err := entry.Info()
		if err != nil {
			continue // another process has removed it
		}

		switch {
		case strings.HasPrefix(entry.Name(), "kops-"):
			complete = append(complete, info)
		case time.Since(info.ModTime()) > downloadTimeout:
			_ = os.Remove(filepath.Join(dir, entry.Name()))
		}
	}

	slices.SortFunc(complete, func(a, b os.FileInfo) int { return b.ModTime().Compare(a.ModTime()) })
	for _, info := range complete[min(len(complete), maxDownloads):] {
		_ = os.Remove(filepath.Join(dir, info.Name()))
	}
}
