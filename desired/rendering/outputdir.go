package rendering

import (
	"fmt"
	"io"
	"io/fs"
	"strings"
)

const outDir = "out"

// maxOutputBytes is several hundred times the output for a cluster with ten groups.
const maxOutputBytes = 64 << 20

// readOutput returns the files below outDir, by relative path. It reads only regular files and at most maxOutputBytes, because
// kops could have left a pipe or a huge sparse file.
func readOutput(workspace fs.FS) (map[string]string, error) {
	info, err := fs.Lstat(workspace, outDir)
	if err != nil {
		return nil, err
	}
	if !info.IsDir() {
		return nil, fmt.Errorf("%s is not a directory", outDir)
	}

	files := map[string]string{}
	remaining := int64(maxOutputBytes)
	err = fs.WalkDir(workspace, outDir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if !entry.Type().IsRegular() {
			return nil
		}

		data, err := readAtMost(workspace, path, remaining)
		if err != nil {
			return err
		}
		remaining -= int64(len(data))
		if remaining == 0 {
			return fmt.Errorf("it is larger than %d MiB", maxOutputBytes>>20)
		}

		files[strings.TrimPrefix(path, outDir+"/")] = string(data)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return files, nil
}

// readAtMost returns up to limit bytes of a file. Its errors name the file.
func readAtMost(workspace fs.FS, path string, limit int64) ([]byte, error) {
	file, err := workspace.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return io.ReadAll(io.LimitReader(file, limit))
}
