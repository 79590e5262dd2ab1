package manifests_test

import (
	"bytes"
	"encoding/binary"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/desired/templates"
	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/sync/git/manifests"
)

func encodeUTF16(text string, order binary.AppendByteOrder) string {
	var data []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		data = order.AppendUint16(data, unit)
	}
	return string(data)
}

// encodings are those that kops reads, besides plain UTF-8.
var encodings = map[string]func(text string) string{
	"UTF-8 with a BOM": func(text string) string { return "\ufeff" + text },
	"UTF-16LE":         func(text string) string { return encodeUTF16("\ufeff"+text, binary.LittleEndian) },
	"UTF-16BE":         func(text string) string { return encodeUTF16("\ufeff"+text, binary.BigEndian) },
}

// readBoth returns the units of the files as a commit and as a working copy.
func readBoth(t *testing.T, all files) map[string]map[string]manifests.Unit {
	t.Helper()
	dir, repo, commit := commitFiles(t, all)
	t.Chdir(dir)
	units, err := (&manifests.Reader{Repository: repo}).At(commit, "")
	if err != nil {
		t.Fatal(err)
	}
	return map[string]map[string]manifests.Unit{"commit": units, "working copy": readLocal(t, ".")}
}

func TestTheEncodingOfItsFilesDoesNotChangeACluster(t *testing.T) {
	plain := files{
		"ha/cluster.yaml":      "# Zürich 🏠\n" + string(examples.HA),
		"ha/groups/batch.yaml": batchGroup,
		"ha/marked.yaml":       "# quorate: ignore\nnot: [a manifest\n",
		"ha/listed.yaml":       "not: [a manifest\n",
		".quorateignore":       "listed.yaml\r\n",
		"old/draft.yaml.bak":   "# quorate: ignore\n" + batchGroupWith("batch", "draft"),
	}
	want := readBoth(t, plain)["commit"]["ha"]

	for name, encode := range encodings {
		t.Run(name, func(t *testing.T) {
			encoded := files{}
			for file, text := range plain {
				encoded[file] = encode(text)
			}

			for source, units := range readBoth(t, encoded) {
				if outcome(units) != kept {
					t.Fatalf("in the %s the cluster %s:\n%s", source, outcome(units), problemsOf(units))
				}
				if units["ha"].Clusters[0].Digest != want.Clusters[0].Digest {
					t.Errorf("in the %s the cluster has another digest than in UTF-8", source)
				}
				// What compares or prints manifests reads these.
				if diff := cmp.Diff(want.Files, units["ha"].Files); diff != "" {
					t.Errorf("files of the %s (-want +got):\n%s", source, diff)
				}
			}
		})
	}
}

func TestTemplatesAndValuesAreExpandedAsText(t *testing.T) {
	template := strings.ReplaceAll(string(examples.HA), "ha.example.com", "{{ .clusterName }}")
	const values = "size: 3\n"
	expand := func(in templates.Input) ([]byte, []kopsspec.Problem, error) {
		if !bytes.Equal(in.Values[0].Data, []byte(values)) {
			t.Errorf("values = %q, want %q", in.Values[0].Data, values)
		}
		return substituteName(in)
	}

	for name, encode := range encodings {
		readWithValues := func(text string) manifests.Unit {
			return readTemplated(t, expand, files{
				devConfig:                         encode(templateConfig("values: [values.yaml]\n")),
				"clusters/dev/values.yaml":        encode(text),
				"clusters/templates/cluster.yaml": encode(template),
			})["clusters/dev"]
		}

		if dev := readWithValues(values); len(dev.Errors()) > 0 || len(dev.Clusters) != 1 {
			t.Errorf("%s: got %d clusters and the errors %v, want one valid cluster", name, len(dev.Clusters), dev.Errors())
		}

		errs := readWithValues("a: ENC[AES256_GCM,data:YQ==,iv:YQ==,tag:YQ==,type:str]\n").Errors()
		if len(errs) != 1 || !strings.Contains(errs[0].Message, "SOPS") {
			t.Errorf("%s: errors = %v, want one for the encrypted values", name, errs)
		}
	}
}

func TestAClusterThatCannotBeReadIsAnErrorThatNamesItsFile(t *testing.T) {
	cluster := string(examples.HA)
	for name, c := range map[string]struct{ content, reason string }{
		"too large":             {cluster + strings.Repeat("# padding\n", 110_000), "larger than 1048576 bytes"},
		"too large in UTF-16":   {encodings["UTF-16LE"](cluster + strings.Repeat("# padding\n", 60_000)), "larger than 1048576 bytes"},
		"UTF-16 without a BOM":  {encodeUTF16(cluster, binary.LittleEndian), "save the file as UTF-8"},
		"UTF-16 that is cut":    {encodings["UTF-16LE"](cluster) + "#", "save the file as UTF-8"},
		"half a surrogate pair": {encodings["UTF-16LE"](cluster+"# ") + "\x00\xd8\n\x00", "save the file as UTF-8"},
		"UTF-32":                {"\xff\xfe\x00\x00" + strings.Join(strings.Split(cluster, ""), "\x00\x00\x00") + "\x00\x00\x00", "save the file as UTF-8"},
		"Latin-1":               {"# Z\xfcrich\n" + cluster, "save the file as UTF-8"},
	} {
		t.Run(name, func(t *testing.T) {
			for source, units := range readBoth(t, files{"ha/cluster.yaml": c.content}) {
				errs := units["ha"].Errors()
				if len(errs) == 0 || errs[0].File != "ha/cluster.yaml" || !strings.Contains(errs[0].Message, c.reason) {
					t.Errorf("errors in the %s = %v, want %q for ha/cluster.yaml", source, errs, c.reason)
				}
				// Without its name, the service would report the cluster as removed from the branch.
				if diff := cmp.Diff([]string{"ha.example.com"}, units["ha"].Names); diff != "" {
					t.Errorf("names in the %s (-want +got):\n%s", source, diff)
				}
			}
		})
	}
}

func TestAnUnreadableFileBesideGroupsIsNamed(t *testing.T) {
	for source, units := range readBoth(t, files{"ha/cluster.yaml": "-> ../shared/x", "ha/batch.yaml": batchGroup}) {
		if problems := problemsOf(units); !strings.Contains(problems, "ha/cluster.yaml:0:0: symbolic links are not followed") {
			t.Errorf("problems in the %s do not name the link:\n%s", source, problems)
		}
	}
}

// YAML also ends a line, and so a comment, at a carriage return.
func TestAFileWithCarriageReturnsIsReadOrIgnoredLikeAnyOther(t *testing.T) {
	withCR := func(text string) string { return strings.ReplaceAll(text, "\n", "\r") }
	for source, units := range readBoth(t, files{
		"ha/cluster.yaml":      withCR("# The cluster\n" + string(examples.HA)),
		"ha/groups/batch.yaml": withCR("# Workers\n" + batchGroup),
		"old/cluster.yaml":     withCR("# A copy\n# quorate: ignore\n" + string(examples.HA)),
	}) {
		if outcome(units) != kept {
			t.Errorf("in the %s the cluster %s:\n%s", source, outcome(units), problemsOf(units))
		}
	}
}
