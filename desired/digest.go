package desired

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/desired/kopsspec"
)

// digestLength is in bytes. It is long enough to tell the revisions of one cluster apart, and short enough for a tag.
const digestLength = 10

// Records and confirmation IDs contain the digest, so these texts never change, whatever becomes of the types that they resemble.
// If Metadata were printed with %#v, a release that adds a field to it would change every digest, and so void every confirmation.
const (
	metadataEncoding = `kopsspec.Metadata{Name:%q, Labels:%#v, Annotations:%#v}`
	sshKeyEncoding   = `struct { PublicKey string "json:\"publicKey\"" }{PublicKey:%q}`
)

// digest returns a hash, in hex, of the content of the documents. Layout and comments do not affect it.
func (m manifest) digest() string {
	sum := sha256.New()
	fmt.Fprintf(sum, "%s %#v\n", encodeMetadata(m.Metadata), m.Raw) // maps are written in the order of their keys
	for _, g := range m.groups {
		fmt.Fprintf(sum, "%s %#v\n", encodeMetadata(g.Metadata), g.Raw)
	}
	for _, k := range m.sshKeys {
		fmt.Fprintf(sum, "%s "+sshKeyEncoding+"\n", encodeMetadata(k.Metadata), k.Spec.PublicKey)
	}
	for _, o := range m.addons {
		fmt.Fprintf(sum, "%#v\n", o.Raw)
	}

	sources := []kopsspec.Source{m.Source}
	for _, g := range m.groups {
		sources = append(sources, g.Source)
	}
	for i, source := range sources {
		if other := source.OtherMetadata(); len(other) > 0 {
			fmt.Fprintf(sum, "%d %#v\n", i, other)
		}
	}
	return hex.EncodeToString(sum.Sum(nil)[:digestLength])
}

// specDigest returns [Cluster.SpecDigest].
func (m manifest) specDigest() string {
	m.Metadata.Annotations = maps.Clone(m.Metadata.Annotations)
	delete(m.Metadata.Annotations, annotationPrefix+confirmAnnotation)
	delete(m.Metadata.Annotations, annotationPrefix+pausedAnnotation)
	if len(m.Metadata.Annotations) == 0 {
		m.Metadata.Annotations = nil // an empty map and a nil map hash differently
	}
	return m.digest()
}

// unsizedDigest returns [Cluster.UnsizedDigest].
func (m manifest) unsizedDigest() string {
	m.groups = slices.Clone(m.groups)
	for i, group := range m.groups {
		if group.Raw["role"] != "Node" {
			continue
		}

		spec := maps.Clone(group.Raw)
		delete(spec, "minSize")
		delete(spec, "maxSize")
		m.groups[i].Raw = spec
	}
	return m.specDigest()
}

// untaggedDigest returns [Cluster.UntaggedDigest].
func (m manifest) untaggedDigest() string {
	m.Raw = maps.Clone(m.Raw)
	delete(m.Raw, "cloudLabels")

	m.groups = slices.Clone(m.groups)
	for i, group := range m.groups {
		m.groups[i].Raw = maps.Clone(group.Raw)
		delete(m.groups[i].Raw, "cloudLabels")
	}
	return m.unsizedDigest()
}

func encodeMetadata(m kopsspec.Metadata) string {
	return fmt.Sprintf(metadataEncoding, m.Name, m.Labels, m.Annotations)
}
