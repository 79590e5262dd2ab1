package topology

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

// BootHash returns the hash of the nodeup configuration that the user data expects, or "" if it has none, as for bastions.
func (t LaunchTemplate) BootHash() string {
	if found := configHashLine.FindStringSubmatch(t.expandUserData()); found != nil {
		return found[1]
	}
	return ""
}

// UserDataWithoutHash returns the user data, decompressed and without [LaunchTemplate.BootHash]. It is only fit for comparisons.
func (t LaunchTemplate) UserDataWithoutHash() string {
	return configHashLine.ReplaceAllString(t.expandUserData(), "")
}

func (t LaunchTemplate) expandUserData() string {
	return gzipBase64.ReplaceAllStringFunc(t.UserData, decompressBase64)
}

// decompressBase64 decodes and decompresses text into lines of their own. It returns text itself if that fails.
func decompressBase64(text string) string {
	compressed := base64.NewDecoder(base64.StdEncoding, strings.NewReader(text))
	reader, err := gzip.NewReader(compressed)
	if err != nil {
		return text
	}

	document, err := io.ReadAll(io.LimitReader(reader, maxDecompressedSize))
	if err != nil || len(document) == maxDecompressedSize {
		return text
	}
	return "\n" + string(document) + "\n"
}
