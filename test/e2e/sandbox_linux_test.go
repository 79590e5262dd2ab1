package e2e

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/quorate/quorate/internal/kopsbin"
	"github.com/quorate/quorate/internal/sandbox"
	"github.com/quorate/quorate/test/framework/testprocess"
)

// The built quorate downloads a hostile kops from a mirror, and runs it on templates that list the attacks to try.
func TestHostileKopsIsConfined(t *testing.T) {
	if err := sandbox.Check(); err != nil {
		t.Skip(err)
	}
	shared, _ := os.MkdirTemp("/tmp", "hostile-kops-*") //nolint:usetesting // another user must reach it
	defer os.RemoveAll(shared)
	os.Chmod(shared, 0o755)
	quorate, hostile := filepath.Join(shared, "quorate"), filepath.Join(shared, "hostile")
	build := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-s -X main.version="+kopsbin.DefaultVersion, "-o", hostile, "../../internal/sandbox/testdata/hostile")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if err := os.WriteFile(quorate, []byte(readText(t, filepath.Join(testprocess.Quorate(t), "quorate"))), 0o755); err != nil {
		t.Fatal(err)
	}
	os.Chmod(quorate, 0o755)
	digest := fmt.Sprintf("%x", sha256.Sum256([]byte(readText(t, hostile))))
	mirror := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, ".sha256") {
			fmt.Fprintln(w, digest)
		} else {
			http.ServeFile(w, r, hostile)
		}
	}))
	defer mirror.Close()

	users := []int{os.Getuid()}
	if users[0] == 0 {
		users = append(users, 65532)
	}
	for _, user := range users {
		home := filepath.Join(shared, fmt.Sprint(user))
		secret := filepath.Join(home, "secret")
		os.MkdirAll(filepath.Join(home, "cluster"), 0o700)
		write := func(name, text string) {
			path := filepath.Join(home, name)
			os.WriteFile(path, []byte(text), 0o600)
			for ; path != shared; path = filepath.Dir(path) {
				os.Chown(path, user, -1)
			}
		}
		write("secret", "planted")
		write("cluster/quorate-template.yaml", "apiVersion: quorate.dev/v1\nkind: Template\ncluster: a.example.com\ntemplates: [attacks.txt]\n")
		escapes := fmt.Sprintf("write inside\nread %s\nwrite %[1]s\ntcp %s\nenvironment AWS_SECRET_ACCESS_KEY\nparent environ\nsignal", secret, mirror.Listener.Addr())
		for attacks, want := range map[string]string{
			escapes:      "[write:true read:false write:false tcp:false environment:false parent:false signal:false]",
			"memory 256": "exceeded the sandbox's limit on memory (512 MiB)",
			"fork":       "exceeded the sandbox's limit on processes (1)",
		} {
			write("cluster/attacks.txt", attacks)
			render := exec.Command(quorate, "render", "cluster", "--kops-sources=download", "--kops-mirror="+mirror.URL, "--kops-sha256="+digest)
			render.Dir, render.Env = home, []string{"HOME=" + home, "AWS_SECRET_ACCESS_KEY=planted"}
			if user != os.Getuid() {
				render.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(user), Gid: uint32(user)}}
			}
			if out, err := render.CombinedOutput(); !strings.Contains(string(out), want) {
				t.Errorf("user %d: want %s, got %v\n%s", user, want, err, out)
			}
		}
		if readText(t, secret) != "planted" {
			t.Errorf("user %d: the planted file was changed", user)
		}
	}
}
