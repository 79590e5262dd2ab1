//go:build integration && soak

package moto

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/tools/txtar"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/permissions"
)

var (
	amiPattern    = regexp.MustCompile(`"?ami-[0-9a-f]+"?`)
	regionPattern = regexp.MustCompile(`eu-west-1|us-gov-west-1`)
	// existingResourceRef matches manifests that depend on existing resources.
	existingResourceRef = regexp.MustCompile(`networkID:|\bid: |egress: (nat|eipalloc|tgw|i)-|sg-|arn:aws|loadBalancerName|allocationId`)
)

// selfContainedManifests returns the test manifests that depend on no existing resources. It rewrites them to use the region
// and the image that both backends support.
func selfContainedManifests(t *testing.T) map[string]string {
	t.Helper()
	patterns := []string{"../../desired/testdata/topology/*.txtar", "../../desired/testdata/clusters/*.yaml"}
	if more := os.Getenv("QUORATE_MANIFESTS"); more != "" { // the developer's own manifests, one cluster per subfolder
		patterns = append(patterns, filepath.Join(more, "*", "cluster.yaml"))
	}
	var files []string
	for _, pattern := range patterns {
		found, err := filepath.Glob(pattern)
		if err != nil || len(found) == 0 {
			t.Fatalf("no files match %s (error: %v)", pattern, err)
		}
		files = append(files, found...)
	}
	manifests := map[string]string{}
	for _, file := range files {
		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		name, text := filepath.Base(file), string(data)
		if filepath.Ext(file) == ".txtar" {
			text = ""
			for _, f := range txtar.Parse(data).Files {
				if strings.HasSuffix(f.Name, ".yaml") {
					text += "---\n" + string(f.Data)
				}
			}
		} else {
			name = filepath.Base(filepath.Dir(file)) + "/" + name
		}
		if text != "" && !existingResourceRef.MatchString(text) {
			text = regionPattern.ReplaceAllString(strings.ReplaceAll(text, "us-test-1", region), region)
			if !strings.Contains(text, "dnsZone:") && !strings.Contains(text, "type: None") {
				// moto lists only the hosted zones with a given name, not those that sort after it.
				text = strings.Replace(text, "\nspec:\n", "\nspec:\n  dnsZone: example.com\n", 1)
			}
			manifests[name] = amiPattern.ReplaceAllString(text, image)
		}
	}
	return manifests
}

// TestContractEveryTopologyIsCreatedAndDeleted creates and deletes each cluster, and checks that both backends produce the same plans.
func TestContractEveryTopologyIsCreatedAndDeleted(t *testing.T) {
	for name, manifest := range selfContainedManifests(t) {
		t.Run(name, func(t *testing.T) {
			plans := map[string][][]string{}
			for backendName, newBackend := range map[string]func(*testing.T) backend{"simulator": newSimulator, "moto": newMoto} {
				t.Run(backendName, func(t *testing.T) { plans[backendName] = createAndDelete(t, manifest, newBackend(t)) })
			}
			if len(plans) == 2 && plans["moto"] != nil {
				if d := cmp.Diff(plans["simulator"], plans["moto"]); d != "" {
					t.Errorf("plans differ (-simulator +moto):\n%s", d)
				}
			}
		})
	}
}

// enforceApplyPolicy restricts the clients to the IAM policy that Quorate generates for the cluster.
func (c *cluster) enforceApplyPolicy() {
	c.Helper()
	policies, err := permissions.Apply(permissions.Scope{Account: "123456789012", Clusters: []permissions.Cluster{
		{Name: c.want.Name, Region: c.want.Region, Folder: c.want.ConfigBase, DiscoveryStore: c.want.DiscoveryStore(), Topology: c.want.Topology},
	}})
	var documents bytes.Buffer
	if err := errors.Join(err, permissions.Write(&documents, policies...)); err != nil {
		c.Fatal(err)
	}
	if err := c.enforce(documents.Bytes()); err != nil {
		c.Fatal(err)
	}
}

func createAndDelete(t *testing.T, manifest string, w backend) [][]string {
	t.Helper()
	c := &cluster{T: t, backend: w, seenDifferences: map[string]bool{}}
	c.setManifest(manifest)
	c.name = c.want.Name
	if w.enforce != nil {
		c.enforceApplyPolicy()
	}
	created := c.converge(c.plan)
	c.want.Policy.Deletion = true
	deleted := c.converge(func(s actual.State) diff.Plan { return diff.Teardown(s.Topology, s.Instances) })
	c.checkOnlySnapshotsRemain()
	return [][]string{created, deleted}
}
