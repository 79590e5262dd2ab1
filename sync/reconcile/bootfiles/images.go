package bootfiles

import (
	"context"
	"maps"
	"slices"
	"strings"
	"unicode"

	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/topology"
)

// render runs kops, which pins each container image to the digest that its registry has today. Here an image stays as
// the store has it, pinned or not, so that a moved tag starts no rollout. Only a new image costs a request. If that fails it
// goes by its tag, as with kops, and a warning says so.
func (f Furnisher) render(ctx context.Context, version string, r request) (result rendering.Result, warnings []string, err error) {
	r.Registries = f.Registries
	r.Digests = f.guessPins(r)
	if result, err = f.Renderer.Render(ctx, version, r.Request); err != nil || len(result.Pins) == 0 {
		return result, nil, err
	}
	files := maps.Clone(result.Files)
	for _, g := range result.Groups {
		maps.Copy(files, g.Files)
	}
	confirmed := r.storedPins(files)
	differs := func(image string) bool {
		before, guessed := r.Digests[image]
		after, known := confirmed[image]
		return before != after || guessed != known
	}
	if slices.ContainsFunc(slices.Collect(maps.Keys(result.Pins)), differs) {
		r.Digests = confirmed
		result, err = f.Renderer.Render(ctx, version, r.Request)
	}
	for _, image := range slices.Sorted(maps.Keys(result.Pins)) {
		if failure := result.Pins[image].Failure; failure != "" {
			warnings = append(warnings, "the image "+image+" is not pinned to a digest, so its tag is used: "+failure)
		}
	}
	return result, warnings, err
}

// guessPins takes every image in the store for one that is still used. It is nil if kops is not to look up digests at all.
func (f Furnisher) guessPins(r request) map[string]string {
	hasPins := slices.ContainsFunc(r.imageFiles, func(s topology.BootFile) bool { return strings.Contains(s.Content, "@sha256:") })
	if !hasPins && f.Registries == nil {
		return nil
	}
	return r.storedPins(nil)
}

// storedPins returns the digests of the images in the store, by [rendering.ImageName]; empty for one that goes by its tag.
//
// Files also repeat the manifests, and a hook of one group must not choose the image of another. So a digest counts only if it is
// the only one in its file and no stored manifest has it. Given the rendered files, a stored file counts only for the images that it
// still has.
func (r request) storedPins(rendered map[string]string) map[string]string {
	stored := maps.Clone(r.Store)
	maps.DeleteFunc(stored, func(path, _ string) bool { return strings.HasPrefix(path, "igconfig/") })
	manifests := strings.Join(slices.Collect(maps.Values(stored)), "\n")
	digests := map[string]string{}
	for _, file := range r.imageFiles { // of two files the later counts
		for image, pins := range imagesIn(file.Content) {
			name := rendering.ImageName(image)
			if name == "" || rendered != nil && !strings.Contains(rendered[file.Path], image) {
				continue
			}
			byTag := slices.Contains(pins, "")
			pins = slices.DeleteFunc(pins, func(pin string) bool { return pin == "" || strings.Contains(manifests, image+"@"+pin) })
			if _, known := digests[name]; len(pins) == 1 {
				digests[name] = pins[0]
			} else if byTag && !known {
				digests[name] = ""
			}
		}
	}
	return digests
}

// imagesIn finds the words of the form NAME:TAG and NAME:TAG@DIGEST, and returns the distinct digests of each; "" stands for none.
func imagesIn(text string) map[string][]string {
	images := map[string][]string{}
	for word := range strings.FieldsFuncSeq(text, separatesWords) {
		image, digest, _ := strings.Cut(word, "@")
		if strings.Contains(strings.Trim(image, ":"), ":") && !slices.Contains(images[image], digest) {
			image = strings.Clone(image)
			digest = strings.Clone(digest) // a cached rendering must not keep the whole file in memory
			images[image] = append(images[image], digest)
		}
	}
	return images
}

func separatesWords(c rune) bool {
	return !unicode.IsLetter(c) && !unicode.IsDigit(c) && !strings.ContainsRune("_./:-@", c)
}
