package desired

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/examples"
)

func TestACopyAsksForTheSameCluster(t *testing.T) {
	manifest := strings.NewReplacer(
		"\n  name: ha.example.com\n", "\n  name: ha.example.com\n  annotations: {quorate.dev/drift: report}\n",
		"\n  name: nodes\n", "\n  name: nodes\n  annotations: {quorate.dev/ready-within: 20m}\n",
	).Replace(string(examples.HA))
	manifest += "---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: own, namespace: default}\n"

	clusters, problems := Build([]File{{Name: "a.yaml", Data: []byte(manifest)}})
	if len(clusters) != 1 || len(clusters[0].Annotations()) != 2 {
		t.Fatalf("the manifest lacks its annotations, or has problems: %v", problems)
	}

	original := clusters[0]
	copied, isReadable := original.Copy().Cluster()
	if !isReadable {
		t.Fatal("the copy cannot be read")
	}
	if diff := cmp.Diff(original.Copy(), copied.Copy()); diff != "" {
		t.Errorf("the manifests differ (-original +copy):\n%s", diff)
	}
	if diff := cmp.Diff(original.Settings(), copied.Settings()); diff != "" {
		t.Errorf("the settings differ (-original +copy):\n%s", diff)
	}
}

func TestAMissingCopyIsNoCluster(t *testing.T) {
	if _, isReadable := (Copy{}).Cluster(); isReadable {
		t.Error("an empty copy was read")
	}
}
