package topology

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"testing"
)

func TestBootHashIsReadFromUserData(t *testing.T) {
	const document = "ClusterName: ha.example.com\nNodeupConfigHash: 1CSm8s/5A=\n"
	var compressed bytes.Buffer
	w := gzip.NewWriter(&compressed)
	if _, err := w.Write([]byte(document)); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct{ userData, want string }{
		"a script":        {"#!/bin/bash\ncat > conf/kube_env.yaml << '__EOF__'\n" + document + "__EOF__\n", "1CSm8s/5A="},
		"lines of a mail": {"--MIMEBOUNDARY\r\nNodeupConfigHash: 1CSm8s/5A=\r\n", "1CSm8s/5A="},
		"compressed":      {"echo \"" + base64.StdEncoding.EncodeToString(compressed.Bytes()) + "\" | base64 -d | gzip -d > conf/kube_env.yaml\n", "1CSm8s/5A="},
		"broken":          {"echo \"H4sIAAAA\"", ""},
		"somebody else's": {"#cloud-config\n", ""},
		"nothing":         {"", ""},
	} {
		if got := (LaunchTemplate{UserData: c.userData}).BootHash(); got != c.want {
			t.Errorf("%s: BootHash = %q, want %q", name, got, c.want)
		}
	}
}
