package rendering_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/sim/testprocess"
)

func programs(t testing.TB) string {
	return filepath.Dir(testprocess.Built(t, "quorate-kops", "build"))
}

// image is the one that the example names.
const image = "099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20251001"

// example is what is asked for the HA example before anything of it exists.
func example() rendering.Request {
	return rendering.Request{
		Manifests:  strings.Split(string(examples.HA), "\n---\n"),
		StateStore: "s3://state",
		Account:    rendering.Account{ID: "123456789012", Partition: "aws", Region: "us-east-1", Zones: []string{"us-east-1a", "us-east-1b", "us-east-1c"}},
		HostedZone: rendering.HostedZone{ID: "Z1", Name: "example.com"},
		Images:     map[string]rendering.Image{image: {ID: "ami-1", Architecture: "x86_64", RootDevice: "/dev/sda1"}},
	}
}

// published answers for every checksum.
func published(context.Context, string) (string, error) {
	return strings.Repeat("0123456789abcdef", 4), nil
}

func TestKopsIsAskedTheSameOnlyOnce(t *testing.T) {
	cache := t.TempDir()
	first, err := rendering.New(programs(t), cache, published).Render(t.Context(), "", example())
	if err != nil {
		t.Fatal(err)
	}
	if len(first.Groups) != 4 || len(first.Problems) > 0 {
		t.Fatalf("%d groups, want 4; problems: %v", len(first.Groups), first.Problems)
	}
	// What the next one finds on disk is another answer than kops would give.
	kept, err := filepath.Glob(filepath.Join(cache, "*.json"))
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range kept {
		if strings.HasPrefix(filepath.Base(path), "checksums-") {
			continue
		}
		if err := os.WriteFile(path, []byte(`{"kopsVersion": "from disk"}`), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	restarted := rendering.New(programs(t), cache, published)
	if again, err := restarted.Render(t.Context(), "", example()); err != nil || again.KopsVersion != "from disk" {
		t.Errorf("the same request is rendered again: %v", err)
	}
	for _, path := range kept {
		if err := os.Truncate(path, 10); err != nil {
			t.Fatal(err)
		}
	}
	if again, err := rendering.New(programs(t), cache, published).Render(t.Context(), "", example()); err != nil || len(again.Groups) != 4 {
		t.Errorf("a damaged answer is not rendered again: %v", err)
	}
	other := example()
	other.Account.ID = "210987654321"
	if again, err := restarted.Render(t.Context(), "", other); err != nil || again.KopsVersion == "from disk" {
		t.Errorf("another request is answered from disk: %v", err)
	}
}

func TestKopsSaysWhatItHasAgainstManifests(t *testing.T) {
	broken := example()
	broken.Manifests[0] = strings.Replace(broken.Manifests[0], "kubernetesVersion: ", "kubernetesVersion: not-", 1)
	result, err := rendering.New(programs(t), "", published).Render(t.Context(), "", broken)
	if err != nil || len(result.Problems) == 0 {
		t.Errorf("no problem with a Kubernetes version that is none: %v", err)
	}
}

func BenchmarkRender(b *testing.B) {
	r := rendering.New(programs(b), "", published)
	for b.Loop() {
		if _, err := r.Render(b.Context(), "", example()); err != nil {
			b.Fatal(err)
		}
	}
}

// `quorate sim` publishes what its instances download, so that whoever tries Quorate needs no internet.
func TestARegionOfItsOwnIsAskedForChecksumsFirst(t *testing.T) {
	sum := strings.Repeat("0123456789abcdef", 4)
	region := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/_published/artifacts.k8s.io/binaries/kops/1.36.2/linux/amd64/nodeup.sha256" {
			_, _ = io.WriteString(w, sum)
			return
		}
		_, _ = io.WriteString(w, "<Error>this is no bucket</Error>")
	}))
	t.Cleanup(region.Close)
	fetch := rendering.Checksums(region.URL)
	text, err := fetch(t.Context(), "https://artifacts.k8s.io/binaries/kops/1.36.2/linux/amd64/nodeup.sha256")
	if text != sum || err != nil {
		t.Errorf("%q, %v", text, err)
	}
	if text, err := fetch(t.Context(), "https://example.com/nodeup.sha256"); err == nil || text != "" {
		t.Errorf("a host that nobody allowed: %q", text)
	}
}

// A proxy answers with a page of its own, and calls it a success.
func TestWhatIsNoChecksumIsNeitherKeptNorBelieved(t *testing.T) {
	const page = "<html>Sign in</html>"
	cache := t.TempDir()
	for _, body := range []string{page, ""} {
		proxy := func(context.Context, string) (string, error) { return body, nil }
		result, err := rendering.New(programs(t), cache, proxy).Render(t.Context(), "", example())
		if err == nil || !strings.Contains(err.Error(), "the answer is no checksum") {
			t.Errorf("%q: the error is %v, and the author is told %v", body, err, result.Problems)
		}
	}
	render := func(when string) {
		if result, err := rendering.New(programs(t), cache, published).Render(t.Context(), "", example()); err != nil || len(result.Problems) > 0 {
			t.Fatalf("%s: %v, %v", when, err, result.Problems)
		}
	}
	render("without the proxy")
	kept, _ := filepath.Glob(filepath.Join(cache, "checksums-*"))
	data, err := os.ReadFile(kept[0])
	if err != nil {
		t.Fatal(err)
	}
	sum, _ := published(t.Context(), "")
	if err := os.WriteFile(kept[0], []byte(strings.ReplaceAll(string(data), sum, page)), 0o600); err != nil {
		t.Fatal(err)
	}
	render("with the page on disk")
}
