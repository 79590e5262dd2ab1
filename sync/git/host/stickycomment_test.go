package host

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"
)

func TestCommentIsTruncatedAtALineAndOpenBlocksAreClosed(t *testing.T) {
	body := "# Plan\n\n<details><summary>ha</summary>\n\n```diff\n- a\n+ b\n" + strings.Repeat("+ line\n", 100) + "```\n\n</details>\n"
	got := truncateComment(body, 300, "https://quorate.example.com/plan/7")
	want := "# Plan\n\n<details><summary>ha</summary>\n\n```diff\n- a\n+ b\n" + strings.Repeat("+ line\n", 14) +
		"\n```\n\n</details>\n\n**Cut here**: all 111 lines are more than this host allows in a comment. [The full text](https://quorate.example.com/plan/7)\n"
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestTruncatedCommentFitsAndHasNoOpenBlocks(t *testing.T) {
	body := "<details>\n~~~~\n```\n</details>\n~~~~\n" + strings.Repeat("<details>\ntext …\n</details>\n`````go\n```\n`````\n", 300)
	for limit := 200; limit <= len(body)+1; limit += 97 {
		got := truncateComment(body, limit, "")
		var n openBlocks
		for line := range strings.Lines(got) {
			n.scanLine(line)
		}
		if len(got) > limit || n != (openBlocks{}) || !utf8.ValidString(got) || (len(body) > limit) != strings.Contains(got, "Cut here") {
			t.Fatalf("limit %d: got %d bytes with open blocks %+v, want valid UTF-8 within the limit, no open block and a note if truncated", limit, len(got), n)
		}
	}
}

func TestHugeLineIsTruncatedAtARuneBoundary(t *testing.T) {
	for offset := range 4 {
		got := truncateComment(strings.Repeat("x", offset)+strings.Repeat("🏠", 1000), 500, "")
		if !utf8.ValidString(got) || len(got) > 500 || strings.Count(got, "🏠") < 60 || !strings.Contains(got, "Cut here") {
			t.Errorf("offset %d: got %q, want valid UTF-8 of at most 500 bytes with a truncation note", offset, got)
		}
	}
}

func TestANameThatWouldBreakTheMarkerIsRefused(t *testing.T) {
	for _, name := range []string{"", "a b", "-->", "a\n", strings.Repeat("a", 65)} {
		if _, err := (StickyComment{Name: name}).render(1000); err == nil {
			t.Errorf("the name %q was accepted, want an error", name)
		}
	}
}

// fakeThread is a forge that lists fixed comments for a pull request and records the writes to them.
type fakeThread struct {
	forge
	comments []Comment
	writes   []string
}

func (*fakeThread) currentUser(context.Context) (string, error) { return "Robot", nil }

func (th *fakeThread) listComments(context.Context, int, int) ([]Comment, int, error) {
	return slices.Clone(th.comments), 0, nil
}

func (th *fakeThread) createComment(_ context.Context, _ int, body string) error {
	th.writes = append(th.writes, "write "+body)
	return nil
}

func (th *fakeThread) editComment(_ context.Context, _ int, id int64, body string) error {
	th.writes = append(th.writes, fmt.Sprintf("edit %d %s", id, body))
	return nil
}

func (th *fakeThread) deleteComment(_ context.Context, _ int, id int64) error {
	th.writes = append(th.writes, fmt.Sprintf("remove %d", id))
	return nil
}

func TestUpsertKeepsExactlyOneStickyComment(t *testing.T) {
	const marker = "<!-- quorate:plan -->\n"
	for _, c := range []struct {
		name string
		have []Comment
		want []string
	}{
		{"none yet", nil, []string{"write " + marker + "new"}},
		{"the same", []Comment{{ID: 1, Author: "robot", Body: marker + "new\r\n"}}, nil},
		{"another text", []Comment{{ID: 1, Author: "robot", Body: marker + "old"}}, []string{"edit 1 " + marker + "new"}},
		{"a copy of the marker", []Comment{{ID: 1, Author: "mallory", Body: marker + "new"}}, []string{"write " + marker + "new"}},
		{"the marker quoted", []Comment{{ID: 1, Author: "robot", Body: "> " + marker}}, []string{"write " + marker + "new"}},
		{"another comment", []Comment{{ID: 1, Author: "robot", Body: "<!-- quorate:plan-2 -->\nnew"}}, []string{"write " + marker + "new"}},
		{"two after a race", []Comment{{ID: 9, Author: "robot", Body: marker + "b"}, {ID: 4, Author: "robot", Body: marker + "a", At: time.Unix(1, 0)}},
			[]string{"edit 4 " + marker + "new", "remove 9"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			th := &fakeThread{comments: c.have}
			h := hostedRepo{address{provider: gitHubProvider{}}, th}
			if err := h.upsertComment(t.Context(), 7, StickyComment{Name: "plan", Body: "new"}); err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(c.want, th.writes); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}
