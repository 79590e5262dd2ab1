package desired

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/kopskeyset"
)

const rotateKeys = "rotate-keys"

// rotationToken matches the word that tells one rotation from another. Every value is stored, so its length is limited.
var rotationToken = regexp.MustCompile(`^[^\s,;]{1,64}$`)

// parseRotation parses TOKEN or TOKEN:KEYSET,KEYSET. It returns the zero request for an empty value.
func parseRotation(value string) kopskeyset.Request {
	token, list, _ := strings.Cut(value, ":")
	request := kopskeyset.Request{
		Value:   strings.TrimSpace(token),
		Keysets: slices.Compact(slices.Sorted(slices.Values(splitList(list)))),
	}
	if len(request.Keysets) > 0 {
		request.Value += ":" + strings.Join(request.Keysets, ",")
	}
	return request
}

func validateRotation(m manifest, value string) string {
	token, _, hasList := strings.Cut(value, ":")
	token = strings.TrimSpace(token)
	named := parseRotation(value).Keysets
	known := m.listKeysets()

	// A keyset's name without the colon before it would rotate all of them.
	inToken := slices.IndexFunc(known, func(name string) bool { return strings.Contains(token, name) })

	switch {
	case !rotationToken.MatchString(token):
		return `it must begin with one word of up to 64 characters; write "2027-01" for all keysets, or "2027-01:kubernetes-ca" for one`
	case inToken >= 0:
		return fmt.Sprintf("%q is a keyset, and a word and a colon must come first; write %q", known[inToken], "2027-01:"+known[inToken])
	case hasList && len(named) == 0:
		return "no keyset follows the colon; name one, or remove the colon to rotate all"
	}

	for _, name := range named {
		if !slices.Contains(known, name) {
			return unknownValueMessage("keyset of this cluster", name, known)
		}
	}
	return ""
}

// listKeysets returns the keysets that kops creates for the cluster, sorted.
func (m manifest) listKeysets() []string {
	names := []string{kopskeyset.KubernetesCA, kopskeyset.ServiceAccount, "apiserver-aggregator-ca", "etcd-clients-ca"}
	for _, etcd := range m.Spec.EtcdClusters {
		names = append(names, "etcd-manager-ca-"+etcd.Name, "etcd-peers-ca-"+etcd.Name)
	}
	if m.hasEtcd("cilium") {
		names = append(names, "etcd-clients-ca-cilium")
	}

	slices.Sort(names)
	return names
}

// ListRotatedKeysets returns the keysets that quorate.dev/rotate-keys is for, sorted.
func (c Cluster) ListRotatedKeysets() []string {
	return slices.DeleteFunc(c.manifest.listKeysets(), func(name string) bool { return !c.Policy.RotateKeys.Covers(name) })
}

// RotateKeys returns quorate.dev/rotate-keys of the manifests that have these settings.
func (s Settings) RotateKeys() kopskeyset.Request {
	return parseRotation(s.Annotations[""][annotationPrefix+rotateKeys])
}
