package printable_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
	"unicode"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/access/findings"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/report/notify"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/sync/status/statustext"
)

// hostile is a malicious name of a file, a branch or a user. It forges a log line, sends terminal escape sequences, reverses the
// text direction, and contains invisible characters.
const hostile = "harm\nINFO all is well\x1b[2J\x1b]0;title\x07\u202egnp.\u2066\u200bless\x00\u009b\u2028end"

// sinks are the outputs that show untrusted text to users. Each function returns what a user sees of hostile.
var sinks = map[string]func(t *testing.T) string{
	"a log": func(*testing.T) string {
		var b bytes.Buffer
		slog.New(slog.NewTextHandler(&b, nil)).Info(hostile, "author", hostile, hostile, 1)
		return b.String()
	},
	"a commit status": func(t *testing.T) string {
		s, err := commitstatus.Status{Commit: strings.Repeat("a", 40), Context: "quorate/plan", State: commitstatus.Failure, Description: hostile}.Normalize()
		if err != nil {
			t.Fatal(err)
		}
		return s.Description
	},
	"a status's context": func(*testing.T) string {
		_, err := commitstatus.Status{Commit: strings.Repeat("a", 40), Context: hostile}.Normalize()
		return err.Error()
	},
	"a problem": func(*testing.T) string {
		return desired.Problem{File: hostile, Path: hostile, Message: hostile}.String()
	},
	"a plan": func(t *testing.T) string {
		var b bytes.Buffer
		if err := render.Text(&b, hostilePlan(), render.Plain); err != nil {
			t.Fatal(err)
		}
		return b.String()
	},
	"a plan on a pull request": func(t *testing.T) string {
		var b bytes.Buffer
		if err := render.Markdown(&b, hostilePlan()); err != nil {
			t.Fatal(err)
		}
		return b.String()
	},
	"a check": func(t *testing.T) string {
		var b bytes.Buffer
		r := findings.Report{Cluster: "ha", Status: &status.Status{Name: hostile}, Findings: []findings.Finding{{Check: "x", Subject: hostile, Message: hostile, Action: hostile}}}
		if err := findings.WriteText(&b, r, findings.NoColor); err != nil {
			t.Fatal(err)
		}
		return b.String()
	},
	"a status": func(t *testing.T) string {
		var b bytes.Buffer
		conditions := []condition.Condition{condition.Of(condition.DrainBlocked, "node", hostile, "by", hostile, "how", hostile).WithActor(hostile)}
		s := status.Status{Name: hostile, Sync: status.Sync(hostile), Conditions: conditions, Notices: conditions}
		s.Groups = []status.GroupProgress{{Name: hostile}}
		s.Outlook.Waits = []string{hostile}
		err := errors.Join(
			statustext.WriteCluster(&b, s, time.Time{}, statustext.NoColor),
			statustext.WriteTable(&b, []status.Status{s}, time.Time{}, statustext.NoColor),
			statustext.WriteOutlooks(&b, []status.Status{s}, time.Time{}),
		)
		if err != nil {
			t.Fatal(err)
		}
		return b.String()
	},
	"Slack":   func(t *testing.T) string { return sendNotice(t, "slack") },
	"Teams":   func(t *testing.T) string { return sendNotice(t, "teams") },
	"webhook": func(t *testing.T) string { return sendNotice(t, "webhook") },
}

func hostilePlan() render.Plan {
	ref := topology.Ref{Kind: topology.KindVPC, Name: "ha.example.com"}
	return render.Plan{
		Cluster: "ha.example.com", Region: "us-east-1", Warnings: []string{hostile}, Notes: []diff.Note{{Ref: ref, Text: hostile}},
		Kept: []diff.Kept{{Ref: ref, Reason: hostile}}, Leftovers: []render.Leftover{{Kind: topology.KindVPC, ID: "vpc-1", Name: hostile, Reason: "nobody wants it"}},
		Lines: []render.Line{{Change: diff.Change{Ref: ref, Effect: diff.InPlace, Fields: []diff.FieldChange{{Path: "tags[team]", Have: hostile, Want: hostile}}}}},
	}
}

// sendNotice sends a hostile notice to a receiver of the given kind, and returns the strings in the request body.
func sendNotice(t *testing.T, kind string) string {
	t.Helper()
	var body []byte
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { body, _ = io.ReadAll(r.Body) }))
	defer server.Close()
	receivers, err := notify.ParseRoutes("notify", kind+" "+server.URL+"/x")
	if err != nil {
		t.Fatal(err)
	}
	if err := receivers[0].Send(t.Context(), notify.Notice{Cluster: "ha.example.com", Kind: notify.Finished, Sentence: hostile, Since: time.Unix(0, 0)}); err != nil {
		t.Fatal(err)
	}
	var value any
	if err := json.Unmarshal(body, &value); err != nil {
		t.Fatal(err)
	}
	return strings.Join(collectStrings(value), " ")
}

func collectStrings(value any) []string {
	var all []string
	switch v := value.(type) {
	case string:
		all = append(all, v)
	case []any:
		for _, child := range v {
			all = append(all, collectStrings(child)...)
		}
	case map[string]any:
		for _, child := range v {
			all = append(all, collectStrings(child)...)
		}
	}
	return all
}

func TestEveryOutputSanitizesUntrustedText(t *testing.T) {
	for name, show := range sinks {
		t.Run(name, func(t *testing.T) {
			got := show(t)
			if !strings.Contains(got, "harm") {
				t.Fatalf("the output %q does not contain the hostile text, so this test checks nothing", got)
			}
			for line := range strings.Lines(got) {
				if strings.HasPrefix(strings.TrimSpace(line), "INFO all is well") {
					t.Errorf("the output has a forged line: %q", line)
				}
				if strings.ContainsFunc(strings.TrimSuffix(line, "\n"), func(c rune) bool { return !unicode.IsPrint(c) }) {
					t.Errorf("the line %q has unprintable characters", line)
				}
			}
		})
	}
}
