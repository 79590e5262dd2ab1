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

	"github.com/quorate/quorate/internal/topology"
)

const (
	// placeholder is part of every name that kops is given in place of a real one.
	placeholder = "quorate-placeholder"
	// secretPlaceholder begins the values that are replaced with credentials. A manifest must not contain it.
	secretPlaceholder = placeholder + "-secret"
	// s3EndpointHost replaces the host of an S3-compatible endpoint outside AWS.
	s3EndpointHost = "s3." + secretPlaceholder + ".invalid"
	// mirrorPlaceholder replaces [job.loopbackMirror].
	mirrorPlaceholder = "https://mirror." + placeholder + ".invalid"
	// channelPlaceholder replaces [job.loopbackChannel].
	channelPlaceholder = "https://channel." + placeholder + ".invalid"
)

// envPlaceholders replace the environment variables that kops copies into the boot configuration but must not see.
var envPlaceholders = map[string]string{
	"S3_ENDPOINT":          "https://" + s3EndpointHost,
	"S3_ACCESS_KEY_ID":     secretPlaceholder + "-id",
	"S3_SECRET_ACCESS_KEY": secretPlaceholder + "-key",
}

// loopbackOrigin matches the scheme, host and port of a URL on this host.
var loopbackOrigin = regexp.MustCompile(`^https?://(localhost|127(\.\d+){3}|\[::1\])(:\d+)?`)

// loopbackMirror returns the scheme and host of KOPS_BASE_URL if it is a loopback address, and otherwise "". For such an address,
// kops would bypass the proxy that answers all its requests.
func (j *job) loopbackMirror() string {
	return loopbackOrigin.FindString(j.request.Environment["KOPS_BASE_URL"])
}

// loopbackChannel returns the scheme and host of spec.channel if it is a loopback address, and otherwise "". kops would bypass
// the proxy for such an address, and retry for seven seconds.
func (j *job) loopbackChannel() string {
	return loopbackOrigin.FindString(j.documents.cluster.mapField("spec").stringField("channel"))
}

// releaseSuffix matches a version at the end of a URL, as in /v1.36.2/, and captures the text on either side of its numbers.
var releaseSuffix = regexp.MustCompile(`(/v?)\d+\.\d+\.\d+(/?)$`)

// baseURL returns KOPS_BASE_URL with the version at its end set to the job's kops version. kops takes that suffix for its own
// version, and would otherwise give nodes the nodeup of another version.
func (j *job) baseURL() string {
	url := releaseSuffix.ReplaceAllString(j.request.Environment["KOPS_BASE_URL"], "${1}"+j.kops.Version+"${2}")
	return loopbackOrigin.ReplaceAllString(url, mirrorPlaceholder)
}

// placeholderPairs returns each placeholder followed by its real value, as strings.NewReplacer expects.
func (j *job) placeholderPairs() []string {
	pairs := []string{
		natInstanceAlias, "",
		mirrorPlaceholder, j.loopbackMirror(),
		channelPlaceholder, j.loopbackChannel(),
	}
	for name, placeholder := range envPlaceholders {
		if value := j.request.Environment[name]; value != "" {
			pairs = append(pairs, placeholder, value)
		}
	}

	// kops gives instances the digest of the encryption config. The request has only that digest, not the secret.
	if digest := j.request.Store[topology.EncryptionConfig]; digest != "" {
		sum := sha256.Sum256([]byte(secretPlaceholder))
		pairs = append(pairs, base64.URLEncoding.EncodeToString(sum[:]), digest)
	}
	return pairs
}

// natInstance matches a route to a NAT instance, in a manifest that kops has formatted.
var natInstance = regexp.MustCompile(`(?m)^([ -]+(?:egress|target): )(i-[0-9a-z]+)$`)

// natInstanceAlias is a prefix that disguises a NAT instance as a transit gateway, because kops's Terraform target fails on a
// route to an instance. The two routes differ only in the ID.
const natInstanceAlias = "tgw-" + placeholder + "-"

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

		if changed := replacer.Replace(plain); changed != plain {
			text = strings.Replace(text, match[1], compress(changed), 1)
		}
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
func compress(text string) string {
	var compressed bytes.Buffer // it accepts every write, so none of the calls can fail
	writer := gzip.NewWriter(&compressed)
	_, _ = io.WriteString(writer, text)
	_ = writer.Flush()
	_ = writer.Close()
	return base64.StdEncoding.EncodeToString(compressed.Bytes())
}
