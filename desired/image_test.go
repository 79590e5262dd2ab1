package desired

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/topology"
)

// buildWithoutImage builds the valid manifest with a group nodes that has an instance type and no image.
func buildWithoutImage(t *testing.T, instanceType string) Cluster {
	t.Helper()

	const withImage = "  image: ami-0123456789abcdef0\n  machineType: t3.medium\n  minSize: 3\n"
	clusters, problems := buildEdited(t, edit{withImage, "  machineType: " + instanceType + "\n  minSize: 3\n"})
	if len(clusters) != 1 || len(problems) != 1 || problems[0].Severity != Warning {
		t.Fatalf("want one cluster with one warning, got:\n%s", listProblems(problems))
	}
	return clusters[0]
}

func TestGroupWithoutImageGetsTheKopsDefaultImage(t *testing.T) {
	for _, c := range []struct{ architecture, instanceType string }{
		{architecture: "amd64", instanceType: "m5.large"},
		{architecture: "arm64", instanceType: "m7g.large"},
	} {
		t.Run(c.architecture, func(t *testing.T) {
			rendered := renderWithKops(t, buildWithoutImage(t, c.instanceType))

			// The date of the image follows, which changes with kops's channel.
			want := "099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-" + c.architecture + "-server-"
			if got := findLaunchTemplate(t, rendered, "nodes.k.example.com").Image; !strings.HasPrefix(got, want) {
				t.Errorf("image = %s, want one that begins with %s", got, want)
			}
		})
	}
}

// Otherwise a newer default image would replace instances.
func TestAPinnedImageTakesPrecedenceOverTheDefault(t *testing.T) {
	cluster := buildWithoutImage(t, "m5.large")
	request := ImageRequest{Template: topology.LaunchTemplate{Name: "nodes.k.example.com"}.Ref()}
	pinned := cluster.WithImages([]ResolvedImage{{ImageRequest: request, AMI: "ami-1", Image: "ami-1"}})

	if got := findLaunchTemplate(t, renderWithKops(t, pinned), "nodes.k.example.com").Image; got != "ami-1" {
		t.Errorf("image = %s, want the pinned ami-1", got)
	}
	if pinned.Digest != cluster.Digest {
		t.Error("pinning an image has changed the digest")
	}
}

func findLaunchTemplate(t *testing.T, c Cluster, name string) topology.LaunchTemplate {
	t.Helper()
	found, ok := topology.Find[topology.LaunchTemplate](c.Topology, topology.Ref{Kind: topology.KindLaunchTemplate, Name: name})
	if !ok {
		t.Fatalf("there is no launch template %s", name)
	}
	return found
}
