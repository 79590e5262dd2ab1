package rendering

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"
	"maps"
	"regexp"
	"strings"
)

// replacePlaceholders returns kops's output with the placeholders replaced. It then updates the checksums of the changed files,
// repeatedly: user data contains the checksum of the nodeup configuration, and the bootstrap channel those of the addons.
func replacePlaceholders(files map[string]string, pairs []string) (map[string]string, error) {
	const longestChain = 4 // nodeup configuration, Karpenter's addon, bootstrap channel, and one to spare
	files = maps.Clone(files)
	for range longestChain {
		replacer := strings.NewReplacer(pairs...)
		pairs = nil
		for name, text := range files {
			changed, err := replaceInFile(text, replacer)
			if err != nil {
				return nil, fmt.Errorf("fill in the placeholders of %s: %w", name, err)
			}
			if changed != text {
				files[name] = changed
				pairs = append(pairs, checksumPairs(text, changed)...)
			}
		}

		if len(pairs) == 0 {
			break
		}
	}
	return files, nil
}

// checksumPairs returns replacement pairs from the old SHA-256 of a file to the new one. It covers hexadecimal and base64, each
// with and without the file's surrounding whitespace.
func checksumPairs(before, after string) []string {
	var pairs []string
	add := func(before, after string) {
		oldSum := sha256.Sum256([]byte(before))
		newSum := sha256.Sum256([]byte(after))
		pairs = append(pairs, hex.EncodeToString(oldSum[:]), hex.EncodeToString(newSum[:]))
		pairs = append(pairs, base64.StdEncoding.EncodeToString(oldSum[:]), base64.StdEncoding.EncodeToString(newSum[:]))
	}

	add(before, after)
	add(strings.TrimSpace(before), strings.TrimSpace(after))
	return pairs
}

// compressedUserData matches the part of user data that spec.compressUserData compresses.
var compressedUserData = regexp.MustCompile(`echo "([A-Za-z0-9+/=]+)" \| base64 -d \| gzip -d > conf/kube_env\.yaml`)

// replaceInFile applies the replacer to a text, including any compressed user data in it.
func replaceInFile(text string, replacer *strings.Replacer) (string, error) {
	text = replacer.Replace(text)
	if !strings.Contains(text, "gzip -d > conf/kube_env.yaml") {
		return text, nil
	}

	for _, match := range compressedUserData.FindAllStringSubmatch(text, -1) {
		plain, err := decompress(match[1])
		if err != nil {
			return "", fmt.Errorf("decompress the user data: %w", err)
		}

		changed := replacer.Replace(plain)
		if changed == plain {
			continue
		}

		recompressed, err := compress(changed)
		if err != nil {
			return "", fmt.Errorf("compress the user data: %w", err)
		}
		text = strings.Replace(text, match[1], recompressed, 1)
	}
	return text, nil
}

// decompress is the inverse of [compress].
func decompress(encoded string) (string, error) {
	const limit = 1 << 20 // real content has a few kilobytes

	reader, err := gzip.NewReader(base64.NewDecoder(base64.StdEncoding, strings.NewReader(encoded)))
	if err != nil {
		return "", err
	}
	plain, err := io.ReadAll(io.LimitReader(reader, limit))
	if err != nil {
		return "", err
	}
	return string(plain), nil
}

// compress returns text as gzip in base64. It writes, flushes and closes as kops does, so that the bytes are the same.
func compress(text string) (string, error) {
	var compressed bytes.Buffer
	writer := gzip.NewWriter(&compressed)
	if _, err := io.WriteString(writer, text); err != nil {
		return "", err
	}
	if err := writer.Flush(); err != nil {
		return "", err
	}
	if err := writer.Close(); err != nil {
		return "", err
	}
	return base64.StdEncoding.EncodeToString(compressed.Bytes()), nil
}
