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

// Keys has kops generate the keysets and secrets that request.Make names, and returns their content by path. They reach neither
// the disk nor the cache. The request is a sketch, whose store has none of them.
func (r *Renderer) Keys(ctx context.Context, version string, request Request) (map[string]string, error) {
	j, err := r.newJob(ctx, version, request)
	if err != nil {
		return nil, err
	}
	images, err := j.channelImages(ctx)
	if err != nil {
		return nil, err
	}
	c, err := j.createManifests(ctx, j.documents)
	if err != nil {
		return nil, err
	}
	in, problems, err := j.newUpdateInput(c, images)
	if problems = append(problems, c.Problems...); err == nil && len(problems) > 0 {
		err = errors.New(problems[0].Message)
	}
	if err != nil {
		return nil, err
	}
	// kops generates what the store lacks whenever it updates a cluster. Most of that time goes to the groups, so it is given one.
	p := j.newProxy(in.Facts, in.Files)
	if _, err := j.runUpdate(ctx, p, "--instance-group="+j.documents.firstControlPlane().name()); err != nil {
		return nil, fmt.Errorf("generate keys: %w", err)
	}
	made := p.writtenFiles()
	maps.DeleteFunc(made, func(path, _ string) bool { return !slices.Contains(request.Make, path) })
	return made, nil
}

// RotationSteps are those of a rotation, in their order: a new key pair is trusted, then it signs, then the old ones are no longer trusted.
var RotationSteps = []string{"add", "promote", "distrust"}

// A Rotation is one of [RotationSteps] for keysets: their documents with the private keys, by name.
type Rotation struct {
	Step    string
	Keysets map[string]string
}

// rotationCluster is the least that kops's keypair commands need.
const rotationCluster = `{"apiVersion": "kops.k8s.io/v1alpha2", "kind": "Cluster", "metadata": {"name": "keys.invalid"}, "spec": {"cloudProvider": "aws"}}`

// Rotate runs `kops create keypair`, `kops promote keypair` or `kops distrust keypair`, and returns the new documents of the keysets
// that had not taken the step yet. They reach neither the disk nor the cache.
func (r *Renderer) Rotate(ctx context.Context, version string, rotation Rotation) (map[string]string, error) {
	j, err := r.newJob(ctx, version, Request{Manifests: []string{rotationCluster}})
	if err != nil {
		return nil, err
	}
	verb := strings.Replace(rotation.Step, "add", "create", 1)
	changed := map[string]string{}
	for name, document := range rotation.Keysets {
		var k keyset
		if yaml.Unmarshal([]byte(document), &k) != nil || len(k.Spec.Keys) == 0 {
			return nil, fmt.Errorf("the keyset %s cannot be read", name) // the error may quote a key
		}
		if verb == "create" && k.hasStagedKey() {
			continue
		}
		p := j.newProxy(facts{Account: Account{Region: "us-east-1"}}, map[string]string{clusterFile: j.documents.cluster.String(), keysetPath(name): document})
		w, err := j.newWorkspace(p)
		if err != nil {
			return nil, err
		}
		err = errors.Join(p.run(ctx, w, verb, "keypair", name, "--name="+j.documents.cluster.name()), w.Close())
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
		return newer && k.Spec.PrimaryID != "" && key.Distrusted == "" && len(key.Private) > 0
	})
}
