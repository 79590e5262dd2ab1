// Package filetree defines a read-only tree of files that are addressed by their content, such as that of a commit.
//
// It lets the code that stores commits and the code that interprets their files work without importing each other.
package filetree

import (
	"crypto/sha1"
	"encoding/hex"
	"errors"
	"fmt"
)

// The classes of failure, for errors.Is. Their texts are sentences a user can act on.
var (
	ErrPathMissing = errors.New("the folder of clusters does not exist")
	ErrTooLarge    = errors.New("the repository exceeds a limit of Quorate")
	ErrCorrupt     = errors.New("the local copy of the repository is damaged and will be cloned again")
)

// A Tree holds the files of one commit. Its content is untrusted: an entry may have any name, and a few folders that refer to each
// other can expand to billions of paths. Its methods fail with ErrCorrupt if an object cannot be read.
type Tree interface {
	// Root returns the hash of the top folder.
	Root() Hash
	// ReadFolder returns nothing for the zero hash. It fails with ErrTooLarge if the listing is too long or malformed, or has a
	// name twice.
	ReadFolder(folder Hash) ([]Entry, error)
	// ReadFile returns the content of a file, or the target of a link. It fails with ErrTooLarge, without loading the file, if
	// that has more than limit bytes.
	ReadFile(file Hash, limit int64) ([]byte, error)
}

// An Entry is one item of a folder.
type Entry struct {
	Name string
	Mode Mode
	Hash Hash
}

// A Mode says what an [Entry] is. The zero value is none of the known kinds.
type Mode uint8

// The kinds of entries. A Regular file may be executable.
const (
	Regular Mode = iota + 1
	Dir
	Symlink
	Submodule
)

// A Hash identifies the content of a file or folder.
type Hash [sha1.Size]byte

// HashFile returns the hash that Git gives to a file with this content.
func HashFile(data []byte) Hash {
	sum := sha1.New()
	fmt.Fprintf(sum, "blob %d\x00", len(data))
	sum.Write(data)
	return Hash(sum.Sum(nil))
}

// IsZero reports whether h identifies nothing.
func (h Hash) IsZero() bool { return h == Hash{} }

func (h Hash) String() string { return hex.EncodeToString(h[:]) }
