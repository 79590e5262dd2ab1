package main

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"strings"
	"time"

	"k8s.io/kops/pkg/apis/nodeup"
	"k8s.io/kops/pkg/pki"
	"k8s.io/kops/upup/pkg/fi"
	"k8s.io/kops/upup/pkg/fi/fitasks"
	"sigs.k8s.io/yaml"

	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/topology"
)

// restoreKeys puts into the store in memory what kops wants to find there: a keyset for each name. A rendering
// shows certificates and the ids of keys, and never a private key: one that signs nothing stands in its place.
func (w *world) restoreKeys(ctx context.Context) error {
	stand, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return fmt.Errorf("make a key that signs nothing: %w", err)
	}
	store, err := w.clientset.KeyStore(w.cluster)
	if err != nil {
		return err
	}
	sets, err := w.shownKeysets(stand)
	if err != nil {
		return err
	}
	if err := w.addPublishedKeysets(ctx, store, sets, stand); err != nil {
		return err
	}
	for name, set := range sets {
		if set.Primary == nil {
			continue
		}
		if err := store.StoreKeyset(ctx, name, set); err != nil {
			return err
		}
		w.keysets[name] = true
	}
	return nil
}

// shownKeysets are those that stand readable in the nodeup configuration of a control-plane group.
func (w *world) shownKeysets(stand *ecdsa.PrivateKey) (map[string]*fi.Keyset, error) {
	config, err := w.nodeupConfig()
	if err != nil {
		return nil, err
	}
	sets := map[string]*fi.Keyset{}
	for name, bundle := range config.CAs {
		if sets[name], err = keysetOf(bundle, config.KeypairIDs[name], stand); err != nil {
			return nil, fmt.Errorf("read the certificates of %s: %w", name, err)
		}
	}
	if keys := config.APIServerConfig; keys != nil {
		if sets[serviceAccount], err = keysetOf(keys.ServiceAccountPublicKeys, config.KeypairIDs[serviceAccount], stand); err != nil {
			return nil, fmt.Errorf("read the keys of service accounts: %w", err)
		}
	}
	return sets, nil
}

// addPublishedKeysets adds those whose public halves the request has. During a rotation they are newer than the shown ones.
func (w *world) addPublishedKeysets(ctx context.Context, store fi.CAStore, sets map[string]*fi.Keyset, stand *ecdsa.PrivateKey) error {
	for file := range w.stored {
		name := topology.StoreSecret{Path: file}.Keyset()
		if name == "" {
			continue
		}
		set, err := store.FindKeyset(ctx, name)
		if err != nil {
			return fmt.Errorf("read the public half of %s: %w", name, err)
		}
		for _, item := range set.Items {
			item.PrivateKey = &pki.PrivateKey{Key: stand}
		}
		sets[name] = set
	}
	return nil
}

const serviceAccount = "service-account"

// nodeupConfig is that of any control-plane group: all of them have the same certificates. It is empty for a
// cluster that has none yet.
func (w *world) nodeupConfig() (config nodeup.Config, err error) {
	for path, text := range w.stored {
		if strings.HasPrefix(path, "igconfig/control-plane/") {
			if err := yaml.Unmarshal([]byte(text), &config); err != nil {
				return config, fmt.Errorf("read %s: %w", path, err)
			}
			return config, nil
		}
	}
	return config, nil
}

// keysetOf makes a keyset of a bundle of certificates or public keys. kops renders only their order and the primary's id, so the
// ids count up to that one. Serial numbers would not do: an imported certificate can have another id.
func keysetOf(bundle, primary string, stand *ecdsa.PrivateKey) (*fi.Keyset, error) {
	set := &fi.Keyset{Items: map[string]*fi.KeysetItem{}}
	id, ok := new(big.Int).SetString(primary, 10)
	if !ok {
		return set, nil
	}
	for block, rest := pem.Decode([]byte(bundle)); block != nil; block, rest = pem.Decode(rest) {
		certificate, err := certificateOf(block, stand)
		if err != nil {
			return nil, err
		}
		following := big.NewInt(int64(strings.Count(string(rest), "-----BEGIN")))
		item := &fi.KeysetItem{Id: new(big.Int).Sub(id, following).String(), Certificate: certificate, PrivateKey: &pki.PrivateKey{Key: stand}}
		set.Items[item.Id], set.Primary = item, item
	}
	return set, nil
}

// certificateOf parses a certificate, or makes one up for a public key of service accounts.
func certificateOf(block *pem.Block, stand *ecdsa.PrivateKey) (*pki.Certificate, error) {
	der := block.Bytes
	if key, err := x509.ParsePKIXPublicKey(der); err == nil {
		template := &x509.Certificate{Subject: pkix.Name{CommonName: serviceAccount}, NotAfter: time.Now().Add(time.Hour)}
		if der, err = x509.CreateCertificate(rand.Reader, template, template, key, stand); err != nil {
			return nil, err
		}
	}
	return pki.ParsePEMCertificate(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

// keys makes the keysets and secrets whose paths the request names, as kops makes them, and gives their
// content by path. It keeps nothing.
func keys(ctx context.Context, request rendering.Request) (any, error) {
	w, err := worldOf(ctx, request)
	if err != nil {
		return nil, err
	}
	keysets, err := w.clientset.KeyStore(w.cluster)
	if err != nil {
		return nil, err
	}
	secrets, err := w.clientset.SecretStore(w.cluster)
	if err != nil {
		return nil, err
	}
	made := map[string]string{}
	for _, path := range request.Make {
		if name, is := strings.CutPrefix(path, "secrets/"); is {
			secret, err := fi.CreateSecret()
			if err == nil {
				_, _, err = secrets.GetOrCreateSecret(ctx, name, secret)
			}
			if err != nil {
				return nil, fmt.Errorf("make the secret %s: %w", name, err)
			}
			continue
		}
		name := topology.StoreSecret{Path: path}.Keyset()
		authority := pki.IssueCertRequest{Type: "ca", Subject: pkix.Name{CommonName: name}}
		if _, err := fitasks.CreateKeyset(ctx, keysets, name, authority); err != nil {
			return nil, fmt.Errorf("make the keyset %s: %w", name, err)
		}
	}
	for _, path := range request.Make {
		made[path] = string(w.store.get(w.place(path)))
	}
	return made, nil
}
