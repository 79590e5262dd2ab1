package systemd

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorate/quorate/test/framework/testprocess"
)

const unit = "quorate.service"

// execStart returns the unit's command line, with the variables of the environment file and of systemd expanded.
func execStart(t *testing.T) []string {
	t.Helper()
	text, err := os.ReadFile(unit)
	if err != nil {
		t.Fatal(err)
	}
	_, command, found := strings.Cut(strings.ReplaceAll(string(text), "\\\n", " "), "\nExecStart=")
	if !found {
		t.Fatal("the unit has no ExecStart")
	}
	command, _, _ = strings.Cut(command, "\n")
	variables := map[string]string{"STATE_DIRECTORY": "/var/lib/quorate", "CREDENTIALS_DIRECTORY": "/run/credentials/quorate.service"}
	env, err := os.ReadFile("quorate.env")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(env)) {
		if name, value, is := strings.Cut(strings.TrimSpace(line), "="); is && !strings.HasPrefix(name, "#") {
			variables[name] = value
		}
	}
	return strings.Fields(os.Expand(command, func(name string) string {
		value, known := variables[name]
		if !known {
			t.Errorf("ExecStart uses %s, which neither quorate.env nor systemd sets", name)
		}
		return value
	}))
}

// With --help appended, quorate parses the arguments and does nothing else.
func TestQuorateAcceptsTheArgumentsOfTheUnit(t *testing.T) {
	command := execStart(t)
	if command[0] != "/usr/local/bin/quorate" || len(command) < 6 {
		t.Fatalf("ExecStart = %v, want /usr/local/bin/quorate with at least 5 arguments", command)
	}
	quorate := filepath.Join(testprocess.Quorate(t), "quorate")
	if out, err := exec.CommandContext(t.Context(), quorate, append(command[1:], "--help")...).CombinedOutput(); err != nil {
		t.Errorf("quorate rejects the arguments of the unit: %v\n%s", err, out)
	}
}

func TestNoSecretIsInTheEnvironment(t *testing.T) {
	text, err := os.ReadFile("quorate.env")
	if err != nil {
		t.Fatal(err)
	}
	for _, secret := range []string{"TOKEN", "SECRET", "PASSWORD", "QUORATE_NOTIFY"} {
		if strings.Contains(string(text), secret) {
			t.Errorf("%s is in the environment of the service, which every user on the host may read", secret)
		}
	}
}
