package kubesim

import (
	"errors"
	"strings"
	"testing"

	"github.com/quorate/quorate/test/framework/kopsfiles"
)

func TestParseUserDataSupportsAllFormats(t *testing.T) {
	c, err := kopsfiles.New("ha.example.com", "kops-state", 3)
	if err != nil {
		t.Fatal(err)
	}
	plain := c.UserData(kopsfiles.ControlPlane, "masters")
	c.Compress = true
	parts := func(script string) string {
		part := "--MIMEBOUNDARY\r\nContent-Disposition: attachment; filename=\"%NAME\"\r\nContent-Type: text/x-shellscript\r\n\r\n%TEXT\r\n"
		return "Content-Type: multipart/mixed; boundary=\"MIMEBOUNDARY\"\r\nMIME-Version: 1.0\r\n\r\n" +
			strings.NewReplacer("%NAME", "own.sh", "%TEXT", "#!/bin/sh\necho > conf/kube_env.yaml").Replace(part) +
			strings.NewReplacer("%NAME", "nodeup.sh", "%TEXT", script).Replace(part) + "\r\n--MIMEBOUNDARY--\r\n"
	}
	for name, userData := range map[string]string{
		"script": plain, "packed": c.UserData(kopsfiles.ControlPlane, "masters"), "one part of several": parts(plain),
	} {
		got, err := ParseUserData([]byte(userData))
		if err != nil {
			t.Errorf("%s: ParseUserData failed: %v", name, err)
		}
		if got.Cluster != c.Name || got.Group != "masters" || got.Role != "ControlPlane" || got.Store != c.Store || got.Hash == "" {
			t.Errorf("%s: got %+v, want the cluster, group, role, store and hash of the control-plane group", name, got)
		}
	}
	worker, err := ParseUserData([]byte(c.UserData(kopsfiles.Node, "nodes")))
	if err != nil || len(worker.Server.URLs) != 1 || !strings.Contains(worker.Server.CAs, "BEGIN CERTIFICATE") {
		t.Errorf("worker: got %+v, %v; want one config server URL and a CA certificate", worker, err)
	}
}

func TestParseUserDataRejectsForeignAndMalformedInput(t *testing.T) {
	for _, userData := range []string{"", "#!/bin/sh\necho hello\n", "Content-Type: text/plain\n\nhello", "#cloud-config\nhostname: x\n"} {
		if _, err := ParseUserData([]byte(userData)); !errors.Is(err, ErrNotKops) {
			t.Errorf("ParseUserData(%q) error = %v, want ErrNotKops", userData, err)
		}
	}
	for name, userData := range map[string]string{
		"no end":       "#!/bin/bash\ncat > conf/kube_env.yaml << 'END'\nClusterName: a\n",
		"not packed":   "#!/bin/bash\necho \"hello\" | base64 -d | gzip -d > conf/kube_env.yaml\n",
		"says nothing": "#!/bin/bash\ncat > conf/kube_env.yaml << 'END'\nClusterName: a\nEND\n",
	} {
		if _, err := ParseUserData([]byte(userData)); err == nil || errors.Is(err, ErrNotKops) {
			t.Errorf("%s: error = %v, want a parse error other than ErrNotKops", name, err)
		}
	}
}
