package image

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// fakeLicenses writes an archive in which each file contains its own name. A name that ends with a slash is a folder.
func fakeLicenses(t *testing.T, names ...string) string {
	t.Helper()
	var packed bytes.Buffer
	w := tar.NewWriter(&packed)
	for _, name := range names {
		header, content := &tar.Header{Name: name, Mode: 0o400, Size: int64(len(name))}, name
		if strings.HasSuffix(name, "/") {
			header.Size, content = 0, ""
		}
		if err := w.WriteHeader(header); err != nil {
			t.Fatal(err)
		}
		io.WriteString(w, content)
	}

	archive := filepath.Join(t.TempDir(), "licenses.tar")
	if err := errors.Join(w.Close(), os.WriteFile(archive, packed.Bytes(), 0o600)); err != nil {
		t.Fatal(err)
	}
	return archive
}

func buildWithLicenses(t *testing.T, archive string) (v1.ImageIndex, error) {
	t.Helper()
	return Build(release, map[string]Contents{"linux/amd64": {Binaries: fakeProgram(t, "one"), Licenses: archive}})
}

func TestLicenseNoticesAreReadableAndKeepTheDigest(t *testing.T) {
	index, err := buildWithLicenses(t, fakeLicenses(t, "licenses/", "licenses/LICENSE", "licenses/NOTICE"))
	if err != nil {
		t.Fatal(err)
	}

	readable := map[string]string{}
	forEachFile(t, firstImage(t, index), func(h *tar.Header, r io.Reader) {
		if text, _ := io.ReadAll(r); h.Mode&0o004 != 0 {
			readable["/"+h.Name] = string(text)
		}
	})
	if got := readable[Licenses+"/NOTICE"]; got != "licenses/NOTICE" {
		t.Errorf("the image's user reads the notice %q, want that of the archive", got)
	}

	reordered, err := buildWithLicenses(t, fakeLicenses(t, "licenses/", "licenses/NOTICE", "licenses/LICENSE"))
	if err != nil {
		t.Fatal(err)
	}
	if digestOf(t, reordered) != digestOf(t, index) {
		t.Error("the order of the archive changes the digest")
	}
}

func TestNoImageIsBuiltWithoutLicenseNotices(t *testing.T) {
	for what, archive := range map[string]string{
		"a missing archive":        filepath.Join(t.TempDir(), "missing.tar"),
		"an empty archive":         fakeLicenses(t),
		"a file in another folder": fakeLicenses(t, "licenses/", "other/LICENSE"),
	} {
		if _, err := buildWithLicenses(t, archive); err == nil || !strings.Contains(err.Error(), "licence notices") {
			t.Errorf("%s: got %v, want an error about the notices", what, err)
		}
	}
}
