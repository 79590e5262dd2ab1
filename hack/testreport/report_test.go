package main

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestFailuresAreListedWithTheirCommands(t *testing.T) {
	const pkg = module + "/diff"
	for name, tc := range map[string]struct {
		args       string
		events     []event
		wantOutput string
		want       string
	}{
		"a subtest stands for its parents": {
			args: "-tags=integration -count=1 ./...",
			events: []event{
				{Action: "output", Test: "TestGood", Output: "fine\n"},
				{Action: "pass", Test: "TestGood"},
				{Action: "output", Test: "TestA/it's_1.2", Output: "wrong\n"},
				{Action: "fail", Test: "TestA/it's_1.2"},
				{Action: "fail", Test: "TestA"},
				{Action: "fail"},
			},
			wantOutput: "wrong\n1 passed, 1 failed, 0 skipped\n",
			want:       "FAIL ./diff TestA/it's_1.2\n     go test -tags=integration -run '^TestA$/^it'\\''s_1\\.2$' ./diff\n",
		},
		"a test that never ends": {
			args: "-race ./diff -args -seeds 5",
			events: []event{
				{Action: "output", Test: "TestA", Output: "=== RUN TestA\n"},
				{Action: "output", Test: "TestA/b", Output: "panic: test timed out\n"},
				{Action: "fail"},
			},
			wantOutput: "panic: test timed out\n0 passed, 1 failed, 0 skipped\n",
			want:       "FAIL ./diff TestA/b\n     go test -race -run '^TestA$/^b$' ./diff -args -seeds 5\n",
		},
		"a crash right after a test has passed": {
			args: "./diff",
			events: []event{
				{Action: "output", Test: "TestWaits", Output: "=== PAUSE TestWaits\n"},
				{Action: "pause", Test: "TestWaits"},
				{Action: "output", Test: "TestGood", Output: "--- PASS: TestGood (0.00s)\n"},
				{Action: "output", Test: "TestGood", Output: "fatal error: concurrent map writes\n"},
				{Action: "pass", Test: "TestGood"},
				{Action: "fail"},
			},
			wantOutput: "fatal error: concurrent map writes\n1 passed, 1 failed, 0 skipped\n",
			want:       "FAIL ./diff\n     go test ./diff\n",
		},
		"a package that does not compile, in another module": {
			args:       "-C=hack/image ./...",
			events:     []event{{Action: "build-output", Output: "undefined: x\n"}, {Action: "fail"}},
			wantOutput: "undefined: x\n0 passed, 1 failed, 0 skipped\n",
			want:       "FAIL ./diff\n     go test -C=hack/image " + pkg + "\n",
		},
	} {
		t.Run(name, func(t *testing.T) {
			var out strings.Builder
			r := newReport(&out, strings.Fields(tc.args), false)
			for _, e := range tc.events {
				e.Package = pkg
				line, _ := json.Marshal(e)
				r.add(line)
			}
			r.printTotals()
			if d := cmp.Diff([]string{tc.wantOutput, tc.want}, []string{out.String(), r.describeFailures()}); d != "" {
				t.Errorf("(-want +got):\n%s", d)
			}
		})
	}
}
