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

// render asks kops, which pins each container image to the digest that its registry has today. Here an image stays as
// the store has it, pinned or not, so that a moved tag starts no roll. Only a new image costs a request. If that fails it
// goes by its tag, as with kops, and a warning says so.
func (f Furnisher) render(ctx context.Context, version string, r request) (result rendering.Result, warnings []string, err error) {
	r.Mark = f.Registries != nil || slices.ContainsFunc(r.imageFiles, func(s topology.BootFile) bool { return strings.Contains(s.Content, "@sha256:") })
	if result, err = f.Renderer.Render(ctx, version, r.Request); err != nil || !result.Marked {
		return result, nil, err
	}
	var fresh []string
	if r.Digests, fresh = r.storedPins(result); f.Registries != nil {
		pins, err := f.Registries(ctx, fresh)
		if err != nil {
			return result, nil, err
		}
		for _, image := range fresh {
			if r.Digests[image] = pins[image].Digest; pins[image].Failure != "" {
				warnings = append(warnings, "the image "+image+" is not pinned to a digest, and goes by its tag: "+pins[image].Failure)
			}
		}
	}
	r.Mark = false
	result, err = f.Renderer.Render(ctx, version, r.Request)
	return result, warnings, err
}

// storedPins gives the digests of the marked images that the store has, empty for one that goes by its tag, and names the
// others. Files also repeat the manifests, and a hook of one group must not choose the image of another. So a file counts
// only for the images that it marks, and a digest only if it is the only one there and no stored manifest has it.
func (r request) storedPins(marked rendering.Result) (digests map[string]string, fresh []string) {
	files, stored := maps.Clone(marked.Files), maps.Clone(r.Store)
	for _, g := range marked.Groups {
		maps.Copy(files, g.Files)
	}
	maps.DeleteFunc(stored, func(path, _ string) bool { return strings.HasPrefix(path, "igconfig/") })
	manifests := strings.Join(slices.Collect(maps.Values(stored)), "\n")
	digests = map[string]string{}
	for _, file := range r.imageFiles { // of two files the later counts
		images := markedIn(files[file.Path])
		if len(images) == 0 {
			continue
		}
		has := wordsOf(file.Content, images)
		for _, image := range images {
			pins := slices.DeleteFunc(slices.Clone(has), func(w string) bool { return !strings.HasPrefix(w, image+"@") || strings.Contains(manifests, w) })
			if len(pins) == 1 {
				digests[image] = strings.TrimPrefix(pins[0], image+"@")
			} else if _, known := digests[image]; !known && slices.Contains(has, image) {
				digests[image] = ""
			}
		}
	}
	all := markedIn(strings.Join(slices.Collect(maps.Values(files)), "\n"))
	return digests, slices.DeleteFunc(all, func(image string) bool { _, known := digests[image]; return known })
}

// markedIn are the images that have the placeholder in a text, sorted.
func markedIn(text string) (images []string) {
	parts := strings.Split(text, "@"+rendering.Placeholder)
	for _, before := range parts[:len(parts)-1] {
		images = append(images, before[strings.LastIndexFunc(before, partsWords)+1:])
	}
	slices.Sort(images)
	return slices.Compact(images)
}

// wordsOf are the spellings of the images in a text, with a digest or without.
func wordsOf(text string, images []string) []string {
	words := slices.DeleteFunc(strings.FieldsFunc(text, partsWords), func(w string) bool {
		image, _, _ := strings.Cut(w, "@")
		return !slices.Contains(images, image)
	})
	slices.Sort(words)
	return slices.Compact(words)
}

func partsWords(c rune) bool {
	return !unicode.IsLetter(c) && !unicode.IsDigit(c) && !strings.ContainsRune("_./:-@", c)
}
