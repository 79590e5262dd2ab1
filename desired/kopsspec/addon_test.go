package kopsspec

import (
	"slices"
	"strings"
	"testing"
)

func TestEncryptedDocumentsAndConfigFilesAreNotAddons(t *testing.T) {
	const (
		ciphertext = "ENC[AES256_GCM,data:hunter2,iv:AAAA,tag:AAAA,type:str]"
		sops       = "sops:\n  mac: " + ciphertext + "\n"
		secret     = "apiVersion: v1\nkind: Secret\nmetadata: {name: db}\n"
		list       = "apiVersion: v1\nkind: List\nitems:\n"
		scheduler  = "apiVersion: kubescheduler.config.k8s.io/v1\nkind: KubeSchedulerConfiguration\n"
	)
	named := func(version, kind string) string {
		return "apiVersion: " + version + "\nkind: " + kind + "\nmetadata: {name: a}\nkey: hunter2\n"
	}
	item := func(document string) string {
		return "- " + strings.ReplaceAll(strings.TrimSpace(document), "\n", "\n  ") + "\n"
	}
	for name, c := range map[string]struct {
		text, cause string
		lines       []int
	}{
		"some values encrypted": {secret + "data:\n  a: b\n  c: " + ciphertext + "\n" + sops, "SOPS", []int{6}},
		"all values encrypted":  {"apiVersion: " + ciphertext + "\nkind: " + ciphertext + "\n" + sops, "SOPS", []int{1}},
		"no value encrypted":    {secret + sops, "SOPS", []int{5}},
		"encrypted values file": {"password: " + ciphertext + "\n" + sops, "SOPS", []int{1}},
		"encrypted group":       {"apiVersion: kops.k8s.io/v1alpha2\nkind: InstanceGroup\nspec:\n  minSize: " + ciphertext + "\n" + sops, "SOPS", []int{4}},
		"part of a value":       {secret + "stringData:\n  url: db://me:" + ciphertext + "@db\n", "SOPS", []int{5}},
		"encrypted item":        {list + item(secret+sops), "SOPS", []int{8}},
		"several documents":     {secret + sops + "---\n" + secret + sops, "SOPS", []int{5, 11}},

		"API server":       {named("apiserver.config.k8s.io/v1", "EncryptionConfiguration"), "configuration file", []int{1}},
		"kubelet":          {named("kubelet.config.k8s.io/v1beta1", "KubeletConfiguration"), "configuration file", []int{1}},
		"Kustomize":        {named("kustomize.config.k8s.io/v1alpha1", "Component"), "configuration file", []int{1}},
		"scheduler plugin": {named("kubescheduler.config.k8s.io/v1", "NodeAffinityArgs"), "configuration file", []int{1}},
		"admission plugin": {named("eventratelimit.admission.k8s.io/v1alpha1", "Configuration"), "configuration file", []int{1}},
		"audit policy":     {named("audit.k8s.io/v1", "Policy"), "configuration file", []int{1}},
		"kubeadm":          {named("kubeadm.k8s.io/v1beta4", "ClusterConfiguration"), "configuration file", []int{1}},
		"kubeconfig":       {named("v1", "Config"), "configuration file", []int{1}},
		"items":            {list + item(scheduler) + item(secret) + item(named("v1", "Config")), "configuration file", []int{4, 9}},
		"unknown tool":     {"apiVersion: descheduler/v1alpha2\nkind: DeschedulerPolicy\nkey: hunter2\n", "metadata.name", []int{1}},

		"scheduler, which kops reads": {text: scheduler},
		"list of objects":             {text: list + item(secret)},
		"empty list":                  {text: "apiVersion: v1\nkind: List\nitems: []\n"},
		"Gatekeeper":                  {text: named("config.gatekeeper.sh/v1alpha1", "Config")},
		"Kyverno":                     {text: named("kyverno.io/v1", "Policy")},
		"Cluster API":                 {text: named("bootstrap.cluster.x-k8s.io/v1beta1", "KubeadmConfig")},
		"similar group":               {text: named("kubelet.config.k8s.io.example.com/v1", "KubeletConfiguration")},
		"Flux that decrypts":          {text: named("kustomize.toolkit.fluxcd.io/v1", "Kustomization") + "spec: {decryption: {provider: sops}}\n"},
		"field named sops":            {text: named("example.com/v1", "Tools") + "sops: {version: 3.9.0}\n"},
		"field named items":           {text: named("example.com/v1", "AllowList") + "items: [{cidr: 10.0.0.0/8}]\n"},
	} {
		t.Run(name, func(t *testing.T) {
			docs, problems := Decode("f.yaml", []byte(c.text))
			var lines []int
			for _, p := range problems {
				lines = append(lines, p.Line)
				if !strings.Contains(p.Message, c.cause) || !strings.Contains(p.Message, ".quorateignore") || strings.Contains(p.String(), "hunter2") {
					t.Errorf("want the cause %q, the remedy and no value, got: %s", c.cause, p)
				}
			}
			if !slices.Equal(lines, c.lines) {
				t.Errorf("want errors in lines %v, got: %v", c.lines, problems)
			}
			if accepted := len(docs.Objects)+len(docs.InstanceGroups) > 0; accepted != (c.cause == "") {
				t.Errorf("accepted = %t, want the opposite", accepted)
			}
		})
	}
}
