package layout

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/quorate/quorate/desired/kopsspec"
)

// maxMentionEntries limits the entries that [FindMentions] visits below one path, which may be a large home directory.
const maxMentionEntries = 20_000

// FindMentions returns the YAML files in files and folders on disk that contain a cluster's name, with their paths spelled as given.
//
// It serves commands that must work in an emergency, such as quorate pause. [ListLocal] would fail them because of an unreadable
// folder or a limit that has nothing to do with the cluster. FindMentions fails only if one of the paths cannot be read.
func FindMentions(cluster string, paths ...string) ([]File, error) {
	var found []File
	for _, root := range paths {
		names, err := listYAMLFiles(root)
		if err != nil {
			return nil, err
		}

		for _, name := range names {
			data, _ := os.ReadFile(name) // an unreadable file is skipped
			if text := kopsspec.Text(data); bytes.Contains(text, []byte(cluster)) {
				found = append(found, File{Path: name, Data: text})
			}
		}
	}
	return found, nil
}

// listYAMLFiles returns the YAML files below root, or root itself if it is a file. It skips hidden and unreadable folders.
func listYAMLFiles(root string) ([]string, error) {
	var files []string
	visited := 0
	visit := func(name string, e fs.DirEntry, err error) error {
		isRoot := name == root
		if err != nil && isRoot {
			return err
		}

		visited++
		if visited > maxMentionEntries {
			return filepath.SkipAll
		}
		if err != nil {
			return filepath.SkipDir
		}

		switch {
		case e.IsDir() && !isRoot && strings.HasPrefix(e.Name(), "."):
			return filepath.SkipDir
		case !e.IsDir() && (isRoot || IsYAML(name)):
			files = append(files, name)
		}
		return nil
	}

	if err := filepath.WalkDir(root, visit); err != nil {
		return nil, err
	}
	return files, nil
}
