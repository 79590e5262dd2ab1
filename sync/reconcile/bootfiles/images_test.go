package bootfiles

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/topology"
)

func TestStoredPinsCompareWholeImageNames(t *testing.T) {
	const addon = "addons/foo/a.yaml"
	pinned := map[string]string{rendering.ImageName("foo:1.2"): "sha256:abc"}
	dropped := map[string]string{}

	for _, c := range []struct {
		name, rendered, manifest string
		want                     map[string]string
	}{
		{name: "still used", rendered: "image: foo:1.2", want: pinned},
		{name: "still used with its digest", rendered: `{"image":"foo:1.2@sha256:abc"}`, want: pinned},
		{name: "still used with its registry", rendered: "image: docker.io/foo:1.2", want: pinned},
		{name: "replaced by a longer tag", rendered: "image: foo:1.23", want: dropped},
		{name: "replaced by a longer name", rendered: "image: myfoo:1.2", want: dropped},
		{name: "replaced by a mirror", rendered: "image: mirror.example.com/foo:1.2", want: dropped},

		{name: "a manifest has the digest", rendered: "image: foo:1.2", manifest: "image: foo:1.2@sha256:abc", want: dropped},
		{name: "a manifest spells it otherwise", rendered: "image: foo:1.2", manifest: "image: docker.io/foo:1.2@sha256:abc", want: pinned},
		{name: "a manifest has it for a longer name", rendered: "image: foo:1.2", manifest: "image: myfoo:1.2@sha256:abc", want: pinned},
	} {
		t.Run(c.name, func(t *testing.T) {
			req := request{
				Request:    rendering.Request{Store: map[string]string{"instancegroup/nodes": c.manifest}},
				imageFiles: []topology.BootFile{{Path: addon, Content: "image: foo:1.2@sha256:abc"}},
			}

			got := req.storedPins(map[string]string{addon: c.rendered})

			if diff := cmp.Diff(c.want, got); diff != "" {
				t.Errorf("digests (-want +got):\n%s", diff)
			}
		})
	}
}
