package kopsstore

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Annotate sets an annotation on the Cluster document, and keeps the rest of its text.
func (c Cluster) Annotate(key, value string) error {
	// An existing value may continue on lines that are indented further.
	existing := regexp.MustCompile(`(?m)^    ` + regexp.QuoteMeta(key) + `:.*\n(?:     .*\n)*`)
	data := existing.ReplaceAll(c.Files[0].Data, nil)

	data, ok := addMetadata(data, "annotations", key, strconv.Quote(value))
	if !ok {
		return fmt.Errorf("the metadata of the stored Cluster is not in kops's layout; "+
			"write it again with kops edit cluster, or add the annotation %s there", key)
	}
	c.Files[0].Data = data
	return nil
}

// withClusterLabel adds the label kops.k8s.io/cluster to an InstanceGroup document that lacks it. In a store the label is
// optional, because the object's key identifies the cluster. Metadata that is not in kops's layout is left unchanged, and
// validation later reports the missing label.
func withClusterLabel(cluster string, data []byte) []byte {
	const label = "kops.k8s.io/cluster"
	if bytes.Contains(data, []byte(label)) {
		return data
	}
	if labeled, ok := addMetadata(data, "labels", label, cluster); ok {
		return labeled
	}
	return data
}

// indentedBlock matches the lines of a block, up to the first that is not indented.
var indentedBlock = regexp.MustCompile(`^(?:(?: .*)?(?:\n|$))*`)

// addMetadata adds an entry to the labels or annotations of a document. It returns false unless the layout is kops's.
func addMetadata(data []byte, section, key, value string) (_ []byte, ok bool) {
	const metadataLine = "\nmetadata:\n"
	before, after, found := bytes.Cut(data, []byte(metadataLine))
	if !found {
		return nil, false
	}

	entry := "    " + key + ": " + value + "\n"
	heading := "  " + section + ":"
	metadata := string(indentedBlock.Find(after))

	insertAt := func(offset int, text string) []byte {
		return slices.Concat(before, []byte(metadataLine), after[:offset], []byte(text), after[offset:])
	}

	if i := strings.Index("\n"+metadata, "\n"+heading+"\n"); i >= 0 {
		return insertAt(i+len(heading+"\n"), entry), true
	}
	if strings.Contains(metadata, heading) { // the section has another layout, such as {a: b}
		return nil, false
	}
	return insertAt(0, heading+"\n"+entry), true
}
