//go:build integration

package kops

import (
	"bytes"
	"encoding/base64"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff/addons"
	"github.com/quorate/quorate/internal/kopsbin"
	"github.com/quorate/quorate/internal/permissions"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/test/framework/kopstest"
)

// planted is in every secret of the test.
const planted = "5ec2e75ec2e7a11ce0fdecafbadc0ffee5ec2e71"

func TestTheRoleThatPlansReadsNoSecret(t *testing.T) {
	w := stage{kops: kopsbin.DefaultVersion}.start(t)
	manifest := applyEdits(t, generateManifest(t, w, oneZone+" "+public+" --networking=cilium "+noDNS), []edit{
		{"Cluster", "{encryptionConfig: true, networking: {cilium: {enableEncryption: true}}}"},
	})
	createWithPlantedSecrets(t, w, manifest)

	plan := func(edits ...edit) planning.Planned {
		clusters, _ := desired.Build([]desired.File{{Name: "cluster.yaml", Data: []byte(applyEdits(t, manifest, edits))}})
		return must(planCluster(t.Context(), newTopologyBuilder(t, w), clusters[0])).of(t)
	}
	access := edit{"Cluster", "sshAccess: [10.1.0.0/16]"}

	// Only kops has written the store so far.
	actAs(t, w, permissions.Plan)
	checkNoSecretIsReadable(t, w)
	checkEmpty(t, "the manifests, without a copy of the addon", plan())
	if warnings := plan(access).Cluster.Warnings; !strings.Contains(strings.Join(warnings, ""), "may not read Cilium's addon") {
		t.Errorf("warnings = %q, want one about the addon", warnings)
	}

	actAs(t, w, permissions.Apply)
	reconcileUntilConverged(t, newReconcileFunc(t, w, manifest))

	actAs(t, w, permissions.Plan)
	checkNoSecretIsReadable(t, w)
	checkEmpty(t, "the manifests", plan())
	if change := plan(access).Plan.Change(addons.ChannelRef); change.Want != nil {
		t.Errorf("a new sshAccess changes the addons: %+v", change.Fields)
	}
	if plan(edit{"Cluster", "networking: {cilium: {debug: true}}"}).Plan.Change(addons.ChannelRef).Want == nil {
		t.Error("a new setting of Cilium changes no addon")
	}
}

func createWithPlantedSecrets(t *testing.T, w *kopstest.World, manifest string) {
	write := func(text string) string {
		file := filepath.Join(t.TempDir(), "file.yaml")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return file
	}

	w.Run(t, "create", "-f", write(manifest))
	for secret, text := range map[string]string{
		"ciliumpassword": "keys: 3 rfc4106(gcm(aes)) " + planted + " 128\n",
		"dockerconfig":   `{"auths": {"registry.example.com": {"auth": "` + planted + `"}}}`,
		"encryptionconfig": "kind: EncryptionConfiguration\napiVersion: apiserver.config.k8s.io/v1\n" +
			"resources: [{resources: [secrets], providers: [{aescbc: {keys: [{name: a, secret: " + planted + "}]}}]}]\n",
	} {
		w.Run(t, "create", "secret", secret, "-f", write(text), "--name="+name)
	}
	w.Run(t, "update", "cluster", "--name="+name, "--yes", "--create-kube-config=false")
}

// actAs gives every caller the policies for a whole state store, which know nothing of IPsec.
func actAs(t *testing.T, w *kopstest.World, build func(permissions.Scope) ([]permissions.Document, error)) {
	scope := permissions.Scope{Clusters: []permissions.Cluster{{Folder: "s3://" + kopstest.Bucket + "/*"}}}

	var documents bytes.Buffer
	if err := permissions.Write(&documents, must(build(scope)).of(t)...); err != nil {
		t.Fatal(err)
	}
	if err := w.Region.EnforceIAM(documents.Bytes()); err != nil {
		t.Fatal(err)
	}
}

func checkNoSecretIsReadable(t *testing.T, w *kopstest.World) {
	t.Helper()

	// Base64 has three forms of a text, by its offset.
	forms := []string{planted, "PRIVATE KEY"}
	for offset := range 3 {
		forms = append(forms, base64.StdEncoding.EncodeToString([]byte(planted[offset:offset+30])))
	}

	prefix := "s3://" + kopstest.Bucket + "/"
	for _, url := range w.Region.ListObjects(prefix) {
		object, err := w.Clients.S3.GetObject(t.Context(), &s3.GetObjectInput{Bucket: new(kopstest.Bucket), Key: new(strings.TrimPrefix(url, prefix))})
		if err != nil {
			continue
		}

		text := string(must(io.ReadAll(object.Body)).of(t))
		object.Body.Close()
		for _, form := range forms {
			if strings.Contains(text, form) {
				t.Errorf("the role reads %q in %s", form, url)
			}
		}
	}
}
