package kopsspec

import (
	"strings"
	"testing"
)

func TestASlipIsNamedOnceAtItsLine(t *testing.T) {
	const (
		group     = "apiVersion: kops.k8s.io/v1alpha2\nkind: InstanceGroup\nmetadata: {name: a}\nspec: {role: Node}\n"
		kindFirst = "kind: InstanceGroup\napiVersion: kops.k8s.io/v1alpha2\nmetadata: {name: b}\n"
		conflict  = "<<<<<<< HEAD\n# one\n=======\n# two\n>>>>>>> origin/main\n"
	)

	for name, test := range map[string]struct {
		text, want string
		wantGroups int
	}{
		"no separator":             {text: group + group, want: "a.yaml:5:1: another document begins here", wantGroups: 2},
		"none in a later document": {text: group + "---\n" + group + kindFirst, want: "a.yaml:10:1: another document begins", wantGroups: 3},
		"only one key is repeated": {text: group + "spec: {}\n", want: `a.yaml:5:1: "spec" is written twice`, wantGroups: 1},
		"two dashes":               {text: group + "--\n" + group, want: `a.yaml:5:1: "--" does not separate documents`},
		"four dashes":              {text: group + "----\n" + group, want: `a.yaml:5:1: "----" does not separate documents`},
		"an indented separator":    {text: group + " ---\n" + group, want: `a.yaml:5:1: "---" does not separate documents`},
		"an em dash":               {text: group + "—\n" + group, want: `a.yaml:5:1: "—" does not separate documents`},
		"a conflict":               {text: group + conflict, want: "a.yaml:5:1: this is Git's marker of a merge conflict"},
		"a conflict on Windows":    {text: strings.ReplaceAll(group+conflict, "\n", "\r\n"), want: "a.yaml:5:1: this is Git's marker"},
		"a half-resolved conflict": {text: group + ">>>>>>> 1a2b3c4 (nodes: more)\n", want: "a.yaml:5:1: this is Git's marker"},
		"a fence of Markdown":      {text: "```yaml\n" + group, want: "a.yaml:1:1: this is the fence of a code block"},
		"a no-break space":         {text: strings.Replace(group, ": ", ":\u00a0", 1), want: "a.yaml:1:1: this line has a no-break space"},
		"a tab":                    {text: "spec:\n\trole: Node\n", want: "indent with spaces"},
	} {
		t.Run(name, func(t *testing.T) {
			docs, problems := Decode("a.yaml", []byte(test.text))

			if len(problems) != 1 || !strings.Contains(problems[0].String(), test.want) {
				t.Errorf("problems = %v, want one with %q", problems, test.want)
			}
			if len(docs.InstanceGroups) != test.wantGroups {
				t.Errorf("read %d groups, want %d", len(docs.InstanceGroups), test.wantGroups)
			}
		})
	}
}

func TestAScriptMayQuoteMarkers(t *testing.T) {
	cluster := decodeSpec(t, "fileAssets:", "- content: |", "    <<<<<<< HEAD", "    =======", "    --")
	if cluster.Raw["fileAssets"] == nil {
		t.Error("the file asset was lost")
	}
}

func TestAPathOfKopsIsSpelledAsInTheDocument(t *testing.T) {
	cluster := decodeSpec(t,
		"keyStore: s3://a/b",
		"kubelet: {logFormat: a, maxPods: 1}",
		"masterKubelet: {logFormat: b}",
		"awsLoadBalancerController: {enabled: true}",
	)

	for path, want := range map[string]string{
		"spec.controlPlaneKubelet.logFormat":                      "spec.masterKubelet.logFormat",
		"spec.controlPlaneKubelet.maxPods":                        "spec.kubelet.maxPods",
		"spec.controlPlaneKubelet.clusterDNS":                     "spec.masterKubelet.clusterDNS",
		"spec.configStore.keypairs":                               "spec.keyStore",
		"spec.cloudProvider.aws.awsLoadBalanceController.enabled": "spec.awsLoadBalancerController.enabled",
	} {
		if got := cluster.Source.TranslateKopsPath(path); got != want {
			t.Errorf("TranslateKopsPath(%q) = %q, want %q", path, got, want)
		}
	}
}
