package bootfiles

import (
	"errors"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/test/framework/rendertest"
)

// Three groups set sysctlParameters. kops rejects the value in two of them, but does not say in which.
func TestKopsGroupErrorsPointToEachInvalidGroup(t *testing.T) {
	documents := strings.Split(string(examples.HA), "\n---\n")
	for i, settings := range map[int]string{1: "a=b", 2: "nonsense", 4: "more nonsense"} {
		documents[i] = strings.Replace(documents[i], "\nspec:\n", "\nspec:\n  sysctlParameters: ["+settings+"]\n", 1)
	}
	manifest := strings.Join(documents, "\n---\n")
	clusters, problems := desired.Build([]desired.File{{Name: "cluster.yaml", Data: []byte(manifest)}})
	if len(clusters) != 1 {
		t.Fatal(problems)
	}
	kops := rendertest.New(t)
	_, err := Sketch(t.Context(), kops, clusters[0], PlaceholderAccount)
	refusal, ok := errors.AsType[RefusalError](err)
	if !ok {
		t.Fatalf("error = %v, want a RefusalError", err)
	}
	var got []string
	for _, p := range refusal.Problems {
		got = append(got, strings.TrimSpace(strings.Split(manifest, "\n")[p.Line-1]))
	}
	if diff := cmp.Diff(regexp.MustCompile(`sysctlParameters: \[.*nonsense\]`).FindAllString(manifest, -1), got); diff != "" {
		t.Errorf("lines that kops rejected (-want +got):\n%s\n%v", diff, err)
	}
}

func TestTypoRejectedByKopsIsReportedWithLineAndRemedy(t *testing.T) {
	kops := rendertest.New(t)
	for line, remedy := range map[string]string{
		"machineType: m5large":                         `did you mean "m5.large"?`,
		"mixedInstancesPolicy: {instances: [m5large]}": `did you mean "m5.large"?`,
		"machineType: t4g.large":                       `architecture "arm64" does not match`,
		"subnets: [us-east-1z]":                        "name a subnet of the cluster: us-east-1a, us-east-1b, us-east-1c",
	} {
		group := "apiVersion: kops.k8s.io/v1alpha2\nkind: InstanceGroup\nmetadata: {name: batch, labels: {kops.k8s.io/cluster: ha.example.com}}\nspec:\n  " + line + "\n  role: Node\n  image: " + exampleImage + "\n"
		for _, usual := range []string{"machineType: t3.large", "subnets: [us-east-1a]"} {
			if key, _, _ := strings.Cut(usual, ":"); !strings.HasPrefix(line, key) {
				group += "  " + usual + "\n"
			}
		}
		files := []desired.File{{Name: "cluster.yaml", Data: examples.HA}, {Name: "batch.yaml", Data: []byte(group)}}
		_, problems := desired.BuildChecked("", files, nil, NewValidator(t.Context(), kops, true, func(err error) { t.Error(err) }))
		if len(problems) != 1 || problems[0].File != "batch.yaml" || problems[0].Line != 5 || !strings.Contains(problems[0].Message, remedy) {
			t.Errorf("%s: problems = %v, want one at batch.yaml:5 with %q", line, problems, remedy)
		}
	}
}

const exampleImage = "099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20251001"
