package gitrepo

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"syscall"
	"time"

	"github.com/go-git/go-billy/v5"
	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/format/packfile"
	"github.com/go-git/go-git/v5/plumbing/protocol/packp"
	"github.com/go-git/go-git/v5/plumbing/storer"
	"github.com/go-git/go-git/v5/plumbing/transport"
	"github.com/go-git/go-git/v5/storage/filesystem"
)

// localReceive serves pushes. It replaces go-git's implementation, which does not compare the old value of a ref before
// writing the new one.
type localReceive struct {
	transport.ReceivePackSession
	store *filesystem.Storage
}

func (s localReceive) ReceivePack(_ context.Context, req *packp.ReferenceUpdateRequest) (*packp.ReportStatus, error) {
	report := packp.NewReportStatus()
	report.UnpackStatus = "ok"
	if req.Packfile != nil {
		// The wrapper hides the store's pack writer, so the push is unpacked into loose objects, as git does with small
		// pushes. git gc packs them later.
		looseStore := struct{ storer.Storer }{s.store}
		unpackErr := packfile.UpdateObjectStorage(looseStore, req.Packfile)
		closeErr := req.Packfile.Close()
		if err := errors.Join(unpackErr, closeErr); err != nil {
			return nil, fmt.Errorf("unpack the push: %w", err)
		}
	}

	for _, cmd := range req.Commands {
		status := &packp.CommandStatus{ReferenceName: cmd.Name, Status: "ok"}
		if err := s.updateRef(cmd); err != nil {
			status.Status = err.Error()
		}
		report.CommandStatuses = append(report.CommandStatuses, status)
	}
	return report, report.Error()
}

const (
	lockSuffix = ".lock"
	// staleLockAge is the age at which a lock file is assumed to be left over from a killed process. git holds a lock only for
	// one small write. The age is shorter than the time that a standby replica of Quorate needs to take over from a killed
	// one.
	staleLockAge = 10 * time.Second
)

// updateRef compares and swaps one ref under git's own lock file, which excludes git. The lock file is renamed to the ref, so the
// update is atomic for readers and across crashes.
func (s localReceive) updateRef(cmd *packp.Command) error {
	if cmd.New.IsZero() {
		return errors.New("deleting a ref is not supported")
	}
	if err := s.checkNotCheckedOut(cmd.Name); err != nil {
		return err
	}

	// Lock files are removed and renamed by path. Two writers that both found a stale one could otherwise remove or rename each
	// other's new one.
	unlock, err := s.lockRefs()
	if err != nil {
		return fmt.Errorf("lock %s: %w", cmd.Name, err)
	}
	defer unlock()

	files := s.store.Filesystem()
	name := cmd.Name.String()
	lock := name + lockSuffix
	if info, err := files.Stat(lock); err == nil && time.Since(info.ModTime()) > staleLockAge {
		if err := files.Remove(lock); err != nil {
			return fmt.Errorf("remove the stale lock of %s: %w", name, err)
		}
	}

	if err := files.MkdirAll(path.Dir(name), 0o777); err != nil {
		return fmt.Errorf("create the folder of %s: %w", name, err)
	}
	lockFile, err := files.OpenFile(lock, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o666)
	if err != nil {
		return fmt.Errorf("lock %s: %w", name, err)
	}

	if err := s.commitLock(lockFile, lock, cmd); err != nil {
		removeErr := files.Remove(lock)
		return errors.Join(err, removeErr)
	}
	return nil
}

// lockRefs excludes all other Quorate writers of the repository, with a flock that the kernel releases if its holder dies. Like
// git's lock, it fails instead of waiting, and the client retries the push.
func (s localReceive) lockRefs() (unlock func(), err error) {
	refs, err := s.store.Filesystem().Chroot("refs") // linked worktrees share this folder
	if err != nil {
		return nil, err
	}
	dir, err := os.Open(refs.Root())
	if err != nil {
		return nil, err
	}

	if err := syscall.Flock(int(dir.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		_ = dir.Close() // nothing was written
		return nil, fmt.Errorf("flock %s: %w", dir.Name(), err)
	}
	return func() { _ = dir.Close() }, nil // closing releases the lock
}

// commitLock writes the new hash to the lock file with the name lock, and closes it. If the ref is still at its old hash, the file
// then becomes the ref.
func (s localReceive) commitLock(file billy.File, lock string, cmd *packp.Command) error {
	_, writeErr := file.Write([]byte(cmd.New.String() + "\n"))
	closeErr := file.Close()
	if err := errors.Join(writeErr, closeErr); err != nil {
		return fmt.Errorf("write %s: %w", lock, err)
	}

	if err := s.checkRefUnchanged(cmd.Name, cmd.Old); err != nil {
		return err
	}
	return s.store.Filesystem().Rename(lock, cmd.Name.String())
}

// checkRefUnchanged returns an error unless the ref is at expected. A zero hash means that the ref must not exist.
func (s localReceive) checkRefUnchanged(name plumbing.ReferenceName, expected plumbing.Hash) error {
	ref, err := s.store.Reference(name)
	if errors.Is(err, plumbing.ErrReferenceNotFound) {
		ref = plumbing.NewHashReference(name, plumbing.ZeroHash)
	} else if err != nil {
		return fmt.Errorf("read %s: %w", name, err)
	}

	if ref.Hash() != expected {
		return errors.New("the ref has moved")
	}
	return nil
}

// checkNotCheckedOut returns an error if name is the current branch of a working copy, whose files would not follow a push.
func (s localReceive) checkNotCheckedOut(name plumbing.ReferenceName) error {
	cfg, err := s.store.Config()
	if err != nil {
		return fmt.Errorf("read the repository's config: %w", err)
	}
	if cfg.Core.IsBare {
		return nil
	}

	head, err := s.store.Reference(plumbing.HEAD)
	if err != nil {
		return fmt.Errorf("read HEAD: %w", err)
	}
	if head.Target() == name {
		return errors.New("refusing to update the checked-out branch")
	}
	return nil
}
