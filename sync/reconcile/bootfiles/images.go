package bootfiles

import (
	"context"
	"maps"
	"slices"
	"strings"
	"unicode"

	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/topology"
)

// renderWithPins runs kops, but keeps each container image as the state store has it, with or without a digest. kops alone would
// pin every image to its current digest, so a moved tag would start a rollout. Only a new image is resolved in its registry. If
// that fails, its tag is used, as in kops.
func (f TopologyBuilder) renderWithPins(ctx context.Context, version string, req request) (rendering.Result, error) {
	req.Registries = f.Registries
	req.Digests = f.guessPins(req)

	result, err := f.Renderer.Render(ctx, version, req.Request)
	if err != nil {
		return rendering.Result{}, err
	}
	if len(result.Pins) == 0 {
		return result, nil
	}

	// Only the rendered files show which stored images are still used. If the guess was wrong, kops must run again.
	files := maps.Clone(result.Files)
	for _, g := range result.Groups {
		maps.Copy(files, g.Files)
	}
	confirmed := req.storedPins(files)

	differs := func(image string) bool {
		before, guessed := req.Digests[image]
		after, known := confirmed[image]
		return before != after || guessed != known
	}
	if !slices.ContainsFunc(slices.Collect(maps.Keys(result.Pins)), differs) {
		return result, nil
	}

	req.Digests = confirmed
	return f.Renderer.Render(ctx, version, req.Request)
}

// warnOfUnpinnedImages returns a warning for each container image that could not be resolved in its registry.
func warnOfUnpinnedImages(result rendering.Result) []string {
	var warnings []string
	for _, image := range slices.Sorted(maps.Keys(result.Pins)) {
		if failure := result.Pins[image].Failure; failure != "" {
			warnings = append(warnings, "the image "+image+" is not pinned to a digest, so its tag is used: "+failure)
		}
	}
	return warnings
}

// guessPins returns the container image digests found in the state store, on the assumption that every image in the store is
// still used. It returns nil if kops should not resolve digests at all.
func (f TopologyBuilder) guessPins(req request) map[string]string {
	hasPins := slices.ContainsFunc(req.imageFiles, func(file topology.BootFile) bool { return strings.Contains(file.Content, "@sha256:") })
	if !hasPins && f.Registries == nil {
		return nil
	}
	return req.storedPins(nil)
}

// storedPins returns the digests of the images in the store, by normalized image name. An image that is used by tag maps to "".
//
// Stored files also repeat parts of the manifests, and one group's hook must not choose the image of another group. A digest
// therefore counts only if it is the image's only digest in its file, and no stored manifest has it. If rendered is not nil, a
// stored file counts only for the images that its rendered version still has.
func (r request) storedPins(rendered map[string]string) map[string]string {
	stored := maps.Clone(r.Store)
	maps.DeleteFunc(stored, func(path, _ string) bool { return strings.HasPrefix(path, "igconfig/") })
	inManifests := imagesIn(strings.Join(slices.Collect(maps.Values(stored)), "\n"))

	digests := map[string]string{}
	for _, file := range r.imageFiles { // later files take precedence
		stillUsed := map[string]bool{}
		for image := range imagesIn(rendered[file.Path]) {
			stillUsed[rendering.ImageName(image)] = true
		}

		for image, pins := range imagesIn(file.Content) {
			name := rendering.ImageName(image)
			if name == "" || (rendered != nil && !stillUsed[name]) {
				continue
			}

			byTag := slices.Contains(pins, "")
			pins = slices.DeleteFunc(pins, func(pin string) bool { return pin == "" || slices.Contains(inManifests[image], pin) })
			if _, known := digests[name]; len(pins) == 1 {
				digests[name] = pins[0]
			} else if byTag && !known {
				digests[name] = ""
			}
		}
	}
	return digests
}

// imagesIn finds the words of the form NAME:TAG and NAME:TAG@DIGEST, and returns the distinct digests of each image. A
// word without a digest adds "". Only whole words count: foo:1.2 is neither in foo:1.23 nor in myfoo:1.2.
func imagesIn(text string) map[string][]string {
	images := map[string][]string{}
	for word := range strings.FieldsFuncSeq(text, separatesWords) {
		image, digest, _ := strings.Cut(word, "@")
		if strings.Contains(strings.Trim(image, ":"), ":") && !slices.Contains(images[image], digest) {
			// A cached rendering must not keep the whole file in memory.
			image = strings.Clone(image)
			images[image] = append(images[image], strings.Clone(digest))
		}
	}
	return images
}

func separatesWords(c rune) bool {
	return !unicode.IsLetter(c) && !unicode.IsDigit(c) && !strings.ContainsRune("_./:-@", c)
}
