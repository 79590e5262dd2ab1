package kopsstore

import (
	"bytes"
	"context"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/quorate/quorate/internal/topology"
)

// File is a manifest read from the store, with the file name to save it under.
type File struct {
	Name string
	Data []byte
}

// Cluster is the content of one cluster's folder in a state store.
type Cluster struct {
	// Files are the manifests: first the Cluster, then additional objects, instance groups and SSH keys in the order of their
	// keys.
	Files []File
	// Omitted lists the top-level files and folders whose content is not, or not entirely, in Files.
	Omitted []string
	// KopsVersion is the version of kops that last updated the cluster. It is empty if kops never has.
	KopsVersion string
}

// Clusters returns the names of the clusters in a store, sorted.
func Clusters(ctx context.Context, s Store) ([]string, error) {
	keys, err := s.List(ctx, "")
	if err != nil {
		return nil, err
	}

	var names []string
	for _, key := range keys {
		if cluster, file, _ := strings.Cut(key, "/"); file == "config" {
			names = append(names, cluster)
		}
	}
	return names, nil
}

// Read returns the manifests of a cluster as the user wrote them. It skips the completed spec, which has kops's defaults filled
// in.
func Read(ctx context.Context, s Store, name string) (Cluster, error) {
	keys, err := s.List(ctx, name)
	if err != nil {
		return Cluster{}, err
	}

	var cluster Cluster
	var others []File
	sshKeys := 0
	for _, key := range keys {
		rest := strings.TrimPrefix(key, name+"/")
		top, below, _ := strings.Cut(rest, "/")
		if !isUserDocument(rest) {
			isCompletedSpec := top == "cluster.spec" || top == "cluster-completed.spec"
			if !isCompletedSpec && !slices.Contains(cluster.Omitted, top) {
				cluster.Omitted = append(cluster.Omitted, top)
			}
			continue
		}

		data, err := s.Read(ctx, key)
		if err != nil {
			return Cluster{}, err
		}

		switch top {
		case "config":
			cluster.Files = append(cluster.Files, File{Name: "cluster.yaml", Data: data})
		case "instancegroup":
			file := "instancegroup-" + path.Base(below) + ".yaml"
			others = append(others, File{Name: file, Data: withClusterLabel(name, data)})
		case "clusteraddons":
			if len(bytes.TrimSpace(data)) > 0 { // kops writes this file even if there are no additional objects
				others = append(others, File{Name: "additional-objects.yaml", Data: data})
			}
		default: // an SSH public key; a cluster uses only one, but all are returned for the user to choose from
			sshKeys++
			others = append(others, File{Name: sshCredentialFileName(sshKeys), Data: sshCredentialManifest(name, data)})
		}
	}

	if len(cluster.Files) == 0 {
		return Cluster{}, fmt.Errorf("the store has no cluster %s: there is no %s/config", name, name)
	}
	cluster.Files = append(cluster.Files, others...)

	if key := name + "/" + topology.KopsVersionFile; slices.Contains(keys, key) {
		version, err := s.Read(ctx, key)
		if err != nil {
			return Cluster{}, err
		}
		cluster.KopsVersion = strings.TrimSpace(string(version))
	}
	return cluster, nil
}

// isUserDocument reports whether a key, relative to the cluster's folder, holds a manifest or the SSH public key.
func isUserDocument(key string) bool {
	top, _, _ := strings.Cut(key, "/")
	isManifest := key == "config" || top == "instancegroup" || key == "clusteraddons/default"
	return isManifest || strings.HasPrefix(key, "pki/ssh/public/admin/")
}

// sshCredentialFileName returns the file name for the n-th SSH key, counted from 1.
func sshCredentialFileName(n int) string {
	if n == 1 {
		return "sshcredential-admin.yaml"
	}
	return fmt.Sprintf("sshcredential-admin-%d.yaml", n)
}

const sshCredentialTemplate = `apiVersion: kops.k8s.io/v1alpha2
kind: SSHCredential
metadata:
  labels:
    kops.k8s.io/cluster: %s
  name: admin
spec:
  publicKey: %q
`

// sshCredentialManifest returns an SSHCredential document for a public key, which the store holds as an authorized_keys line.
func sshCredentialManifest(cluster string, line []byte) []byte {
	return fmt.Appendf(nil, sshCredentialTemplate, cluster, bytes.TrimSpace(line))
}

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
