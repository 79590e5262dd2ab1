package image

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"strings"
)

// licenseFiles returns the files of an archive that hack/release/licenses.sh has written, in their place in the image.
func licenseFiles(archive string) ([]file, error) {
	packed, err := os.Open(archive)
	if err != nil {
		return nil, err
	}
	defer packed.Close()

	var files []file
	for r := tar.NewReader(packed); ; {
		header, err := r.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", archive, err)
		}

		f, err := readLicenseFile(header, r)
		if err != nil {
			return nil, fmt.Errorf("read %s in %s: %w", header.Name, archive, err)
		}
		files = append(files, f)
	}
	if len(files) == 0 {
		return nil, fmt.Errorf("%s is empty", archive)
	}

	for dir := path.Dir(Licenses); dir != "/"; dir = path.Dir(dir) {
		files = append(files, file{name: dir, mode: 0o755})
	}

	// The archive's order is that of the file system, and would change the digest. Sorting also puts a folder before its files.
	slices.SortFunc(files, func(a, b file) int { return strings.Compare(a.name, b.name) })
	return files, nil
}

func readLicenseFile(header *tar.Header, content io.Reader) (file, error) {
	name := path.Join(path.Dir(Licenses), header.Name)
	if !strings.HasPrefix(name+"/", Licenses+"/") {
		return file{}, errors.New("it is outside the folder licenses")
	}

	switch header.Typeflag {
	case tar.TypeDir:
		return file{name: name, mode: 0o755}, nil
	case tar.TypeReg:
		data, err := io.ReadAll(content)
		if err != nil {
			return file{}, err
		}
		return file{name: name, mode: 0o644, data: data}, nil
	default:
		return file{}, errors.New("it is neither a file nor a folder")
	}
}
