package actual

import (
	"compress/gzip"
	"encoding/base64"
	"io"
	"regexp"
	"strings"
)

var (
	// configHashLine matches the hash of the nodeup configuration in kops's user data.
	configHashLine = regexp.MustCompile(`(?m)^NodeupConfigHash: (\S+)\s*$`)
	// gzipBase64 matches the base64-encoded gzip data that has the hash if the manifest sets spec.compressUserData.
	gzipBase64 = regexp.MustCompile(`H4sI[A-Za-z0-9+/]+=*`)
)

// maxDecompressedSize limits decompression. It is far above EC2's size limit for user data.
const maxDecompressedSize = 1 << 20

// bootHash returns the hash of the nodeup configuration that the user data expects, or "" if it has none, as for bastions.
func bootHash(userData string) string {
	if text := gzipBase64.FindString(userData); text != "" {
		userData = decompressBase64(text)
	}
	if found := configHashLine.FindStringSubmatch(userData); found != nil {
		return found[1]
	}
	return ""
}

// decompressBase64 decodes and decompresses text. On an error, it returns what it has read so far.
func decompressBase64(text string) string {
	compressed := base64.NewDecoder(base64.StdEncoding, strings.NewReader(text))
	reader, err := gzip.NewReader(compressed)
	if err != nil {
		return ""
	}
	document, _ := io.ReadAll(io.LimitReader(reader, maxDecompressedSize))
	return string(document)
}
