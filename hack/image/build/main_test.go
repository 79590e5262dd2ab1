package main

import (
	"archive/tar"
	"bytes"
	"errors"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/remote"

	"github.com/quorate/quorate/hack/image"
)

func TestWrittenImageMatchesPushedImage(t *testing.T) {
	t.Setenv("DOCKER_CONFIG", t.TempDir()) // ignore the user's registry credentials
	programs := t.TempDir()
	for _, name := range []string{"linux/amd64/quorate", "linux/amd64/kops", "linux/amd64/quorate-sim", "linux/arm64/quorate"} {
		file := filepath.Join(programs, name)
		if err := errors.Join(
			os.MkdirAll(filepath.Dir(file), 0o700),
			os.WriteFile(file, []byte(name), 0o600),
		); err != nil {
			t.Fatal(err)
		}
	}
	var notices bytes.Buffer
	archive := tar.NewWriter(&notices)
	if err := errors.Join(
		archive.AddFS(fstest.MapFS{"licenses/go/LICENSE": {Data: []byte("Go's licence")}}),
		archive.Close(),
		os.WriteFile(filepath.Join(programs, "linux/amd64-licenses.tar"), notices.Bytes(), 0o600),
	); err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(registry.New())
	defer server.Close()
	o := options{
		programs: programs, platforms: "linux/amd64", out: filepath.Join(t.TempDir(), "image"),
		push:    strings.TrimPrefix(server.URL, "http://") + "/acme/quorate:1.2.3",
		release: image.Release{Version: "1.2.3", Created: time.Unix(1, 0)},
	}
	if err := o.run(t.Context()); err != nil {
		t.Fatal(err)
	}
	index, err := layout.ImageIndexFromPath(o.out)
	if err != nil {
		t.Fatal(err)
	}
	written, err := index.IndexManifest()
	if err != nil {
		t.Fatal(err)
	}
	ref, err := name.ParseReference(o.push)
	if err != nil {
		t.Fatal(err)
	}
	pushed, err := remote.Head(ref)
	if err != nil {
		t.Fatal(err)
	}
	if written.Manifests[0].Digest != pushed.Digest {
		t.Errorf("the digest is %s in the directory and %s in the registry, want them equal", written.Manifests[0].Digest, pushed.Digest)
	}
	amd64, err := remote.Image(ref)
	if err != nil {
		t.Fatal(err)
	}
	if layers, err := amd64.Layers(); len(layers) != 4 {
		t.Errorf("got %d layers, want the base layer, the notices and two programs, without quorate-sim: %v", len(layers), err)
	}
	if _, err := remote.Image(ref, remote.WithPlatform(v1.Platform{OS: "linux", Architecture: "arm64"})); err == nil {
		t.Error("the image has linux/arm64, which was not requested")
	}
}

func TestAPlatformWithoutProgramsIsAnError(t *testing.T) {
	o := options{programs: t.TempDir(), platforms: "linux/abacus", out: filepath.Join(t.TempDir(), "image")}
	if err := o.run(t.Context()); err == nil || !strings.Contains(err.Error(), "linux/abacus") {
		t.Error(err)
	}
	if _, err := os.Stat(o.out); err == nil {
		t.Error("the failed build created the output directory")
	}
}
