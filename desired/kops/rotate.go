package main

import (
	"context"
	"crypto/x509/pkix"
	"fmt"
	"strings"
	"time"

	"k8s.io/kops/pkg/apis/kops"
	"k8s.io/kops/pkg/pki"
	"k8s.io/kops/upup/pkg/fi"
	"k8s.io/kops/util/pkg/vfs"

	"github.com/quorate/quorate/desired/rendering"
)

// rotate has kops's key store read and write the documents, in memory.
func rotate(ctx context.Context, rotation rendering.Rotation) (any, error) {
	folder := vfs.NewMemFSPath(vfs.NewMemFSContext(), "pki")
	store, changed := fi.NewVFSCAStore(&kops.Cluster{}, folder), map[string]string{}
	for name, document := range rotation.Keysets {
		file := folder.Join("private", name, "keyset.yaml")
		if err := file.WriteFile(ctx, strings.NewReader(document), nil); err != nil {
			return nil, err
		}
		set, err := store.FindKeyset(ctx, name)
		if err != nil || set == nil || set.Primary == nil {
			return nil, fmt.Errorf("kops cannot read the keyset %s", name) // its own error may quote a key
		}
		moved, err := advance(ctx, rotation.Step, name, set)
		if err == nil && moved {
			err = store.StoreKeyset(ctx, name, set)
		}
		if err != nil {
			return nil, fmt.Errorf("%s a key pair of %s: %w", rotation.Step, name, err)
		}
		if data, err := file.ReadFile(ctx); err == nil && moved {
			changed[name] = string(data)
		}
	}
	return changed, nil
}

// advance takes a step unless the keyset has taken it, so that a command that was cut off can be repeated.
func advance(ctx context.Context, step, name string, set *fi.Keyset) (moved bool, err error) {
	now, newest := time.Now().UTC(), set.Primary
	for id, item := range set.Items {
		switch {
		case item.DistrustTimestamp != nil:
		case step == "distrust" && fi.KeysetItemIdOlder(id, set.Primary.Id):
			item.DistrustTimestamp, moved = &now, true
		case item.PrivateKey != nil && item.Certificate != nil && fi.KeysetItemIdOlder(newest.Id, id):
			newest = item
		}
	}
	switch {
	case step == "promote" && newest != set.Primary:
		set.Primary = newest
		return true, nil
	case step == "add" && newest == set.Primary:
		serial := pki.BuildPKISerial(now.UnixNano())
		authority := pki.IssueCertRequest{Type: "ca", Subject: pkix.Name{CommonName: name, SerialNumber: serial.String()}, Serial: serial}
		certificate, key, _, err := pki.IssueCert(ctx, &authority, nil)
		if err == nil {
			_, err = set.AddItem(certificate, key, false)
		}
		return true, err
	}
	return moved, nil
}
