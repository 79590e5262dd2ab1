package main

import (
	"encoding/binary"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/quorate/quorate/examples"
)

// toUTF16 returns text as Windows PowerShell 5 writes it.
func toUTF16(text string) string {
	var data []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + text)) {
		data = binary.LittleEndian.AppendUint16(data, unit)
	}
	return string(data)
}

// chdirToFiles makes a new folder with these files the current one.
func chdirToFiles(t *testing.T, files map[string]string) {
	t.Helper()
	t.Chdir(t.TempDir())
	for name, text := range files {
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
}

func TestAFileThatIsNotReadIsAnErrorIfItMayBeAManifest(t *testing.T) {
	large := strings.Repeat("# padding\n", 110_000)
	chdirToFiles(t, map[string]string{
		"cluster/large.yaml": string(examples.HA) + large,
		"unknown/huge.yaml":  strings.Repeat(large, 4),
		"foreign/crds.yaml":  "kind: CustomResourceDefinition\n" + large,
		"marked/large.yaml":  "# quorate: ignore\n" + string(examples.HA) + large,
		"listed/huge.yaml":   strings.Repeat(large, 4),
		".quorateignore":     "listed/\n",
	})
	if err := os.Symlink("elsewhere", "unknown/link.yaml"); err != nil {
		t.Fatal(err)
	}

	local, err := readManifests(t.Context(), "", nil, ".")
	if err != nil {
		t.Fatal(err)
	}

	var failed []string
	for _, problem := range local.problems {
		if isError(problem) {
			failed = append(failed, problem.File)
		}
	}
	slices.Sort(failed)
	if want := []string{"cluster/large.yaml", "unknown/huge.yaml", "unknown/link.yaml"}; !slices.Equal(failed, want) {
		t.Errorf("files with errors = %q, want %q; problems: %v", failed, want, local.problems)
	}
}

func TestTheStateStoreIsFoundInUTF16(t *testing.T) {
	chdirToFiles(t, map[string]string{
		"small.yaml":   toUTF16(pausableManifest),
		"quorate.yaml": toUTF16("apiVersion: quorate.dev/v1\nkind: Rules\nstateStore: s3://rules\n"),
	})

	manifest, err := findManifest(t.Context(), "small.example.com", []string{"."})
	if err != nil || manifest.ConfigBase != "s3://state.example.com/small.example.com" {
		t.Errorf("findManifest() = %+v, %v; want the configBase of small.yaml", manifest, err)
	}
	if nearest, problems := findRules("."); len(problems) > 0 || nearest.StateStore != "s3://rules" {
		t.Errorf("the rules have the state store %q and the problems %v, want s3://rules and none", nearest.StateStore, problems)
	}
}

func TestImportFailsIfKopsHasNotCheckedTheManifests(t *testing.T) {
	chdirToFiles(t, map[string]string{
		"store/ha.example.com/config":           string(examples.HA),
		"store/ha.example.com/kops-version.txt": "1.34.99",
	})

	out, err := executeLine(t, "import ha.example.com --state-store store --dir out")
	if !errors.Is(err, errProblems) || strings.Contains(out, ": ok") || !strings.Contains(out, "--kops-sources download") {
		t.Errorf("import returned %v, want a failure with the remedy and without an ok:\n%s", err, out)
	}
	if _, err := os.Stat("out/ha.example.com/cluster.yaml"); err != nil {
		t.Errorf("the manifest was not written: %v", err)
	}
}

func TestUpgradeKeepsTheEncodingOfAFile(t *testing.T) {
	// The command must not reach the developer's own account.
	region := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }))
	defer region.Close()
	t.Setenv("AWS_ENDPOINT_URL", region.URL)
	t.Setenv("AWS_ACCESS_KEY_ID", "test")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "test")

	versionLine := regexp.MustCompile(`kubernetesVersion: .*`)
	cluster := regexp.MustCompile(`channel: .*`).ReplaceAllString(string(examples.HA), "channel: none")
	at := func(version string) string {
		return "# Zürich 🏠\n" + versionLine.ReplaceAllString(cluster, "kubernetesVersion: "+version)
	}

	for name, encode := range map[string]func(string) string{
		"UTF-8":            func(text string) string { return text },
		"UTF-8 with a BOM": func(text string) string { return "\ufeff" + text },
		"UTF-16":           toUTF16,
	} {
		t.Run(name, func(t *testing.T) {
			chdirToFiles(t, map[string]string{"cluster.yaml": encode(at("v1.34.2"))})
			if out, err := executeLine(t, "upgrade --kubernetes-version 1.34.8"); err != nil {
				t.Fatalf("upgrade failed: %v\n%s", err, out)
			}

			if got, err := os.ReadFile("cluster.yaml"); err != nil || string(got) != encode(at("v1.34.8")) {
				t.Errorf("the file is %.80q, with error %v; want only its version changed", got, err)
			}
		})
	}
}
