package kopskeys

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/topology"
)

// Secrets are those that kops leaves to operators.
var Secrets = []string{"ciliumpassword", "dockerconfig", "encryptionconfig"}

// PutSecret writes one of [Secrets] into a cluster's folder of secrets, in kops's form. Unless replace is set, one that
// exists is an [fs.ErrExist]. No error quotes the data.
func PutSecret(ctx context.Context, stores *kopsstore.Buckets, url, name string, data []byte, replace bool) error {
	var fields map[string]any
	if yaml.Unmarshal(data, &fields) != nil || len(fields) == 0 || name == "dockerconfig" && !json.Valid(data) {
		return errors.New("it must be a YAML document with fields, or JSON for dockerconfig")
	}
	document, err := json.Marshal(struct{ Data []byte }{data})
	if err == nil && "secrets/"+name == topology.CiliumPassword {
		_, err = IPsec(string(document))
	}
	if err != nil {
		return err
	}
	folder, err := stores.Unguarded(ctx, url)
	if err != nil {
		return err
	}
	tag := ""
	if replace {
		tag = kopsstore.Whatever
	}
	_, err = folder.Put(ctx, name, document, tag)
	return err
}

// Rotate gives edit the documents of the keysets in a cluster's folder pki by name, writes those that it returns, and
// names them. It takes the keysets that kops rotates, or only the one that is named. A keyset that another writer changed
// since edit got it stays as it is, and ends the call: so whatever edit has checked holds for what is written.
func Rotate(ctx context.Context, stores *kopsstore.Buckets, url, only string, edit func(map[string]string) (map[string]string, error)) (written []string, err error) {
	folder, err := stores.Unguarded(ctx, url)
	if err != nil {
		return nil, err
	}
	objects, err := folder.List(ctx, "private/")
	if err != nil {
		return nil, err
	}
	keysets := map[string]string{}
	tags := map[string]string{}
	for _, o := range objects {
		name := topology.StoreSecret{Path: "pki/" + o.Key}.Keyset()
		if strings.Contains(name, "/") || name != "service-account" && !strings.Contains(name, "-ca") || only != "" && name != only {
			continue
		}
		data, tag, err := folder.Get(ctx, o.Key)
		if err != nil {
			return nil, err
		}
		keysets[name] = string(data)
		tags[name] = tag
	}
	if len(keysets) == 0 {
		return nil, fmt.Errorf("%sprivate has no such keyset; those of certificate authorities and service-account can be rotated", url)
	}
	if keysets, err = edit(keysets); err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(keysets)) {
		if _, err = folder.Put(ctx, "private/"+name+"/keyset.yaml", []byte(keysets[name]), tags[name]); errors.Is(err, fs.ErrExist) {
			return written, fmt.Errorf("another writer changed the keyset %s meanwhile; run the command again", name)
		} else if err != nil {
			return written, err
		}
		written = append(written, name)
	}
	return written, nil
}
