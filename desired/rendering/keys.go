package rendering

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/internal/kopsbin"
)

// Keys runs kops to generate the keysets and secrets in request.Generate, and returns their content by path. They are never
// written to disk or cached. The request must have Sketch set, so that placeholders stand in for missing AWS data, and its Store
// must have none of them.
func (r *Renderer) Keys(ctx context.Context, version string, request Request) (map[string]string, error) {
	j, err := r.newJob(ctx, version, request)
	if err != nil {
		return nil, err
	}

	images, err := j.channelImages(ctx)
	if err != nil {
		return nil, err
	}
	created, err := j.createManifests(ctx, j.documents)
	if err != nil {
		return nil, fmt.Errorf("normalize the manifests: %w", err)
	}
	if len(created.Problems) > 0 {
		return nil, errors.New(created.Problems[0].Message)
	}

	input, problems, err := j.newUpdateInput(created, images)
	if err != nil {
		return nil, fmt.Errorf("prepare the state store for kops: %w", err)
	}
	if len(problems) > 0 {
		return nil, errors.New(problems[0].Message)
	}

	// kops update generates the keys that the store lacks. It spends most of its time on the groups, so limit it to one.
	proxy := j.newProxy(input.Facts, input.Files)
	if _, err := j.runUpdate(ctx, proxy, "--instance-group="+j.documents.firstControlPlane().name()); err != nil {
		return nil, fmt.Errorf("generate keys: %w", err)
	}

	generated := proxy.writtenFiles()
	maps.DeleteFunc(generated, func(path, _ string) bool { return !slices.Contains(request.Generate, path) })
	return generated, nil
}

// RotationSteps are the steps of a key rotation, in order: trust a new key pair, sign with it, and distrust the old ones.
var RotationSteps = []string{"add", "promote", "distrust"}

// A Rotation applies one of [RotationSteps] to keysets. Keysets has their documents, including the private keys, by name.
type Rotation struct {
	Step    string
	Keysets map[string]string
}

// rotationCluster is the minimal Cluster manifest that kops's keypair commands accept.
const rotationCluster = `{"apiVersion": "kops.k8s.io/v1alpha2", "kind": "Cluster", ` +
	`"metadata": {"name": "keys.invalid"}, "spec": {"cloudProvider": "aws"}}`

// Rotate runs `kops create keypair`, `kops promote keypair` or `kops distrust keypair` for each keyset. It returns the new
// documents by name, and leaves out keysets that have already completed the step. They are never written to disk or cached.
func (r *Renderer) Rotate(ctx context.Context, version string, rotation Rotation) (map[string]string, error) {
	j, err := r.newJob(ctx, version, Request{Manifests: []string{rotationCluster}})
	if err != nil {
		return nil, err
	}

	verb := rotation.Step
	if verb == "add" {
		verb = "create"
	}

	changed := map[string]string{}
	for name, document := range rotation.Keysets {
		parsed, ok := parseKeyset(document)
		if !ok {
			return nil, fmt.Errorf("the keyset %s cannot be read", name)
		}
		if verb == "create" && parsed.hasStagedKey() {
			continue
		}

		written, err := j.runKeypairCommand(ctx, verb, name, document)
		if err != nil {
			return nil, err
		}
		if written != "" {
			changed[name] = written
		}
	}
	return changed, nil
}

// runKeypairCommand runs `kops VERB keypair NAME` on a state store that has only this keyset. It returns the document that kops
// wrote, or "" if kops changed nothing.
func (j *job) runKeypairCommand(ctx context.Context, verb, name, document string) (string, error) {
	store := map[string]string{
		clusterFile:      j.documents.cluster.String(),
		keysetPath(name): document,
	}
	proxy := j.newProxy(facts{Account: Account{Region: "us-east-1"}}, store)
	workspace, err := j.newWorkspace(proxy)
	if err != nil {
		return "", err
	}

	runErr := proxy.runKops(ctx, workspace, verb, "keypair", name, "--name="+j.documents.cluster.name())
	closeErr := workspace.Close()
	if _, failed := errors.AsType[kopsbin.ExitError](runErr); failed { // its message may quote a key
		return "", fmt.Errorf("kops %s keypair %s failed; run it by hand to see why", verb, name)
	}
	if err := errors.Join(runErr, closeErr); err != nil {
		return "", fmt.Errorf("%s a key pair of %s: %w", verb, name, err)
	}
	return proxy.writtenFiles()[keysetPath(name)], nil
}
