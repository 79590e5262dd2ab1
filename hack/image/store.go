package image

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/remote"
)

// Write writes the image to a directory in the OCI layout, under a tag. It replaces an existing layout, and fails if the
// directory contains anything else.
func Write(folder, tag string, image v1.ImageIndex) error {
	if err := removeLayout(folder); err != nil {
		return err
	}

	path, err := layout.Write(folder, empty.Index)
	if err != nil {
		return fmt.Errorf("create an OCI layout in %s: %w", folder, err)
	}

	annotations := map[string]string{"org.opencontainers.image.ref.name": tag}
	if err := path.AppendIndex(image, layout.WithAnnotations(annotations)); err != nil {
		return fmt.Errorf("write the image to %s: %w", folder, err)
	}
	return nil
}

// removeLayout removes a directory that has an OCI layout. It refuses to remove anything else, in case the wrong one was named.
func removeLayout(folder string) error {
	entries, err := os.ReadDir(folder)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if len(entries) == 0 {
		return nil
	}

	if _, err := layout.FromPath(folder); err != nil {
		return fmt.Errorf("%s is not empty, and does not hold an image: %w", folder, err)
	}
	return os.RemoveAll(folder)
}

// Push pushes the image to a reference such as ghcr.io/acme/quorate:1.2.3. It uses the credentials that `docker login` or a
// similar tool has stored.
func Push(ctx context.Context, reference string, image v1.ImageIndex) error {
	ref, err := name.ParseReference(reference)
	if err != nil {
		return fmt.Errorf("parse the image reference: %w", err)
	}

	if err := remote.WriteIndex(ref, image, remote.WithContext(ctx), remote.WithAuthFromKeychain(authn.DefaultKeychain)); err != nil {
		return fmt.Errorf("push to %s: %w", reference, err)
	}
	return nil
}
