package rendering

import (
	"context"
	"errors"
	"fmt"

	"github.com/quorate/quorate/internal/kopsbin"
	"github.com/quorate/quorate/internal/kopskeyset"
	"github.com/quorate/quorate/internal/topology"
)

// A Rotation applies one step to keysets. Keysets has their documents, including the private keys, by name.
type Rotation struct {
	Step    kopskeyset.Step
	Keysets map[string]string
}

// rotationCluster is the minimal Cluster manifest that kops's keypair commands accept.
const rotationCluster = `{"apiVersion": "kops.k8s.io/v1alpha2", "kind": "Cluster", ` +
	`"metadata": {"name": "keys.invalid"}, "spec": {"cloudProvider": "aws"}}`

// Rotate runs `kops create keypair`, `kops promote keypair` or `kops distrust keypair` for each keyset, and returns the new
// documents by name. They are never written to disk or cached.
func (r *Renderer) Rotate(ctx context.Context, version string, rotation Rotation) (map[string]string, error) {
	j, err := r.newJob(ctx, version, Request{Manifests: []string{rotationCluster}})
	if err != nil {
		return nil, err
	}

	changed := map[string]string{}
	for name, document := range rotation.Keysets {
		keyset, err := kopskeyset.Read(name, []byte(document))
		if err != nil {
			return nil, err
		}

		// By itself, kops distrusts only keys with a lower serial number. That of an imported CA can be any.
		args := []string{"create", "keypair", name}
		switch rotation.Step {
		case kopskeyset.Promote:
			args = []string{"promote", "keypair", name, keyset.Staged.ID}
		case kopskeyset.Distrust:
			args = []string{"distrust", "keypair", name}
			for _, key := range keyset.Older {
				args = append(args, key.ID)
			}
		case kopskeyset.Add:
		}

		if changed[name], err = j.runKeypairCommand(ctx, name, document, args); err != nil {
			return nil, err
		}
	}
	return changed, nil
}

// runKeypairCommand runs kops on a state store that has only this keyset. It returns the document that kops wrote, or "" if kops
// changed nothing.
func (j *job) runKeypairCommand(ctx context.Context, name, document string, args []string) (string, error) {
	store := map[string]string{
		clusterFile:      j.documents.cluster.String(),
		keysetPath(name): document,
	}
	proxy := j.newProxy(facts{Account: Account{Region: "us-east-1"}}, store)
	workspace, err := j.newWorkspace(proxy)
	if err != nil {
		return "", err
	}

	runErr := proxy.runKops(ctx, workspace, append(args, "--name="+j.documents.cluster.name())...)
	closeErr := workspace.Close()
	if _, failed := errors.AsType[kopsbin.ExitError](runErr); failed { // its message may quote a key
		return "", fmt.Errorf("kops %s keypair %s failed; run it by hand to see why", args[0], name)
	}
	if err := errors.Join(runErr, closeErr); err != nil {
		return "", fmt.Errorf("%s a key pair of %s: %w", args[0], name, err)
	}
	return proxy.writtenFiles()[keysetPath(name)], nil
}

// DescribeKeysets returns the state of each keyset that can be rotated and whose certificates are in [Request.Store], by name. One
// that is not known has only its name.
func DescribeKeysets(store map[string]string) (map[string]kopskeyset.State, error) {
	documents, err := publicKeysets(store)
	if err != nil {
		return nil, err
	}

	states := map[string]kopskeyset.State{}
	for path, document := range documents {
		name := topology.StoreSecret{Path: path}.Keyset()
		if !kopskeyset.IsRotatable(name) {
			continue
		}

		keyset, err := kopskeyset.Parse([]byte(document))
		if err != nil {
			return nil, fmt.Errorf("read the certificates of %s: %w", name, err)
		}

		_, isPublished := store[path]
		if !isPublished && len(keyset.Spec.Keys) > 1 && !numberBySerial(&keyset) {
			states[name] = kopskeyset.State{Name: name}
			continue
		}
		if states[name], err = kopskeyset.Describe(name, keyset); err != nil {
			return nil, fmt.Errorf("read the certificates of %s: %w", name, err)
		}
	}
	return states, nil
}

// numberBySerial replaces the IDs that [parseBundle] has made up with the serial numbers, as kops numbers its own certificates. It
// reports whether that fits their order and the primary's ID. It does not for an imported CA, or for the keys of service accounts.
func numberBySerial(keyset *kopskeyset.Keyset) bool {
	hasPrimary := false
	previous := ""
	for i, pair := range keyset.Spec.Keys {
		certificate, err := pair.ParseCertificate()
		if err != nil {
			return false
		}

		key := kopskeyset.Key{ID: certificate.SerialNumber.String()}
		if !key.IsNewerThan(previous) {
			return false
		}
		keyset.Spec.Keys[i].ID = key.ID
		hasPrimary = hasPrimary || key.ID == keyset.Spec.PrimaryID
		previous = key.ID
	}
	return hasPrimary
}
