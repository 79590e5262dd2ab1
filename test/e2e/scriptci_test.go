package e2e

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"go.yaml.in/yaml/v4"
)

// ciJobMain is the program: cijob FILE JOB
//
// It runs the commands of a job in examples/ci, except for those that install Quorate and get credentials.
func ciJobMain() {
	data, err := os.ReadFile(filepath.Join(os.Getenv("REPOSITORY"), "examples", "ci", os.Args[1]))
	exitOnError(err)
	type job struct {
		Script []string
		Steps  []struct{ Name, Run string }
	}
	var file struct {
		Plan, Apply, Upgrade job            // GitLab CI
		Jobs                 map[string]job // GitHub Actions
	}
	exitOnError(yaml.Unmarshal(data, &file))
	name := os.Args[2]
	commands := map[string]job{"plan": file.Plan, "apply": file.Apply, "upgrade": file.Upgrade}[name].Script
	for _, step := range file.Jobs[name].Steps {
		if strings.EqualFold(step.Name, name) {
			commands = append(commands, step.Run)
		}
	}
	if len(commands) == 0 {
		exitOnError(errors.New("no such job"))
	}
	shell := exec.Command("bash", "-e", "-c", strings.Join(commands, "\n"))
	shell.Stdout, shell.Stderr = os.Stdout, os.Stderr
	exitOnError(shell.Run())
}
