// Command bundlediff repeats the diff of each cluster in a file from quorate doctor --bundle. It needs neither AWS nor kops.
//
//	go run ./hack/bundlediff bundle.json
package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/quorate/quorate/sync/access/bundle"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "bundlediff:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) != 1 {
		return errors.New("usage: bundlediff FILE, where FILE was written by quorate doctor --bundle")
	}

	data, err := os.ReadFile(args[0])
	if err != nil {
		return err
	}
	decoded, err := bundle.Decode(data)
	if err != nil {
		return fmt.Errorf("decode %s: %w", args[0], err)
	}

	fmt.Printf("written by Quorate %q\n", decoded.Quorate)
	for _, cluster := range decoded.Clusters {
		cluster.WriteDiff(os.Stdout)
	}
	return nil
}
