package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/quorate/quorate/test/framework/testprocess"
)

// annotateCommand is: annotate FILE OBJECT KEY=VALUE|KEY-…
//
// Like kubectl annotate, it sets or removes annotations of the Cluster or InstanceGroup of that name.
func annotateCommand(ts *testscript.TestScript, neg bool, args []string) {
	requireUsage(ts, !neg && len(args) >= 3, "annotate FILE OBJECT KEY=VALUE|KEY-…")
	text := ts.ReadFile(args[0])
	name, annotations := `  name: `+regexp.QuoteMeta(args[1])+`\n`, `  annotations:\n(?:    .*\n)*`
	at := regexp.MustCompile(`(?m)^(` + annotations + `)(?:  .*\n)*?` + name).FindStringSubmatchIndex(text) // kops sorts keys
	if at == nil {
		at = regexp.MustCompile(`(?m)^` + name + `((?:` + annotations + `)?)`).FindStringSubmatchIndex(text)
	}
	if at == nil {
		ts.Fatalf("%s has no object %s", args[0], args[1])
	}
	lines := strings.TrimPrefix(text[at[2]:at[3]], "  annotations:\n")
	for _, change := range args[2:] {
		key, value, set := strings.Cut(change, "=")
		lines = regexp.MustCompile(`(?m)^    `+regexp.QuoteMeta(strings.TrimSuffix(key, "-"))+`: .*\n`).ReplaceAllString(lines, "")
		if set {
			lines += fmt.Sprintf("    %s: %q\n", key, value)
		}
	}
	if lines != "" {
		lines = "  annotations:\n" + lines
	}
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), []byte(text[:at[2]]+lines+text[at[3]:]), 0o600))
}

// awaitCommand is: await REGEXP
//
// It waits until the statuses of the head of clusters.git match. It writes them to the file statuses, and to stdout.
func awaitCommand(ts *testscript.TestScript, neg bool, args []string) {
	requireUsage(ts, !neg && len(args) == 1, "await REGEXP")
	awaitOutput(ts, args[0], []string{"sh", "-c", "git -C clusters.git notes --ref=quorate show main | tee statuses"}, refFiles("clusters.git")...)
	fmt.Fprint(ts.Stdout(), ts.ReadFile("statuses"))
}

// captureCommand is: capture VARIABLE REGEXP PROGRAM ARG…
//
// It waits until the program's output matches, and sets the variable to the first group.
func captureCommand(ts *testscript.TestScript, neg bool, args []string) {
	requireUsage(ts, !neg && len(args) >= 3, "capture VARIABLE REGEXP PROGRAM ARG…")
	eventuallyCommand(ts, false, append([]string{args[1], "sh", "-c", `"$@" | tee $TMPDIR/captured`, "sh"}, args[2:]...))
	learnCommand(ts, false, []string{args[0], args[1], filepath.Join(ts.Getenv("TMPDIR"), "captured")})
}

// reconcilesCommand is: reconciles NAME COUNT
//
// It waits until the service has finished COUNT more reconciles. Use it before asserting that something did not happen.
func reconcilesCommand(ts *testscript.TestScript, neg bool, args []string) {
	requireUsage(ts, !neg && len(args) == 2, "reconciles NAME COUNT")
	log := args[0] + ".log"
	awaitFile(ts, `(msg=reconciled (?s:.*?)){`+args[1]+`}`, log, len(ts.ReadFile(log)))
}

// alertsCommand is: alerts FILE
//
// It prints the chart's alerts that fire if /metrics returns the file's content for two hours.
func alertsCommand(ts *testscript.TestScript, neg bool, args []string) {
	requireUsage(ts, !neg && len(args) == 1, "alerts FILE")
	_, metrics, _ := strings.Cut(ts.ReadFile(args[0]), "\n") // skip the status line that get prints
	var recording strings.Builder
	for minute := range int64(120) {
		fmt.Fprintf(&recording, "# scrape %d service\n%s", time.Now().Unix()+60*minute, metrics)
	}
	firing := exec.Command(testprocess.Path("prometheus/firing"), filepath.Join(repositoryRoot, "charts/quorate/rules.yaml"))
	firing.Stdin, firing.Stdout, firing.Stderr = strings.NewReader(recording.String()), ts.Stdout(), ts.Stderr()
	ts.Check(firing.Run())
}
