package e2e

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
)

var update = flag.Bool("update", false, "rewrite the golden files in the scripts")

// waitTimeout is how long a script waits for a condition. The default is far more than any script needs, even on a busy host.
var waitTimeout = 5 * time.Minute

// process is a program that a script started and left running.
type process struct {
	cmd  *exec.Cmd
	done chan struct{}
}

// processesKey is the key, in a script's values, of the map from names to background processes.
type processesKey struct{}

func processes(ts *testscript.TestScript) map[string]*process {
	return ts.Value(processesKey{}).(map[string]*process)
}

// startCommand is: start NAME PROGRAM ARG…
//
// It starts the program in the background, with its output in NAME.log.
func startCommand(ts *testscript.TestScript, neg bool, args []string) {
	requireUsage(ts, !neg && len(args) >= 2, "start NAME PROGRAM ARG…")
	name := args[0]
	log, err := os.OpenFile(ts.MkAbs(name+".log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	ts.Check(err)
	defer log.Close()
	p := &process{cmd: exec.Command(findScriptProgram(ts, args[1]), args[2:]...), done: make(chan struct{})}
	p.cmd.Dir, p.cmd.Env = ts.MkAbs("."), scriptEnviron(ts)
	p.cmd.Stdout, p.cmd.Stderr = log, log
	ts.Check(p.cmd.Start())
	go func() {
		defer close(p.done)
		p.cmd.Wait() // the exit code is read from ProcessState
	}()
	processes(ts)[name] = p
	ts.Defer(func() {
		if p.cmd.Process.Kill() == nil {
			<-p.done
		}
		output, _ := os.ReadFile(ts.MkAbs(name + ".log"))
		ts.Logf("[%s.log]\n%s", name, output)
	})
}

// findScriptProgram returns the path of a program in the script's PATH, which differs from the test's.
func findScriptProgram(ts *testscript.TestScript, name string) string {
	for _, folder := range filepath.SplitList(ts.Getenv("PATH")) {
		if path, err := exec.LookPath(filepath.Join(folder, name)); err == nil {
			return path
		}
	}
	ts.Fatalf("program %s not found in the script's PATH", name)
	return ""
}

// scriptEnviron returns the script's environment. testscript cannot list the variables, so this runs env.
func scriptEnviron(ts *testscript.TestScript) []string {
	ts.Check(ts.Exec("sh", "-c", "env -0 >$TMPDIR/env"))
	all := ts.ReadFile(filepath.Join(ts.Getenv("TMPDIR"), "env"))
	return strings.Split(strings.TrimSuffix(all, "\x00"), "\x00")
}

// exitsCommand is: exits CODE PROGRAM ARG…
//
// It is like exec, but requires that exit code. CI jobs depend on the exact codes.
func exitsCommand(ts *testscript.TestScript, neg bool, args []string) {
	requireUsage(ts, !neg && len(args) >= 2, "exits CODE PROGRAM ARG…")
	want, err := strconv.Atoi(args[0])
	ts.Check(err)
	code := 0
	if err := ts.Exec(args[1], args[2:]...); err != nil {
		exit, ended := errors.AsType[*exec.ExitError](err)
		if !ended {
			ts.Check(err)
		}
		code = exit.ExitCode()
	}
	if code != want {
		ts.Fatalf("exit code = %d, want %d", code, want)
	}
}

// endCommand is: end NAME TERM|INT|KILL [CODE]
//
// It signals the process, and waits until it has exited with CODE, by default 0. After KILL, the exit code is not checked.
func endCommand(ts *testscript.TestScript, neg bool, args []string) {
	signals := map[string]syscall.Signal{"TERM": syscall.SIGTERM, "INT": syscall.SIGINT, "KILL": syscall.SIGKILL}
	requireUsage(ts, !neg && (len(args) == 2 || len(args) == 3) && signals[args[1]] != 0, "end NAME TERM|INT|KILL [CODE]")
	p := processes(ts)[args[0]]
	if p == nil {
		ts.Fatalf("no process %s was started", args[0])
	}
	want := 0
	if len(args) == 3 {
		var err error
		want, err = strconv.Atoi(args[2])
		ts.Check(err)
	}
	select {
	case <-p.done:
		ts.Fatalf("%s exited before it was signaled: %s", args[0], p.cmd.ProcessState)
	default:
	}
	ts.Check(p.cmd.Process.Signal(signals[args[1]]))
	select {
	case <-p.done:
	case <-time.After(waitTimeout):
		ts.Fatalf("%s did not exit on SIG%s", args[0], args[1])
	}
	if code := p.cmd.ProcessState.ExitCode(); args[1] != "KILL" && code != want {
		ts.Fatalf("%s exited with code %d, want %d", args[0], code, want)
	}
}

// signalCommand is: signal NAME STOP|CONT
//
// It suspends or resumes the process. The process is not notified that it was suspended.
func signalCommand(ts *testscript.TestScript, neg bool, args []string) {
	signals := map[string]syscall.Signal{"STOP": syscall.SIGSTOP, "CONT": syscall.SIGCONT}
	requireUsage(ts, !neg && len(args) == 2 && signals[args[1]] != 0, "signal NAME STOP|CONT")
	ts.Check(processes(ts)[args[0]].cmd.Process.Signal(signals[args[1]]))
}

// repositoryCommand is: repository NAME
//
// It creates the bare repository NAME.git, which stands in for a Git host, and the empty clone NAME.
func repositoryCommand(ts *testscript.TestScript, neg bool, args []string) {
	requireUsage(ts, !neg && len(args) == 1, "repository NAME")
	ts.Check(ts.Exec("git", "init", "-q", "--bare", "-b", "main", args[0]+".git"))
	ts.Check(ts.Exec("git", "init", "-q", "-b", "main", args[0]))
	ts.Check(ts.Exec("git", "-C", args[0], "remote", "add", "origin", "../"+args[0]+".git"))
}

// outageCommand is: outage begin|end REPOSITORY
//
// It makes a bare repository unavailable, or available again, by renaming its HEAD file. Do not move the folder instead: a push
// in flight would recreate it, and leave a lock file in the moved folder.
func outageCommand(ts *testscript.TestScript, neg bool, args []string) {
	requireUsage(ts, !neg && len(args) == 2 && (args[0] == "begin" || args[0] == "end"), "outage begin|end REPOSITORY")
	from, to := ts.MkAbs(args[1]+"/HEAD"), ts.MkAbs(args[1]+"/HEAD.down")
	if args[0] == "end" {
		from, to = to, from
	}
	ts.Check(os.Rename(from, to))
}

// pushCommand is: push CLONE MESSAGE [FLAG…]
//
// It commits everything in the clone and pushes it to main, with flags for git push.
func pushCommand(ts *testscript.TestScript, neg bool, args []string) {
	requireUsage(ts, !neg && len(args) >= 2, "push CLONE MESSAGE [FLAG…]")
	ts.Check(ts.Exec("git", "-C", args[0], "add", "-A"))
	ts.Check(ts.Exec("git", "-C", args[0], "commit", "-q", "-m", args[1]))
	ts.Check(ts.Exec("git", append([]string{"-C", args[0], "push", "-q", "origin", "HEAD:main"}, args[2:]...)...))
}

// pageCommand is: page FILE[:SECTION,…] [PROGRAM…]
//
// It runs the sh code blocks of a page in docs/, or of some sections of it, in one shell, in order. Each command must succeed,
// but quorate plan may exit 2. make only does a dry run, because the programs are already built. PROGRAM, if given, runs the
// shell. The simulated region runs faster than it would for a reader.
func pageCommand(ts *testscript.TestScript, neg bool, args []string) {
	requireUsage(ts, !neg && len(args) >= 1, "page FILE[:SECTION,…] [PROGRAM…]")
	root, err := filepath.Abs("../..")
	ts.Check(err)
	ts.Setenv("REPOSITORY", root)

	text, err := readSections(args[0])
	ts.Check(err)
	if strings.Contains(text, "\n\n    ") {
		ts.Fatalf("%s has an indented block, which would not be run: mark it as sh", args[0])
	}
	commands := joinShellBlocks(text)
	if commands == "" {
		ts.Fatalf("%s has no commands", args[0])
	}

	script := ts.ReadFile(filepath.Join(root, "test/e2e/testdata/reader.sh")) + commands
	shell := append(args[1:], "bash", "-c", script)
	ts.Check(ts.Exec(shell[0], shell[1:]...))
}

// readSections returns the text that FILE[:SECTION,…] selects in docs/. A SECTION is the title of a second-level heading, in
// lower case and with hyphens. SECTION/-N leaves out its step "### N. …".
func readSections(selector string) (string, error) {
	file, names, hasSections := strings.Cut(selector, ":")
	page, err := os.ReadFile(filepath.Join(repositoryRoot, "docs", file))
	if err != nil || !hasSections {
		return string(page), err
	}

	sections := map[string]string{}
	for section := range strings.SplitSeq(string(page), "\n## ") {
		title, body, _ := strings.Cut(section, "\n")
		sections[strings.ReplaceAll(strings.ToLower(title), " ", "-")] = body
	}

	var text strings.Builder
	for name := range strings.SplitSeq(names, ",") {
		name, skipped, hasSkip := strings.Cut(name, "/-")
		body, exists := sections[name]
		if !exists {
			return "", fmt.Errorf("%s has no section %s", file, name)
		}
		for step := range strings.SplitSeq(body, "\n### ") {
			if !hasSkip || !strings.HasPrefix(step, skipped+". ") {
				text.WriteString(step + "\n")
			}
		}
	}
	return text.String(), nil
}

var shellBlock = regexp.MustCompile("(?ms)^```sh\n(.*?)^```$")

func joinShellBlocks(text string) (commands string) {
	for _, block := range shellBlock.FindAllStringSubmatch(text, -1) {
		commands += block[1]
	}
	return commands
}

// runbookCommands matches the commands of a runbook: sh blocks, prompts of console blocks, indented lines, and inline code that
// names the clone.
var runbookCommands = regexp.MustCompile("(?m)^```sh\n((?s:.*?))^```$|^\\$ (.+)$|^    ((?:quorate|kubectl) .+)$|`(quorate [^`]* clusters[^`]*)`")

// runbookCommand is: runbook FILE[:SECTION,…] [PLACEHOLDER VALUE]…
//
// It runs each distinct command of a page of docs/, in order, and each must succeed. kubectl and systemctl are not run: they
// address the service's host, or pods that the simulated cluster does not have.
func runbookCommand(ts *testscript.TestScript, neg bool, args []string) {
	requireUsage(ts, !neg && len(args)%2 == 1, "runbook FILE[:SECTION,…] [PLACEHOLDER VALUE]…")
	page, err := readSections(args[0])
	ts.Check(err)
	var commands []string
	for _, match := range runbookCommands.FindAllStringSubmatch(page, -1) {
		command := strings.NewReplacer(args[1:]...).Replace(strings.Join(match[1:], ""))
		if !slices.Contains(commands, command) {
			commands = append(commands, command)
		}
	}
	prelude := `set -eEo pipefail; trap 'echo "exit $?: $BASH_COMMAND" >&2' ERR
kubectl() { :; }   # TestKubectlCommandsOfTheOnCallPage in charts runs these against a real API server
systemctl() { :; } # tests have no systemd
source runbook.sh
`
	ts.Check(ts.Exec("bash", "-c", prelude+strings.Join(commands, "\n")))
}

// editCommand is: edit FILE OLD NEW
//
// It replaces every occurrence of OLD, and fails if there is none.
func editCommand(ts *testscript.TestScript, neg bool, args []string) {
	requireUsage(ts, !neg && len(args) == 3, "edit FILE OLD NEW")
	before := ts.ReadFile(args[0])
	after := strings.ReplaceAll(before, args[1], args[2])
	if before == after {
		ts.Fatalf("%s does not contain %q", args[0], args[1])
	}
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), []byte(after), 0o600))
}

func requireUsage(ts *testscript.TestScript, ok bool, line string) {
	if !ok {
		ts.Fatalf("usage: %s", line)
	}
}
