// Package memory answers: what must a standby service know when it takes over?
//
// Of several Quorate services on the same repositories one is the leader; this has nothing to do with etcd's leader. Its
// state folder records users' commands, the trusted commit and what was posted. Start with [Memory.Keep], which copies
// those files beside the leader's lease when they change. [Memory.Recall] restores them in the next leader's folder.
// Git mirrors and pages are not copied, because they can be rebuilt.
package memory

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/internal/kopsstore"
)

// files are what is shared, by their names below the folder of a repository or of the service.
var files = []string{
	"applied-*.json", "audit/*.json", "claims.json", "drift/*.json", orders, "promotion*.json", "notified.json", "said/*.json",
}

// orders must not be lost: they are answered only when they are kept elsewhere, too.
const orders = "orders.json"

const (
	// patience bounds one write, and pause is the time until one that failed is tried again.
	patience = 5 * time.Second
	pause    = time.Second
)

// A Memory is what a service remembers in a folder, and beside the leader's lease.
type Memory struct {
	Folder string
	// Notes are where it is kept, below Prefix, which ends in a slash.
	Notes  kopsstore.Notes
	Prefix string
	// Until is when the right ends to write there.
	Until func() time.Time
	Log   *slog.Logger

	mu    sync.Mutex
	dirty map[string]bool
	wake  chan struct{}
}

// matches tells the files of a repository from what is in folders of the same names elsewhere.
func matches(name string, patterns ...string) bool {
	if below, is := strings.CutPrefix(name, "repositories/"); is {
		_, name, _ = strings.Cut(below, "/")
	}
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		is, _ := path.Match(pattern, name) // the patterns are ours
		return is
	})
}

// here lists the files in the folder, with their digests.
func (m *Memory) here() (map[string]string, error) {
	found := map[string]string{}
	for _, below := range []string{"", "repositories/*/"} {
		for _, pattern := range files {
			names, err := fs.Glob(os.DirFS(m.Folder), below+pattern)
			if err != nil {
				return nil, err
			}
			for _, name := range names {
				data, err := os.ReadFile(filepath.Join(m.Folder, filepath.FromSlash(name)))
				if err != nil {
					return nil, err
				}
				found[name] = kopsstore.DigestOf(data)
			}
		}
	}
	return found, nil
}

func (m *Memory) there(ctx context.Context) (map[string]string, error) {
	objects, err := m.Notes.List(ctx, m.Prefix)
	found := map[string]string{}
	for _, o := range objects {
		if name := strings.TrimPrefix(o.Key, m.Prefix); matches(name, files...) {
			found[name] = o.Digest
		}
	}
	return found, err
}

// Recall replaces what is in the folder by what the last leader remembered. If there was no leader yet, the folder
// stays as it is.
func (m *Memory) Recall(ctx context.Context) error {
	there, err := m.there(ctx)
	if err != nil || len(there) == 0 {
		return err
	}
	here, err := m.here()
	if err != nil {
		return err
	}
	for name, digest := range there {
		if here[name] != digest {
			data, _, err := m.Notes.Get(ctx, m.Prefix+name)
			if err != nil {
				return err
			}
			file := filepath.Join(m.Folder, filepath.FromSlash(name))
			if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
				return err
			}
			if err := durable.WriteFile(file, data); err != nil {
				return err
			}
		}
		delete(here, name)
	}
	for name := range here {
		if err := durable.Remove(filepath.Join(m.Folder, filepath.FromSlash(name))); err != nil {
			return err
		}
	}
	return nil
}

// Keep writes what differs, and from then on each file that changes. The returned function writes the rest, and ends it.
func (m *Memory) Keep(ctx context.Context) (end func(), err error) {
	there, err := m.there(ctx)
	if err != nil {
		return nil, err
	}
	here, err := m.here()
	if err != nil {
		return nil, err
	}
	m.dirty, m.wake = map[string]bool{}, make(chan struct{}, 1)
	for _, some := range []map[string]string{here, there} {
		for name := range some {
			if here[name] != there[name] {
				m.dirty[name] = true
			}
		}
	}
	ctx, stop := context.WithCancel(context.WithoutCancel(ctx))
	unwatch := durable.Watch(m.Folder, func(name string) error { return m.changed(ctx, name) })
	var task sync.WaitGroup
	task.Go(func() { m.run(ctx) })
	m.poke()
	return func() {
		unwatch()
		stop()
		task.Wait()
		if err := m.flush(context.WithoutCancel(ctx)); err != nil {
			m.Log.Warn("the next leader may not know all that this one did", "error", err)
		}
	}, nil
}

func (m *Memory) poke() {
	select {
	case m.wake <- struct{}{}:
	default:
	}
}

// changed hears of a file that was written or removed.
func (m *Memory) changed(ctx context.Context, name string) error {
	if !matches(name, files...) {
		return nil
	}
	if matches(name, orders) {
		if err := m.write(ctx, name); err != nil {
			return fmt.Errorf("it is not kept where the next leader would find it: %w", err)
		}
		return nil
	}
	m.mu.Lock()
	m.dirty[name] = true
	m.mu.Unlock()
	m.poke()
	return nil
}

// run writes what changes until ctx ends.
func (m *Memory) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.wake:
		}
		for m.flush(ctx) != nil && ctx.Err() == nil {
			select {
			case <-ctx.Done():
			case <-time.After(pause):
			}
		}
	}
}

// flush writes all that has changed, and stops at the first that cannot be written.
func (m *Memory) flush(ctx context.Context) error {
	for {
		m.mu.Lock()
		names := slices.Sorted(maps.Keys(m.dirty))
		clear(m.dirty)
		m.mu.Unlock()
		if len(names) == 0 {
			return nil
		}
		for i, name := range names {
			if err := m.write(ctx, name); err != nil {
				m.mu.Lock()
				for _, left := range names[i:] {
					m.dirty[left] = true
				}
				m.mu.Unlock()
				return err
			}
		}
	}
}

// write makes the note of a file what the file is now.
func (m *Memory) write(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	ctx, late := context.WithDeadline(ctx, m.Until())
	defer late()
	if err := ctx.Err(); err != nil {
		return err
	}
	data, err := os.ReadFile(filepath.Join(m.Folder, filepath.FromSlash(name)))
	if errors.Is(err, fs.ErrNotExist) {
		return m.Notes.Delete(ctx, m.Prefix+name)
	}
	if err == nil {
		_, err = m.Notes.Put(ctx, m.Prefix+name, data, kopsstore.Whatever)
	}
	return err
}
