package rendering

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"slices"
	"strings"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/quorate/quorate/internal/kopskeyset"
	"github.com/quorate/quorate/internal/topology"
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

func keysetPath(name string) string { return "pki/private/" + name + "/keyset.yaml" }

// placeholderKey replaces every private key. kops requires a key, but puts only certificates in its output, and does not check
// that they match it. The key is constant, so that the output can be cached. No certificate is issued for it.
var placeholderKey = ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))

// formatKeyset returns a Keyset document as JSON, with placeholderKey as the private key of each key pair.
func formatKeyset(name, primary string, keys []kopskeyset.Pair) (string, error) {
	der, err := x509.MarshalPKCS8PrivateKey(placeholderKey)
	if err != nil {
		return "", fmt.Errorf("encode the placeholder key: %w", err)
	}

	private := base64.StdEncoding.EncodeToString(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
	document := kopskeyset.New(name, primary, slices.Clone(keys))
	for i := range document.Spec.Keys {
		document.Spec.Keys[i].Private = private
	}

	text, err := json.Marshal(document)
	if err != nil {
		return "", fmt.Errorf("encode the keyset %s: %w", name, err)
	}
	return string(text), nil
}

// formatSecret returns data in the format of kops's secret store.
func formatSecret(data string) string {
	text, _ := json.Marshal(struct{ Data []byte }{Data: []byte(data)}) // it cannot fail
	return string(text)
}

// newCertificate wraps a public key in a PEM certificate that kops accepts as a CA certificate.
func newCertificate(name string, publicKey any) ([]byte, error) {
	template := &x509.Certificate{
		SerialNumber:          big.NewInt(1),
		Subject:               pkix.Name{CommonName: name},
		NotBefore:             time.Unix(0, 0),
		NotAfter:              time.Unix(0, 0),
		IsCA:                  true,
		BasicConstraintsValid: true,
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	der, err := x509.CreateCertificate(nil, template, template, publicKey, placeholderKey)
	if err != nil {
		return nil, fmt.Errorf("create a certificate for %s: %w", name, err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), nil
}

// placeholderKeyset returns a substitute for a keyset that does not exist yet, which kops would otherwise spend time generating.
// Its certificate is expired, and its public key is a hash, so that no private key is known for it.
func placeholderKeyset(name string) (string, error) {
	publicKey := sha256.Sum256([]byte(name))
	certificate, err := newCertificate(name, ed25519.PublicKey(publicKey[:]))
	if err != nil {
		return "", err
	}
	return formatKeyset(name, "1", []kopskeyset.Pair{{ID: "1", Public: base64.StdEncoding.EncodeToString(certificate)}})
}

// publicKeysets returns a Keyset document for each keyset whose certificates are in [Request.Store], by path. Keysets that the
// store has as files of their own take precedence over the nodeup configuration, which lags behind during a rotation.
func publicKeysets(store map[string]string) (map[string]string, error) {
	keysets, err := keysetsInNodeupConfig(store)
	if err != nil {
		return nil, err
	}

	for path, text := range store {
		name := topology.StoreSecret{Path: path}.Keyset()
		if name == "" {
			continue
		}

		published, err := kopskeyset.Parse([]byte(text))
		if err != nil {
			return nil, fmt.Errorf("read the certificates of %s: %w", name, err)
		}
		keysets[path], err = formatKeyset(name, published.Spec.PrimaryID, published.Spec.Keys)
		if err != nil {
			return nil, err
		}
	}
	return keysets, nil
}

// keysetsInNodeupConfig builds Keyset documents, by path, from the certificates in a control-plane group's nodeup configuration.
// The groups have the same certificates except during a rotation, when the last one by name decides.
func keysetsInNodeupConfig(store map[string]string) (map[string]string, error) {
	var config struct {
		CAs, KeypairIDs map[string]string
		APIServerConfig struct{ ServiceAccountPublicKeys string }
	}
	for _, path := range slices.Sorted(maps.Keys(store)) {
		if strings.HasPrefix(path, "igconfig/control-plane/") {
			if err := yaml.Unmarshal([]byte(store[path]), &config); err != nil {
				return nil, fmt.Errorf("read %s: %w", path, err)
			}
		}
	}

	keysets := map[string]string{}
	for name, primary := range config.KeypairIDs {
		bundle := config.CAs[name]
		if name == kopskeyset.ServiceAccount {
			bundle = cmp.Or(config.APIServerConfig.ServiceAccountPublicKeys, bundle)
		}

		keys, err := parseBundle(bundle, primary)
		if err != nil {
			return nil, fmt.Errorf("read the certificates of %s: %w", name, err)
		}
		if len(keys) == 0 {
			continue
		}

		keysets[keysetPath(name)], err = formatKeyset(name, primary, keys)
		if err != nil {
			return nil, err
		}
	}
	return keysets, nil
}

// parseBundle converts PEM certificates or public keys to key pairs. Only their order and the primary's ID affect kops's output,
// so the IDs are consecutive and end at primary. Serial numbers cannot serve as IDs, because an imported certificate can have
// another ID. It returns nil if primary is not a number.
func parseBundle(bundle, primary string) ([]kopskeyset.Pair, error) {
	primaryID, isNumber := new(big.Int).SetString(primary, 10)
	if !isNumber {
		return nil, nil
	}

	var keys []kopskeyset.Pair
	for block, rest := pem.Decode([]byte(bundle)); block != nil; block, rest = pem.Decode(rest) {
		certificate, err := asCertificate(block)
		if err != nil {
			return nil, err
		}

		following := strings.Count(string(rest), "-----BEGIN")
		id := new(big.Int).Sub(primaryID, big.NewInt(int64(following)))
		keys = append(keys, kopskeyset.Pair{ID: id.String(), Public: base64.StdEncoding.EncodeToString(certificate)})
	}
	return keys, nil
}

// asCertificate returns a PEM block as a certificate. The keys of service accounts are bare public keys, which it wraps in one.
func asCertificate(block *pem.Block) ([]byte, error) {
	if publicKey, err := x509.ParsePKIXPublicKey(block.Bytes); err == nil {
		return newCertificate(kopskeyset.ServiceAccount, publicKey)
	}
	return pem.EncodeToMemory(block), nil
}
