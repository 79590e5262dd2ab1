package image

import (
	"bytes"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
)

// object is the part of a Kubernetes StatefulSet that must match the image.
type object struct {
	Kind string `yaml:"kind"`
	Spec struct {
		Template struct {
			Spec podSpec `yaml:"spec"`
		} `yaml:"template"`
	} `yaml:"spec"`
}

type podSpec struct {
	SecurityContext struct {
		RunAsUser  int `yaml:"runAsUser"`
		RunAsGroup int `yaml:"runAsGroup"`
		FSGroup    int `yaml:"fsGroup"`
	} `yaml:"securityContext"`
	Containers []struct {
		Command []string `yaml:"command"`
		Args    []string `yaml:"args"`
		Env     []struct {
			Name  string `yaml:"name"`
			Value string `yaml:"value"`
		} `yaml:"env"`
		SecurityContext struct {
			ReadOnlyRootFilesystem bool `yaml:"readOnlyRootFilesystem"`
		} `yaml:"securityContext"`
		VolumeMounts []struct {
			MountPath string `yaml:"mountPath"`
			ReadOnly  bool   `yaml:"readOnly"`
		} `yaml:"volumeMounts"`
	} `yaml:"containers"`
}

// renderPodSpec renders the chart with the real Helm, and returns the pod spec of its StatefulSet.
func renderPodSpec(t *testing.T, flags ...string) podSpec {
	t.Helper()
	helm, err := filepath.Abs("../../bin/helm/helm")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(helm); err != nil {
		t.Fatal("this test needs Helm; run: make bin/helm/helm")
	}
	home := t.TempDir()
	cmd := exec.CommandContext(t.Context(), helm, "template", "ops", "../../charts/quorate", "--set", "repository.url=https://git.example.com/acme/clusters.git,stateStore=s3://state.example.com")
	cmd.Args = append(cmd.Args, flags...)
	cmd.Env = append(os.Environ(), "HOME="+home, "HELM_CACHE_HOME="+home, "HELM_CONFIG_HOME="+home, "HELM_DATA_HOME="+home)
	text, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	for decoder := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var o object
		if err := decoder.Decode(&o); errors.Is(err, io.EOF) {
			t.Fatal("the chart renders no StatefulSet")
		} else if err != nil {
			t.Fatal(err)
		}
		if o.Kind == "StatefulSet" {
			return o.Spec.Template.Spec
		}
	}
}

func TestChartSetsTheSourcesOfKops(t *testing.T) {
	digest := strings.Repeat("a", 64)
	args := renderPodSpec(t, "--set", "kops.sources={bundled,download},kops.mirror=https://mirror.example.com,kops.sha256={"+digest+"}").Containers[0].Args
	for _, want := range []string{"--kops-sources=bundled,download", "--kops-mirror=https://mirror.example.com", "--kops-sha256=" + digest} {
		if !slices.Contains(args, want) {
			t.Errorf("args = %v, want them to include %s", args, want)
		}
	}
}

func TestHelmChartMatchesImage(t *testing.T) {
	pod := renderPodSpec(t)
	if s := pod.SecurityContext; s.RunAsUser != User || s.RunAsGroup != User || s.FSGroup != User {
		t.Errorf("want the image's user %d as user, group and fsGroup, got %+v", User, s)
	}
	c := pod.Containers[0]
	if len(c.Command) > 0 || !slices.Contains(c.Args, "--cache-dir="+State) {
		t.Errorf("command = %v, args = %v; want no command, and the image's state directory as --cache-dir", c.Command, c.Args)
	}
	for _, e := range c.Env {
		if e.Name == "HOME" && e.Value != State {
			t.Errorf("HOME = %s, want the image's state directory", e.Value)
		}
	}
	// The root file system is read-only, so exactly the directories that the image's user may write need writable mounts.
	var writable []string
	for _, m := range c.VolumeMounts {
		if !m.ReadOnly {
			writable = append(writable, m.MountPath)
		}
	}
	slices.Sort(writable)
	if !c.SecurityContext.ReadOnlyRootFilesystem || !slices.Equal(writable, []string{"/tmp", State}) {
		t.Errorf("writable mounts = %v, want /tmp and the state directory on a read-only root file system", writable)
	}
}
