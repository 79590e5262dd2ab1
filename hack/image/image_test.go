package image

import (
	"archive/tar"
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/google/go-containerregistry/pkg/v1/validate"
)

var release = Release{Version: "1.2.3", Revision: "89e6c98d92887913cadf06b2adb97f26cde4849b", Created: time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)}

// fakeProgram writes a file that stands in for the binary. Each call uses a new directory.
func fakeProgram(t *testing.T, content string) Binaries {
	t.Helper()
	file := filepath.Join(t.TempDir(), "program")
	if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return Binaries{Program: file}
}

// buildIndex builds an image of the programs for each of the platforms.
func buildIndex(t *testing.T, programs Binaries, r Release, platforms ...string) v1.ImageIndex {
	t.Helper()
	contents := map[string]Contents{}
	for _, p := range platforms {
		contents[p] = Contents{Binaries: programs, Licenses: fakeLicenses(t, "licenses/", "licenses/go/", "licenses/go/LICENSE")}
	}
	index, err := Build(r, contents)
	if err != nil {
		t.Fatal(err)
	}
	return index
}

var allPlatforms = []string{"linux/amd64", "linux/arm64"}

// digestOf returns the digest of an image or index, and fails the test on an error.
func digestOf(t *testing.T, of interface{ Digest() (v1.Hash, error) }) v1.Hash {
	t.Helper()
	h, err := of.Digest()
	if err != nil {
		t.Fatal(err)
	}
	return h
}

// firstImage returns the image for the first platform.
func firstImage(t *testing.T, index v1.ImageIndex) v1.Image {
	t.Helper()
	manifest, err := index.IndexManifest()
	if err != nil {
		t.Fatal(err)
	}
	img, err := index.Image(manifest.Manifests[0].Digest)
	if err != nil {
		t.Fatal(err)
	}
	return img
}

func TestBuildIsReproducible(t *testing.T) {
	s := fakeProgram(t, "one")
	first := digestOf(t, buildIndex(t, s, release, allPlatforms...))
	if again := digestOf(t, buildIndex(t, fakeProgram(t, "one"), release, allPlatforms...)); again != first {
		t.Errorf("digest when built from another directory = %s, want %s", again, first)
	}
	later := release
	later.Created = later.Created.Add(time.Hour)
	for what, other := range map[string]v1.ImageIndex{"another time": buildIndex(t, s, later, allPlatforms...), "another program": buildIndex(t, fakeProgram(t, "two"), release, allPlatforms...)} {
		if digestOf(t, other) == first {
			t.Errorf("%s yields the same digest, want a different one", what)
		}
	}
}

func TestIndexHasOneOCIImagePerPlatform(t *testing.T) {
	folder := filepath.Join(t.TempDir(), "image")
	if err := Write(folder, "1.2.3", buildIndex(t, fakeProgram(t, "one"), release, allPlatforms...)); err != nil {
		t.Fatal(err)
	}
	top, err := layout.ImageIndexFromPath(folder)
	if err != nil {
		t.Fatal(err)
	}
	if err := validate.Index(top); err != nil {
		t.Error(err)
	}
	entry := manifests(t, top)[0]
	if entry.MediaType != types.OCIImageIndex || entry.Annotations["org.opencontainers.image.ref.name"] != "1.2.3" {
		t.Errorf("entry = %+v, want an OCI index tagged 1.2.3", entry)
	}
	index, err := top.ImageIndex(entry.Digest)
	if err != nil {
		t.Fatal(err)
	}
	var platforms []string
	for _, m := range manifests(t, index) {
		platforms = append(platforms, m.Platform.String())
		img, err := index.Image(m.Digest)
		if err != nil {
			t.Fatal(err)
		}
		checkMetadata(t, img, *m.Platform)
	}
	if !slices.Equal(platforms, allPlatforms) {
		t.Errorf("platforms = %v, want linux/amd64 and linux/arm64", platforms)
	}
}

func manifests(t *testing.T, index v1.ImageIndex) []v1.Descriptor {
	t.Helper()
	m, err := index.IndexManifest()
	if err != nil {
		t.Fatal(err)
	}
	return m.Manifests
}

func checkMetadata(t *testing.T, img v1.Image, platform v1.Platform) {
	t.Helper()
	c, err := img.ConfigFile()
	if err != nil {
		t.Fatal(err)
	}
	if c.OS != platform.OS || c.Architecture != platform.Architecture || !c.Created.Equal(release.Created) {
		t.Errorf("the configuration has %s/%s created at %s, want the image's platform and the time of the release", c.OS, c.Architecture, c.Created)
	}
	if c.Config.User != "65532:65532" || !slices.Equal(c.Config.Entrypoint, []string{"/quorate"}) {
		t.Errorf("entry point = %v, user = %s; want /quorate and 65532:65532", c.Config.Entrypoint, c.Config.User)
	}
	for label, want := range map[string]string{"version": release.Version, "revision": release.Revision, "created": "2026-03-01T12:00:00Z", "licenses": "Apache-2.0"} {
		if got := c.Config.Labels["org.opencontainers.image."+label]; got != want {
			t.Errorf("label %s = %q, which does not match the release", label, got)
		}
	}
	m, err := img.Manifest()
	if err != nil {
		t.Fatal(err)
	}
	if m.MediaType != types.OCIManifestSchema1 || m.Config.MediaType != types.OCIConfigJSON || m.Layers[0].MediaType != types.OCILayer {
		t.Errorf("media types = %s, %s, %s; want those of OCI", m.MediaType, m.Config.MediaType, m.Layers[0].MediaType)
	}
}

