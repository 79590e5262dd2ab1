package main

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestAKeyIsDroppedOnlyWithAConfirmationAndCanBeHadBack(t *testing.T) {
	manifest, err := os.ReadFile("../../test/e2e/testdata/small.yaml")
	if err != nil {
		t.Fatal(err)
	}
	f := newPauseFixture(t)
	f.writeManifest(string(manifest))
	for _, key := range []string{"one", "two", "three"} {
		const config = "resources: [{resources: [secrets], providers: [{aescbc: {keys: [{name: %s, secret: hunter2}]}}]}]"
		f.must(os.WriteFile(key, fmt.Appendf(nil, config, key), 0o600))
	}

	put := func(from string) (string, error) {
		return executeLine(t, "secret encryptionconfig small.yaml --force --from "+from)
	}
	refuse := func(from, key string) (id string) {
		t.Helper()
		_, err := put(from)
		if err == nil {
			t.Fatalf("%s was stored, and has dropped the key %s", from, key)
		}
		if !strings.Contains(err.Error(), `key "`+key+`"`) || strings.Contains(err.Error(), "hunter2") {
			t.Fatalf("want the name of the key %s, and not its value, in: %v", key, err)
		}
		return regexp.MustCompile(`encryption-\w+`).FindString(err.Error())
	}

	// No key is in use before the cluster exists.
	for _, key := range []string{"three", "one"} {
		_, err = put(key)
		f.must(err)
	}
	f.must(f.region.WriteObject("s3://state.example.com/small.example.com/config", manifest))

	id := refuse("two", "one")
	refuse("three --confirm "+id, "one")
	out, err := put("two --confirm " + id)
	f.must(err)
	if !strings.Contains(out, "running API servers keep the old configuration") {
		t.Errorf("the output does not say who keeps the old secret:\n%s", out)
	}

	kept := regexp.MustCompile(`--from (s3://\S+)`).FindStringSubmatch(out)[1]
	_, err = put(kept + " --confirm " + refuse(kept, "two"))
	f.must(err)
	if out, err = put("one"); err != nil || strings.Contains(out, "replaced version") {
		t.Errorf("the store does not have the restored version: %v\n%s", err, out)
	}
}
