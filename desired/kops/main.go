// Command quorate-kops answers one question: what would this version of kops make of a cluster's manifests?
//
// It reads a rendering.Request as JSON from standard input and writes a rendering.Result to standard output.
// It is a module of its own, so that the service has none of kops's dependencies. It is a process of its own,
// because kops prints, keeps global state and may end its process.
//
// Start at render (render.go): kops runs as for `kops update cluster`, in its dry run, on an AWS that knows
// what the request says (cloud.go) and on a state store in memory (store.go). Whatever it asks of the outside
// is answered from the request, or named in the answer as missing (outside.go): a rendering has no network.
// On Linux it cannot open files either (confine_linux.go).
//
//	quorate-kops            render the request on standard input
//	quorate-kops terraform  write what AWS would get, in Terraform's JSON syntax
//	quorate-kops keys       make the keysets and secrets that the request on standard input names
//	quorate-kops rotate     take the step of a rendering.Rotation
//	quorate-kops digests    ask registries for the digests of the images that a rendering.Lookup names
//	quorate-kops version    print the version of kops
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"

	"k8s.io/klog/v2"
	kopsbase "k8s.io/kops"
)

func main() {
	verb := ""
	if len(os.Args) > 1 {
		verb = os.Args[1]
	}
	if err := run(context.Background(), verb, os.Stdin, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "quorate-kops:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, verb string, in io.Reader, out io.Writer) error {
	if verb == "version" {
		_, err := fmt.Fprintln(out, kopsbase.Version)
		return err
	}
	// kops prints reports and advice to standard output, where only the answer belongs.
	silent, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	os.Stdout = silent
	klog.SetOutput(io.Discard)
	klog.LogToStderr(false)
	verbs := map[string]answer{"": answers(render), "terraform": answers(terraformJSON), "keys": answers(keys), "rotate": answers(rotate), "digests": answers(digests)}
	do := verbs[verb]
	if do == nil {
		return fmt.Errorf("there is no %q; see the package's documentation", verb)
	}
	// digests reads certificates and Docker's configuration, and runs no code of kops. terraform needs a temporary folder,
	// and only the CLI asks for it.
	if verb != "digests" && verb != "terraform" {
		if err := denyFileAccess(); err != nil {
			return err
		}
	}
	result, err := do(ctx, in)
	if err != nil {
		return err
	}
	return json.NewEncoder(out).Encode(result)
}

type answer func(context.Context, io.Reader) (any, error)

// answers gives a verb its request, read as JSON.
func answers[R any](verb func(context.Context, R) (any, error)) answer {
	return func(ctx context.Context, in io.Reader) (any, error) {
		var request R
		if err := json.NewDecoder(in).Decode(&request); err != nil {
			return nil, fmt.Errorf("read the request: %w", err)
		}
		return verb(ctx, request)
	}
}
