//go:build integration

package kops

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/kopstest"
	"github.com/quorate/quorate/test/framework/testsize"
)

func TestKopsMatchesQuorateAfterEachKeyRotationStep(t *testing.T) {
	testsize.Extended(t)
	const config = "igconfig/control-plane/control-plane-us-east-1a/nodeupconfig.yaml"
	w := startWorld(t)
	put := func(key, text string) {
		must(w.Clients.S3.PutObject(t.Context(), &s3.PutObjectInput{
			Bucket: aws.String(kopstest.Bucket), Key: aws.String(name + "/" + key), Body: strings.NewReader(text),
		})).of(t)
	}
	manifest := generateManifest(t, w, oneZone+" "+public+" --networking=cilium "+noDNS+" --discovery-store=s3://"+discoveryBucket+"/"+name)
	w.Run(t, "create", "-f", tempFile(t, []byte(manifest)))
	importCA(t, w)
	w.Run(t, "update", "cluster", "--name="+name, "--yes", "--create-kube-config=false")
	put("igconfig/control-plane/a-deleted-group/nodeupconfig.yaml", "CAs: {}\n")
	checkPlanEmpty(t, w, name)

	for _, step := range []string{"create", "promote", "distrust"} {
		w.Run(t, step, "keypair", "all", "--name="+name)
		before := readStore(t, w, kopstest.Bucket)
		applyKeysetChanges(t, w)
		put(config, before[config]) // as after a halted rolling update: the newest file has the old certificates
		wanted := planFromStore(t, w, name).Cluster.Topology

		w.Run(t, "update", "cluster", "--name="+name, "--yes", "--create-kube-config=false")
		after := readStore(t, w, kopstest.Bucket)
		if after[config] == before[config] {
			t.Fatalf("%s: kops changed nothing", step)
		}
		for path, tag := range before {
			if strings.HasPrefix(path, "pki/private/") && after[path] != tag {
				t.Errorf("%s: %s was overwritten", step, path)
			}
		}
		checkCertificateFiles(t, wanted, planFromStore(t, w, name).State.Topology)
	}
}

// applyKeysetChanges applies only the plan's changes to keysets. These instances run no etcd, so none can be rolled.
func applyKeysetChanges(t *testing.T, w *kopstest.World) {
	t.Helper()
	p := planFromStore(t, w, name)
	plan := diff.Plan{Changes: slices.DeleteFunc(p.Plan.Changes, func(c diff.Change) bool { return c.Ref.Kind != topology.KindStoreSecret })}
	applier := apply.New(apply.Config{Clients: w.Clients, Cluster: name, CheckPause: apply.NeverPaused, Etcd: unknownEtcd{}, Now: func() time.Time { return time.Now().Truncate(time.Hour) }})
	if report := applier.Run(t.Context(), apply.Input{Cluster: input.Cluster{Observation: actual.Observation{State: actual.State{Bindings: p.State.Bindings}}, Target: input.Target{Plan: plan}}.WithMode(input.ModeApply)}); report.State() != apply.Done {
		t.Fatal(report.Reason())
	}
}

// checkCertificateFiles compares everything that contains certificates: user data, the groups' files, and the shared files with
// the issuer's keys.
func checkCertificateFiles(t *testing.T, want, have topology.Topology) {
	t.Helper()
	texts := func(of topology.Topology) map[string]string {
		all := map[string]string{}
		for _, template := range topology.Of[topology.LaunchTemplate](of) {
			all[template.Name] = template.UserData
		}
		for _, group := range topology.Of[topology.AutoScalingGroup](of) {
			for _, file := range group.BootFiles {
				all[file.Path] = file.Content
			}
		}
		for _, file := range topology.Of[topology.StoreFile](of) {
			all[file.Path] = file.Content
		}
		return all
	}
	if d := cmp.Diff(texts(want), texts(have)); d != "" {
		t.Fatalf("kops wrote different content (-Quorate +kops):\n%s", d)
	}
}

// importCA imports a CA whose serial number is as long as OpenSSL's. kops does not use such a number as the keypair ID.
func importCA(t *testing.T, w *kopstest.World) {
	t.Helper()
	key := must(rsa.GenerateKey(rand.Reader, 2048)).of(t)
	template := &x509.Certificate{
		SerialNumber: new(big.Int).Lsh(big.NewInt(1), 150), Subject: pkix.Name{CommonName: "kubernetes-ca"}, NotAfter: time.Now().AddDate(1, 0, 0),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	der := must(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)).of(t)
	w.Run(t, "create", "keypair", "kubernetes-ca", "--name="+name, "--primary",
		"--cert="+tempFile(t, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})),
		"--key="+tempFile(t, pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})))
}

func tempFile(t *testing.T, data []byte) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, data, 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}
