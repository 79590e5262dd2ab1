package desired

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// buildWithJudge builds the good manifest with edits, and reports whether kops would have seen it.
func buildWithJudge(t *testing.T, c ruleCase) (problems []Problem, reachedKops bool) {
	t.Helper()
	text := string(readFile(t, "testdata/clusters/private.yaml"))
	for _, e := range c.edits {
		if !strings.Contains(text, e.old) {
			t.Fatalf("the manifest has no %q", e.old)
		}
		text = strings.ReplaceAll(text, e.old, e.new)
	}
	_, problems = BuildWithStore("", []File{{"k.yaml", []byte(text)}}, func(c Cluster, _ bool) (Cluster, []Problem) {
		reachedKops = true
		return c, nil
	})
	return problems, reachedKops
}

func TestKopsNeverSeesALocalLocation(t *testing.T) {
	cluster := func(format string) func(string) ruleCase {
		return func(value string) ruleCase { return in(fmt.Sprintf(format, value), "") }
	}
	group := func(format string) func(string) ruleCase {
		return func(value string) ruleCase { return inNodes(fmt.Sprintf(format, value), "") }
	}
	for _, field := range []struct {
		path string
		with func(value string) ruleCase
	}{
		{"spec.configBase", func(v string) ruleCase { return one("s3://state.example.com/k.example.com", fmt.Sprintf("%q", v), "") }},
		{"spec.configStore", cluster("configStore: %q")},
		{"spec.keyStore", cluster("keyStore: %q")},
		{"spec.secretStore", cluster("secretStore: %q")},
		{"spec.channel", cluster("channel: %q")},
		{"spec.addons[1].manifest", cluster("addons: [{manifest: 's3://b/a.yaml'}, {manifest: %q}]")},
		{"spec.assets.fileRepository", cluster("assets: {fileRepository: %q}")},
		{"spec.serviceAccountIssuerDiscovery.discoveryStore", cluster("serviceAccountIssuerDiscovery: {discoveryStore: %q}")},
		{"spec.serviceAccountIssuerDiscovery.discoveryService.url", cluster("serviceAccountIssuerDiscovery: {discoveryService: {url: %q}}")},
		{"spec.containerd.packages.urlAmd64", cluster("containerd: {packages: {urlAmd64: %q}}")},
		{"spec.containerd.packages.urlArm64", group("containerd: {packages: {urlArm64: %q}}")},
		{"spec.containerd.runc.packages.urlAmd64", group("containerd: {runc: {packages: {urlAmd64: %q}}}")},
		{"spec.containerd.runc.packages.urlArm64", cluster("containerd: {runc: {packages: {urlArm64: %q}}}")},
		{"spec.docker.packages.urlAmd64", cluster("docker: {packages: {urlAmd64: %q}}")},
		{"spec.docker.packages.urlArm64", cluster("docker: {packages: {urlArm64: %q}}")},
		{"spec.etcdClusters[0].backups.backupStore", func(v string) ruleCase {
			return one("  - name: main\n", fmt.Sprintf("  - name: main\n    backups: {backupStore: %q}\n", v), "")
		}},
	} {
		t.Run(field.path, func(t *testing.T) {
			refuses := func(p Problem) bool { return isError(p) && p.Path == field.path }
			for _, value := range []string{"/dev/zero", "../x", "file:///dev/zero", "file://host/x", "metadata://aws/meta-data/x", "gs://b/x", "S3://b/x", "s3:/b", "s3://b/x/../y"} {
				if problems, reached := buildWithJudge(t, field.with(value)); reached || !slices.ContainsFunc(problems, refuses) {
					t.Errorf("%q: reached kops: %t; problems:\n%s", value, reached, listProblems(problems))
				}
			}
			if problems, reached := buildWithJudge(t, field.with("s3://bucket/x")); !reached || slices.ContainsFunc(problems, isError) {
				t.Errorf("a bucket: reached kops: %t; problems:\n%s", reached, listProblems(problems))
			}
		})
	}
}

func TestKopsNeverSeesANameThatLeadsToAnotherPath(t *testing.T) {
	for name, c := range map[string]ruleCase{
		"cluster":            one("k.example.com", "../../etc", ""),
		"group":              one("name: nodes\n", "name: ../../x\n", ""),
		"etcd cluster":       one("name: events\n", "name: ../../other/main\n", ""),
		"etcd member":        one("- name: a\n      instanceGroup", "- name: ../a\n      instanceGroup", ""),
		"group of a member":  one("instanceGroup: master-a", "instanceGroup: ../a", ""),
		"version as a URL":   one("v1.34.2", "https://example.com/v1.34.2", ""),
		"path in a version":  one("v1.34.2", "v1.34.2+/../../x", ""),
		"no state store":     one("  configBase: s3://state.example.com/k.example.com\n", "", ""),
		"store of no string": one("s3://state.example.com/k.example.com", "[/tmp]", ""),
	} {
		if problems, reached := buildWithJudge(t, c); reached || !slices.ContainsFunc(problems, isError) {
			t.Errorf("%s: reached kops: %t; problems:\n%s", name, reached, listProblems(problems))
		}
	}
}

func TestStateStoreOfABucketNamedLikeItsClusterIsAURL(t *testing.T) {
	if got := (Cluster{Name: "k.example.com", ConfigBase: "s3://k.example.com/"}).StateStore(); got != "s3://k.example.com" {
		t.Errorf("StateStore() = %q", got)
	}
}
