package bootfiles

import (
	"context"
	"maps"
	"regexp"
	"slices"

	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/topology"
)

// word finds what can be the name of a container image, and pinned such a name with its digest.
var (
	word   = regexp.MustCompile(`[a-z0-9][\w./:-]*`)
	pinned = regexp.MustCompile(`(` + word.String() + `)@(sha256:[0-9a-f]{64})`)
)

// render asks kops, which pins each container image to the digest that its registry has today. Here an image stays as
// the store has it, pinned or not, so that a moved tag starts no roll. Only a new image costs a request. If that fails it
// goes by its tag, as with kops, and a warning says so.
func (f Furnisher) render(ctx context.Context, version string, r request) (result rendering.Result, warnings []string, err error) {
	r.Digests, r.Mark = map[string]string{}, f.Registries != nil
	for _, file := range r.imageFiles { // of two digests of one tag the later counts: kops removes no file
		for _, match := range pinned.FindAllStringSubmatch(file.Content, -1) {
			r.Digests[match[1]] = match[2]
		}
	}
	if result, err = f.Renderer.Render(ctx, version, r.Request); err != nil || !result.Marked {
		return result, nil, err
	}
	images := newImages(result, r.imageFiles)
	pins, err := f.Registries(ctx, images)
	if err != nil {
		return result, nil, err
	}
	for _, image := range images {
		if r.Digests[image] = pins[image].Digest; pins[image].Failure != "" {
			warnings = append(warnings, "the image "+image+" is not pinned to a digest, and goes by its tag: "+pins[image].Failure)
		}
	}
	r.Mark = false
	result, err = f.Renderer.Render(ctx, version, r.Request)
	return result, warnings, err
}

// newImages are those that a rendering marks, unless the store has one by its tag in a file that marks it. Other files
// prove nothing: some repeat the manifests, where kops pins no image.
func newImages(marked rendering.Result, stored []topology.BootFile) []string {
	files := maps.Clone(marked.Files)
	for _, g := range marked.Groups {
		maps.Copy(files, g.Files)
	}
	texts, known := map[string]string{}, map[string]bool{}
	for _, file := range stored {
		texts[file.Path] = file.Content
	}
	for path, text := range files {
		for _, match := range pinned.FindAllStringSubmatch(text, -1) {
			if image := match[1]; match[2] == rendering.Placeholder && !known[image] {
				known[image] = slices.Contains(word.FindAllString(texts[path], -1), image)
			}
		}
	}
	maps.DeleteFunc(known, func(_ string, known bool) bool { return known })
	return slices.Sorted(maps.Keys(known))
}
