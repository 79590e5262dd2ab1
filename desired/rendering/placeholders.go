package rendering

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"strings"

	"github.com/quorate/quorate/topology"
)

const (
	// placeholder is part of every name that kops is given in place of a real one.
	placeholder = "quorate-placeholder"
	// secretPlaceholder begins the values that are replaced with credentials. A manifest must not contain it.
	secretPlaceholder = placeholder + "-secret"
	// s3EndpointHost stands for an S3 that is not AWS's.
	s3EndpointHost = "s3." + secretPlaceholder + ".invalid"
	// mirrorPlaceholder stands for [job.loopbackMirror].
	mirrorPlaceholder = "https://mirror." + placeholder + ".invalid"
	// channelPlaceholder stands for [job.loopbackChannel].
	channelPlaceholder = "https://channel." + placeholder + ".invalid"
)

// placeholders stand for the variables that kops copies into what instances boot from, and that it must not see.
var placeholders = map[string]string{
	"S3_ENDPOINT": "https://" + s3EndpointHost, "S3_ACCESS_KEY_ID": secretPlaceholder + "-id", "S3_SECRET_ACCESS_KEY": secretPlaceholder + "-key",
}

var loopbackOrigin = regexp.MustCompile(`^https?://(localhost|127(\.\d+){3}|\[::1\])(:\d+)?`)

// loopbackMirror is the scheme and host of a KOPS_BASE_URL on this host, for which kops would bypass its proxy.
func (j *job) loopbackMirror() string {
	return loopbackOrigin.FindString(j.request.Environment["KOPS_BASE_URL"])
}

// loopbackChannel is the scheme and host of a channel on this host. kops would bypass its proxy, and retry for seven seconds.
func (j *job) loopbackChannel() string {
	return loopbackOrigin.FindString(j.documents.cluster.field("spec").text("channel"))
}

var releaseSuffix = regexp.MustCompile(`(/v?)\d+\.\d+\.\d+(/?)$`)

// baseURL is KOPS_BASE_URL for this kops. kops takes the version at its end for its own, and would give nodes another version's nodeup.
func (j *job) baseURL() string {
	url := releaseSuffix.ReplaceAllString(j.request.Environment["KOPS_BASE_URL"], "${1}"+j.kops.Version+"${2}")
	return loopbackOrigin.ReplaceAllString(url, mirrorPlaceholder)
}

// substitutions are pairs of a placeholder and its value.
func (j *job) substitutions() []string {
	pairs := []string{natInstanceAlias, "", mirrorPlaceholder, j.loopbackMirror(), channelPlaceholder, j.loopbackChannel()}
	for name, placeholder := range placeholders {
		if value := j.request.Environment[name]; value != "" {
			pairs = append(pairs, placeholder, value)
		}
	}
	// kops tells instances the digest of this secret, which is all that the request has of it.
	if digest := j.request.Store[topology.EncryptionConfig]; digest != "" {
		sum := sha256.Sum256([]byte(secretPlaceholder))
		pairs = append(pairs, base64.URLEncoding.EncodeToString(sum[:]), digest)
	}
	return pairs
}

// substitute replaces placeholders in kops's output, and then the checksums of the files that changed: user data has that of the
// nodeup configuration, and the bootstrap channel those of the addons.
func substitute(files map[string]string, pairs []string) (map[string]string, error) {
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
				files[name], pairs = changed, append(pairs, checksumPairs(text, changed)...)
			}
		}
		if len(pairs) == 0 {
			break
		}
	}
	return files, nil
}

func checksumPairs(before, after string) (pairs []string) {
	for _, prepare := range []func(string) string{strings.Clone, strings.TrimSpace} {
		a := sha256.Sum256([]byte(prepare(before)))
		b := sha256.Sum256([]byte(prepare(after)))
		for _, encode := range []func([]byte) string{hex.EncodeToString, base64.StdEncoding.EncodeToString} {
			pairs = append(pairs, encode(a[:]), encode(b[:]))
		}
	}
	return pairs
}

// compressed matches the part of user data that spec.compressUserData compresses.
var compressed = regexp.MustCompile(`echo "([A-Za-z0-9+/=]+)" \| base64 -d \| gzip -d > conf/kube_env\.yaml`)

func replaceInFile(text string, replacer *strings.Replacer) (string, error) {
	text = replacer.Replace(text)
	if !strings.Contains(text, "gzip -d > conf/kube_env.yaml") {
		return text, nil
	}
	for _, found := range compressed.FindAllStringSubmatch(text, -1) {
		reader, err := gzip.NewReader(base64.NewDecoder(base64.StdEncoding, strings.NewReader(found[1])))
		if err != nil {
			return "", err
		}
		const limit = 1 << 20 // it has some kilobytes
		plain, err := io.ReadAll(io.LimitReader(reader, limit))
		if err != nil {
			return "", err
		}
		changed := replacer.Replace(string(plain))
		if changed == string(plain) {
			continue
		}
		// Written, flushed and closed as kops does it, so that the bytes are the same.
		var again bytes.Buffer
		writer := gzip.NewWriter(&again)
		_, err = io.WriteString(writer, changed)
		if err := errors.Join(err, writer.Flush(), writer.Close()); err != nil {
			return "", err
		}
		text = strings.Replace(text, found[1], base64.StdEncoding.EncodeToString(again.Bytes()), 1)
	}
	return text, nil
}
