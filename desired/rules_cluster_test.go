package desired

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// buildWithValidator builds the valid manifest with the edits of c, and reports whether kops would have been called.
func buildWithValidator(t *testing.T, c ruleCase) (problems []Problem, reachedKops bool) {
	t.Helper()
	text := string(readFile(t, "testdata/clusters/private.yaml"))
	for _, e := range c.edits {
		if !strings.Contains(text, e.old) {
			t.Fatalf("the manifest has no %q", e.old)
		}
		text = strings.ReplaceAll(text, e.old, e.new)
	}
	_, problems = BuildChecked("", []File{{"k.yaml", []byte(text)}}, nil, func(c Cluster, _ bool) (Cluster, []Problem) {
		reachedKops = true
		return c, nil
	})
	return problems, reachedKops
}

func TestLocalLocationIsRejectedBeforeKopsRuns(t *testing.T) {
	cluster := func(format string) func(string) ruleCase {
		return func(value string) ruleCase { return inClusterSpec(fmt.Sprintf(format, value), "") }
	}
	group := func(format string) func(string) ruleCase {
		return func(value string) ruleCase { return inNodesSpec(fmt.Sprintf(format, value), "") }
	}
	for _, field := range []struct {
		path string
		with func(value string) ruleCase
	}{
		{"spec.configBase", func(v string) ruleCase {
			return replaceCase("s3://state.example.com/k.example.com", fmt.Sprintf("%q", v), "")
		}},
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
			return replaceCase("  - name: main\n", fmt.Sprintf("  - name: main\n    backups: {backupStore: %q}\n", v), "")
		}},
	} {
		t.Run(field.path, func(t *testing.T) {
			isFieldError := func(p Problem) bool { return isError(p) && p.Path == field.path }
			for _, value := range []string{"/dev/zero", "../x", "file:///dev/zero", "file://host/x", "metadata://aws/meta-data/x", "gs://b/x", "S3://b/x", "s3:/b", "s3://b/x/../y"} {
				if problems, reached := buildWithValidator(t, field.with(value)); reached || !slices.ContainsFunc(problems, isFieldError) {
					t.Errorf("%q: reached kops: %t, want an error for the field before kops runs; problems:\n%s", value, reached, listProblems(problems))
				}
			}
			if problems, reached := buildWithValidator(t, field.with("s3://bucket/x")); !reached || slices.ContainsFunc(problems, isError) {
				t.Errorf("S3 URL: reached kops: %t, want true and no errors; problems:\n%s", reached, listProblems(problems))
			}
		})
	}
}

func TestPathTraversalIsRejectedBeforeKopsRuns(t *testing.T) {
	for name, c := range map[string]ruleCase{
		"cluster":            replaceCase("k.example.com", "../../etc", ""),
		"group":              replaceCase("name: nodes\n", "name: ../../x\n", ""),
		"etcd cluster":       replaceCase("name: events\n", "name: ../../other/main\n", ""),
		"etcd member":        replaceCase("- name: a\n      instanceGroup", "- name: ../a\n      instanceGroup", ""),
		"group of a member":  replaceCase("instanceGroup: master-a", "instanceGroup: ../a", ""),
		"version as a URL":   replaceCase("v1.34.2", "https://example.com/v1.34.2", ""),
		"path in a version":  replaceCase("v1.34.2", "v1.34.2+/../../x", ""),
		"no state store":     replaceCase("  configBase: s3://state.example.com/k.example.com\n", "", ""),
		"store of no string": replaceCase("s3://state.example.com/k.example.com", "[/tmp]", ""),
	} {
		if problems, reached := buildWithValidator(t, c); reached || !slices.ContainsFunc(problems, isError) {
			t.Errorf("%s: reached kops: %t, want an error before kops runs; problems:\n%s", name, reached, listProblems(problems))
		}
	}
}

func TestStateStoreOfABucketNamedLikeItsClusterIsAURL(t *testing.T) {
	if got := (Cluster{Name: "k.example.com", ConfigBase: "s3://k.example.com/"}).StateStore(); got != "s3://k.example.com" {
		t.Errorf("StateStore() = %q, want s3://k.example.com", got)
	}
}
