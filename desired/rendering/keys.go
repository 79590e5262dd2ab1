package rendering

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/quorate/quorate/desired/kopsbin"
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
		return nil, err
	}

	in, problems, err := j.newUpdateInput(created, images)
	problems = append(problems, created.Problems...)
	if err == nil && len(problems) > 0 {
		err = errors.New(problems[0].Message)
	}
	if err != nil {
		return nil, err
	}

	// kops update generates the keys that the store lacks. It spends most of its time on the groups, so limit it to one.
	p := j.newProxy(in.Facts, in.Files)
	if _, err := j.runUpdate(ctx, p, "--instance-group="+j.documents.firstControlPlane().name()); err != nil {
		return nil, fmt.Errorf("generate keys: %w", err)
	}

	generated := p.writtenFiles()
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
const rotationCluster = `{"apiVersion": "kops.k8s.io/v1alpha2", "kind": "Cluster", "metadata": {"name": "keys.invalid"}, "spec": {"cloudProvider": "aws"}}`

// Rotate runs `kops create keypair`, `kops promote keypair` or `kops distrust keypair` for each keyset. It returns the new
// documents by name, and leaves out keysets that have already completed the step. They are never written to disk or cached.
func (r *Renderer) Rotate(ctx context.Context, version string, rotation Rotation) (map[string]string, error) {
	j, err := r.newJob(ctx, version, Request{Manifests: []string{rotationCluster}})
	if err != nil {
		return nil, err
	}

	verb := strings.Replace(rotation.Step, "add", "create", 1)
	changed := map[string]string{}
	for name, document := range rotation.Keysets {
		var parsed keyset
		if yaml.Unmarshal([]byte(document), &parsed) != nil || len(parsed.Spec.Keys) == 0 {
			return nil, fmt.Errorf("the keyset %s cannot be read", name) // the error may quote a key
		}
		if verb == "create" && parsed.hasStagedKey() {
			continue
		}

		p := j.newProxy(
			facts{Account: Account{Region: "us-east-1"}},
			map[string]string{clusterFile: j.documents.cluster.String(), keysetPath(name): document},
		)
		workspace, err := j.newWorkspace(p)
		if err != nil {
			return nil, err
		}

		err = errors.Join(p.runKops(ctx, workspace, verb, "keypair", name, "--name="+j.documents.cluster.name()), workspace.Close())
		if _, failed := errors.AsType[kopsbin.ExitError](err); failed { // its message may quote a key
			return nil, fmt.Errorf("kops %s keypair %s failed; run it by hand to see why", verb, name)
		} else if err != nil {
			return nil, err
		}

		if written := p.writtenFiles()[keysetPath(name)]; written != "" {
			changed[name] = written
		}
	}
	return changed, nil
}

// hasStagedKey reports whether a key pair has been added and not promoted. kops would add another one each time.
func (k keyset) hasStagedKey() bool {
	return slices.ContainsFunc(k.Spec.Keys, func(key keypair) bool {
		newer := cmp.Or(len(key.ID)-len(k.Spec.PrimaryID), strings.Compare(key.ID, k.Spec.PrimaryID)) > 0 // ids are decimal numbers
		canSign := key.Distrusted == "" && len(key.Private) > 0
		return newer && k.Spec.PrimaryID != "" && canSign
	})
}
