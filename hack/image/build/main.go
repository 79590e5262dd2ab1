// Command build builds the container image of quorate from the binaries of each platform.
//
// It writes the image to a directory in the OCI layout. With -push, it also pushes it to a registry. `make image` runs it.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/quorate/quorate/hack/image"
)

// options are the command-line flags.
type options struct {
	programs, platforms, out, push string
	release                        image.Release
}

func main() {
	var o options
	var created int64
	flag.StringVar(&o.programs, "programs", "programs", "directory with the binaries of each platform in OS/ARCH, and their notices in OS/ARCH-licenses.tar")
	flag.StringVar(&o.platforms, "platforms", "linux/amd64 linux/arm64", "platforms, separated by spaces")
	flag.StringVar(&o.out, "out", "image", "directory to write the image to")
	flag.StringVar(&o.push, "push", "", "reference to push the image to, such as ghcr.io/acme/quorate:1.2.3")
	flag.StringVar(&o.release.Version, "version", "", "version of the program")
	flag.StringVar(&o.release.Revision, "revision", "", "commit that the program was built from")
	flag.Int64Var(&created, "created", 0, "time of that commit, in seconds since 1970")
	flag.Parse()
	o.release.Created = time.Unix(created, 0)

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := o.run(ctx)
	stop()

	if err != nil {
		fmt.Fprintln(os.Stderr, "build:", err)
		os.Exit(1)
	}
}

// run builds the image, writes it, and pushes it if that was asked for.
func (o options) run(ctx context.Context) error {
	contents := map[string]image.Contents{}
	for platform := range strings.FieldsSeq(o.platforms) {
		dir := filepath.Join(o.programs, platform)
		found, err := findBinaries(dir)
		if err != nil {
			return fmt.Errorf("find the binaries for %s: %w", platform, err)
		}
		contents[platform] = image.Contents{Binaries: found, Licenses: dir + "-licenses.tar"}
	}
	if len(contents) == 0 {
		return errors.New("an image needs a Linux platform: make image PLATFORMS=linux/amd64")
	}

	index, err := image.Build(o.release, contents)
	if err != nil {
		return err
	}

	if err := image.Write(o.out, o.release.Version, index); err != nil {
		return err
	}
	if o.push != "" {
		if err := image.Push(ctx, o.push, index); err != nil {
			return err
		}
	}
	return o.printResult(index)
}

// findBinaries returns the programs in a directory that belong in the image.
func findBinaries(dir string) (image.Binaries, error) {
	programs, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}

	binaries := image.Binaries{}
	for _, program := range programs {
		if program.Name() != "quorate-sim" { // archives and packages include the simulator; the image does not
			binaries["/"+program.Name()] = filepath.Join(dir, program.Name())
		}
	}
	return binaries, nil
}

// printResult prints where the image is. Only the digest goes to standard output, because scripts pin the image by it.
func (o options) printResult(index v1.ImageIndex) error {
	digest, err := index.Digest()
	if err != nil {
		return fmt.Errorf("compute the digest of the image: %w", err)
	}

	fmt.Fprintln(os.Stderr, "the image is in", o.out)
	if o.push != "" {
		fmt.Fprintln(os.Stderr, "and at", o.push)
	}
	fmt.Println(digest)
	return nil
}