func TestWriteOverwritesOnlyAnOCILayout(t *testing.T) {
	folder, image := t.TempDir(), buildIndex(t, fakeProgram(t, "one"), release, allPlatforms[0])
	for range 2 {
		if err := Write(folder, "1.2.3", image); err != nil {
			t.Fatal(err)
		}
	}
	unrelatedDir := t.TempDir()
	if err := os.WriteFile(filepath.Join(unrelatedDir, "thesis"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := Write(unrelatedDir, "1.2.3", image); err == nil {
		t.Error("Write succeeded on a directory that is not an OCI layout, want an error")
	}
	if _, err := os.Stat(filepath.Join(unrelatedDir, "thesis")); err != nil {
		t.Error(err)
	}
}

func TestPushedImageCanBePulled(t *testing.T) {
	t.Setenv("DOCKER_CONFIG", t.TempDir()) // ignore the user's registry credentials
	server := httptest.NewServer(registry.New())
	defer server.Close()
	ref, err := name.ParseReference(strings.TrimPrefix(server.URL, "http://") + "/acme/quorate:1.2.3")
	if err != nil {
		t.Fatal(err)
	}
	pushed := buildIndex(t, fakeProgram(t, "one"), release, allPlatforms...)
	if err := Push(t.Context(), ref.String(), pushed); err != nil {
		t.Fatal(err)
	}
	pulled, err := remote.Index(ref)
	if err != nil {
		t.Fatal(err)
	}
	if err := validate.Index(pulled); err != nil {
		t.Error(err)
	}
	if got, want := digestOf(t, pulled), digestOf(t, pushed); got != want {
		t.Errorf("pushed the digest %s, but pulled %s", want, got)
	}
}

// listFiles returns the headers of an image's files, by their paths in a container.
func listFiles(t *testing.T, img v1.Image) map[string]*tar.Header {
	t.Helper()
	all := map[string]*tar.Header{}
	forEachFile(t, img, func(h *tar.Header, _ io.Reader) { all["/"+strings.TrimSuffix(h.Name, "/")] = h })
	return all
}

func forEachFile(t *testing.T, img v1.Image, visit func(*tar.Header, io.Reader)) {
	t.Helper()
	packed := mutate.Extract(img)
	defer packed.Close()
	for r := tar.NewReader(packed); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		visit(h, r)
	}
}

func TestImageContainsOnlyRequiredFiles(t *testing.T) {
	want := []string{
		"/etc", "/etc/group", "/etc/passwd", "/etc/ssl", "/etc/ssl/certs", "/etc/ssl/certs/ca-certificates.crt",
		"/quorate", "/tmp", "/usr", "/usr/share", "/usr/share/doc", "/usr/share/doc/quorate", Licenses, Licenses + "/go",
		Licenses + "/go/LICENSE", "/var", "/var/lib", "/var/lib/quorate",
	}
	var got []string
	for name, h := range listFiles(t, firstImage(t, buildIndex(t, fakeProgram(t, "one"), release, allPlatforms[0]))) {
		got = append(got, name)
		if h.Uid != 0 && name != State || h.FileInfo().Mode().Perm()&0o022 != 0 && name != "/tmp" {
			t.Errorf("%s has owner %d and mode %s, want only root to be able to write it", name, h.Uid, h.FileInfo().Mode())
		}
		if !h.ModTime.Equal(release.Created) {
			t.Errorf("%s was modified at %s, want the time of the release", name, h.ModTime)
		}
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		t.Errorf("files = %v, want only the base files, the notices and the program", got)
	}
}

func TestPublicAuthoritiesAreTrusted(t *testing.T) {
	var text []byte
	forEachFile(t, firstImage(t, buildIndex(t, fakeProgram(t, "one"), release, allPlatforms[0])), func(h *tar.Header, r io.Reader) {
		if "/"+h.Name == caBundlePath {
			text, _ = io.ReadAll(r)
		}
	})
	var names []string
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			t.Fatal(err)
		}
		names = append(names, c.Subject.CommonName)
	}
	for _, want := range []string{"Amazon Root CA 1", "ISRG Root X1", "DigiCert Global Root G2", "USERTrust ECC Certification Authority"} {
		if !slices.Contains(names, want) {
			t.Errorf("%s is not trusted", want)
		}
	}
	if slices.Contains(names, "Izenpe.com") {
		t.Error("the image trusts Izenpe.com without the distrust date that Mozilla sets for it")
	}
	if bytes.Count(text, []byte("BEGIN CERTIFICATE")) < 100 {
		t.Errorf("got %d CA certificates, want at least 100", len(names))
	}
}
