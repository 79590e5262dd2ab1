package statustext

import (
	"encoding/json"
	"flag"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/status"
)

var update = flag.Bool("update", false, "rewrite the messages that the pages of docs/ show")

// sampleBlock matches a message that a page shows: a comment with its ID, and optionally with parameters that replace those of the
// catalog's example, above a text block. Both may be indented, as in a list. The word "notice" marks one that affects no state.
var sampleBlock = regexp.MustCompile("(?m)^( *)<!-- (message|notice): (\\w+)( \\{.*\\})? -->\n *```text\n((?:.*\n)*?) *```$")

func TestTheManualShowsMessagesAsTheyArePrinted(t *testing.T) {
	var examples map[string]map[string]string
	if err := json.Unmarshal([]byte(readText(t, "../../../internal/condition/testdata/examples.json")), &examples); err != nil {
		t.Fatal(err)
	}
	paths, err := filepath.Glob("../../../docs/*/*.md")
	if err != nil || len(paths) == 0 {
		t.Fatalf("found no pages: %v", err)
	}

	for _, path := range paths {
		page := readText(t, path)
		if len(sampleBlock.FindAllString(page, -1)) != strings.Count(page, "<!-- message:")+strings.Count(page, "<!-- notice:") {
			t.Errorf("%s names a message without a text block below it", path)
		}

		want := sampleBlock.ReplaceAllStringFunc(page, func(block string) string {
			match := sampleBlock.FindStringSubmatch(block)
			margin, kind, id, overrides := match[1], match[2], match[3], match[4]
			sample := fillSample(t, id, examples[id], overrides)
			comment, _, _ := strings.Cut(block, "\n")
			return comment + "\n" + margin + "```text\n" + formatSample(sample, kind, margin) + margin + "```"
		})

		if *update && want != page {
			if err := os.WriteFile(path, []byte(want), 0o600); err != nil {
				t.Fatal(err)
			}
		} else if diff := cmp.Diff(page, want); diff != "" {
			t.Errorf("%s is out of date; run make golden (-page +code):\n%s", path, diff)
		}
	}
}

// fillSample returns a message with the parameters of its example, and those of the JSON object overrides. Its key
// "override" is no parameter, but the confirmation that skips a wait.
func fillSample(t *testing.T, id string, example map[string]string, overrides string) condition.Condition {
	t.Helper()
	parameters := map[string]string{}
	maps.Copy(parameters, example)
	if overrides != "" {
		if err := json.Unmarshal([]byte(overrides), &parameters); err != nil {
			t.Fatalf("%s: %v", id, err)
		}
	}
	confirmation := parameters["override"]
	delete(parameters, "override")
	if len(parameters) != len(example) {
		t.Errorf("%s: %s has a parameter that the message lacks", id, overrides)
	}

	var args []any
	for name, value := range parameters {
		args = append(args, name, value)
	}
	sample := condition.Of(condition.MessageID(id), args...)
	if sample.Code == "" {
		t.Errorf("the catalog has no message %s", id)
	}
	sample.Override = confirmation
	return sample
}

// formatSample returns the lines that quorate status and quorate check print for a message, with the margin in place of their indent.
func formatSample(sample condition.Condition, kind, margin string) string {
	d := newDetails(status.Status{Name: "ha.example.com"}, time.Time{}, func(state string) string { return state })
	if kind == "notice" {
		d.status.Notices = []condition.Condition{sample}
		d.writeStates()
	} else {
		d.writeConditions(sample)
	}

	var text strings.Builder
	for line := range strings.Lines(d.String()) {
		if rest, isOfSample := strings.CutPrefix(line, indent); isOfSample {
			text.WriteString(margin + rest)
		}
	}
	return text.String()
}

func readText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
