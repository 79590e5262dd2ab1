package main

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"path"
	"regexp"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/kops/upup/pkg/fi"

	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/topology"
)

// storeEncryption puts a stand-in where kops expects the secret by which API servers encrypt what etcd keeps. kops tells
// instances its digest, which the request has: a rendering never opens the secret.
func (w *world) storeEncryption() error {
	if !w.encrypts() {
		return nil
	}
	digest, there := w.stored[topology.EncryptionConfig]
	if !there && !w.cloud.request.Sketch {
		return field.Forbidden(field.NewPath("spec", "encryptionConfig"),
			"there is no secret to encrypt with; make it: quorate secret encryptionconfig --from FILE MANIFEST")
	}
	w.encryption = digest
	return w.storeSecret(topology.EncryptionConfig, stand)
}

// storeIPsec puts a stand-in where kops expects Cilium's keys, if the real store has them.
func (w *world) storeIPsec() error {
	if _, there := w.stored[topology.CiliumPassword]; w.cluster.Spec.Networking.Cilium == nil || !there && !w.cloud.request.Sketch {
		return nil
	}
	return w.storeSecret(topology.CiliumPassword, topology.IPsecStandIn)
}

func (w *world) storeSecret(file, text string) error {
	secrets, err := w.clientset.SecretStore(w.cluster)
	if err == nil {
		_, err = secrets.ReplaceSecret(path.Base(file), &fi.Secret{Data: []byte(text)})
	}
	return err
}

func (w *world) encrypts() bool { return fi.ValueOf(w.cluster.Spec.EncryptionConfig) }

// tellEncryption has a group boot from the digest of the secret instead of the stand-in's. User data has the digest of the
// file in which it stands.
func (w *world) tellEncryption(g *rendering.Group) error {
	standIn := sha256.Sum256([]byte(stand))
	for file, text := range g.Files {
		told := strings.ReplaceAll(text, base64.URLEncoding.EncodeToString(standIn[:]), w.encryption)
		if w.encryption == "" || told == text {
			continue
		}
		g.Files[file] = told
		before, after := sha256.Sum256([]byte(text)), sha256.Sum256([]byte(told))
		digests := strings.NewReplacer(base64.StdEncoding.EncodeToString(before[:]), base64.StdEncoding.EncodeToString(after[:]))
		var err error
		if g.UserData, err = inUserData(g.UserData, digests); err != nil {
			return fmt.Errorf("write the digest of %s into user data: %w", file, err)
		}
	}
	return nil
}

// packed is what stands in user data where spec.compressUserData asks for it.
var packed = regexp.MustCompile(`echo "([A-Za-z0-9+/=]+)" \| base64 -d \| gzip -d > conf/kube_env\.yaml`)

func inUserData(text string, change *strings.Replacer) (string, error) {
	found := packed.FindStringSubmatch(text)
	if found == nil {
		return change.Replace(text), nil
	}
	reader, err := gzip.NewReader(base64.NewDecoder(base64.StdEncoding, strings.NewReader(found[1])))
	if err != nil {
		return "", err
	}
	plain, err := io.ReadAll(reader)
	if err != nil {
		return "", err
	}
	// Written, flushed and closed as kops does it, so that the bytes are the same.
	var again bytes.Buffer
	writer := gzip.NewWriter(&again)
	_, err = change.WriteString(writer, string(plain))
	if err := cmp.Or(err, writer.Flush(), writer.Close()); err != nil {
		return "", err
	}
	return strings.Replace(text, found[1], base64.StdEncoding.EncodeToString(again.Bytes()), 1), nil
}
