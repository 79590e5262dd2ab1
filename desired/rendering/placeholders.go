package rendering

import (
	"crypto/sha256"
	"encoding/base64"
	"regexp"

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
