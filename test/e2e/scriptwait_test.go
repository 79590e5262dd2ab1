package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
)

// eventuallyCommand is: eventually REGEXP PROGRAM ARG…
//
// It runs the program repeatedly until its output matches. Scripts wait for conditions in this way, and do not sleep.
func eventuallyCommand(ts *testscript.TestScript, neg bool, args []string) {
	requireUsage(ts, !neg && len(args) >= 2, "eventually REGEXP PROGRAM ARG…")
	switch command := args[1:]; {
	case len(command) == 2 && command[0] == "cat":
		awaitFile(ts, args[0], command[1], 0)
	case len(command) > 2 && command[0] == "git" && command[1] == "-C" && strings.HasSuffix(command[2], ".git"):
		awaitOutput(ts, args[0], command, refFiles(command[2])...)
	default:
		awaitOutput(ts, args[0], command)
	}
}

// refFiles lists the files of a bare repository that change with each commit and each status.
func refFiles(repository string) []string {
	return []string{repository + "/refs/heads/main", repository + "/refs/notes/quorate"}
}

// watchInterval is how often a file is checked for a change.
const watchInterval = 25 * time.Millisecond

// awaitFile waits until the file matches from the offset on. It starts no process, so a script reacts to a log line at once.
func awaitFile(ts *testscript.TestScript, expression, file string, offset int) {
	pattern, err := regexp.Compile("(?m)" + expression)
	ts.Check(err)
	var text []byte
	for deadline := time.Now().Add(waitTimeout); time.Now().Before(deadline); {
		before := fileVersions(ts, file)
		text, _ = os.ReadFile(ts.MkAbs(file)) // it may not exist yet
		if found := pattern.Find(text[min(offset, len(text)):]); found != nil {
			ts.Logf("%s", found)
			return
		}
		awaitChange(ts, before, file)
	}
	ts.Fatalf("no match for %q after %s; %s contains:\n%s", expression, waitTimeout, file, text)
}

// awaitOutput runs a command until its output matches. If the output depends on files, it waits for those to change in between.
func awaitOutput(ts *testscript.TestScript, expression string, command []string, files ...string) {
	pattern, err := regexp.Compile("(?m)" + expression)
	ts.Check(err)
	program, env := findScriptProgram(ts, command[0]), scriptEnviron(ts)
	var output []byte
	pause := watchInterval // grows with each attempt, to leave CPU time for the programs under test
	for deadline := time.Now().Add(waitTimeout); time.Now().Before(deadline); {
		before := fileVersions(ts, files...)
		cmd := exec.Command(program, command[1:]...)
		cmd.Dir, cmd.Env = ts.MkAbs("."), env
		output, _ = cmd.CombinedOutput() // only the output matters, not the exit code
		if found := pattern.Find(output); found != nil {
			ts.Logf("%s", found)
			return
		}
		if len(files) > 0 {
			awaitChange(ts, before, files...)
			continue
		}
		pause = min(2*pause, 200*time.Millisecond)
		if cmd.ProcessState != nil { // a costly command runs less often
			pause = max(pause, min(20*(cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime()), time.Second))
		}
		<-time.After(pause)
	}
	ts.Fatalf("no match for %q after %s; last output of %s:\n%s", expression, waitTimeout, command[0], output)
}

// awaitChange returns when the files differ from their [fileVersions], or after two seconds at most.
func awaitChange(ts *testscript.TestScript, before string, files ...string) {
	for deadline := time.Now().Add(2 * time.Second); time.Now().Before(deadline); {
		if <-time.After(watchInterval); fileVersions(ts, files...) != before {
			return
		}
	}
}

// fileVersions describes the sizes and modification times of files.
func fileVersions(ts *testscript.TestScript, files ...string) string {
	var versions strings.Builder
	for _, file := range files {
		if info, err := os.Stat(ts.MkAbs(file)); err == nil {
			fmt.Fprintln(&versions, file, info.Size(), info.ModTime().UnixNano())
		}
	}
	return versions.String()
}
