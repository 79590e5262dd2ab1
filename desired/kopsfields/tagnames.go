package kopsfields

import (
	"bytes"
	"maps"
	"os"
	"regexp"
	"slices"
)

// jsonTag captures the name at the start of the text that follows `json:"` in a struct tag.
var jsonTag = regexp.MustCompile(`^([a-zA-Z][A-Za-z0-9_-]*)[",]`)

// extractJSONTagNames returns the names in the json struct tags of a Go binary, sorted. For kops, they are its field names
// among thousands of others. They are only used for suggestions, so read errors are ignored.
func extractJSONTagNames(program string) []string {
	// The blocks overlap, so that a tag on the border between two is still read whole.
	const (
		blockBytes   = 1 << 20
		overlapBytes = 128
	)

	file, err := os.Open(program)
	if err != nil {
		return nil
	}
	defer file.Close()

	names := map[string]bool{}
	block := make([]byte, blockBytes+overlapBytes)
	for offset := int64(0); ; offset += blockBytes {
		// The last block is short, and comes with an error.
		n, err := file.ReadAt(block, offset)
		for _, tag := range bytes.Split(block[:n], []byte(`json:"`))[1:] {
			if match := jsonTag.FindSubmatch(tag[:min(len(tag), overlapBytes)]); match != nil {
				names[string(match[1])] = true
			}
		}
		if err != nil {
			return slices.Sorted(maps.Keys(names))
		}
	}
}
