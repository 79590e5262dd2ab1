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
)

// File is a manifest to write, by its name in the cluster's folder.
type File struct {
	Name string
	Data []byte
}

// Cluster is what a store says of one cluster.
type Cluster struct {
	// Files are the manifests: the Cluster, then groups and keys by name.
	Files []File
	// Untaken are the folders of the store that hold something that is not read.
	Untaken []string
	// KopsVersion is the kops that last updated the cluster; empty if none has.
	KopsVersion string
}

// Clusters lists the clusters of a store, sorted.
func Clusters(ctx context.Context, s Store) ([]string, error) {
	keys, err := s.List(ctx, "")
	var names []string
	for _, key := range keys {
		if cluster, file := path.Split(key); file == "config" && strings.Count(cluster, "/") == 1 {
			names = append(names, strings.TrimSuffix(cluster, "/"))
		}
	}
	return names, err
}

// Read reads the documents of a cluster as the user wrote them, verbatim; the completed specification,
// in which kops keeps its defaults, is not theirs.
func Read(ctx context.Context, s Store, name string) (Cluster, error) {
	keys, err := s.List(ctx, name)
	if err != nil {
		return Cluster{}, err
	}
	var c Cluster
	var others []File
	keysFound := 0
	for _, key := range keys {
		rest := strings.TrimPrefix(key, name+"/")
		top, below, _ := strings.Cut(rest, "/")
		ours := rest == "config" || top == "instancegroup" || rest == "clusteraddons/default" || strings.HasPrefix(rest, "pki/ssh/public/admin/")
		if !ours {
			if top != "cluster.spec" && top != "cluster-completed.spec" && !slices.Contains(c.Untaken, top) {
				c.Untaken = append(c.Untaken, top)
			}
			continue
		}
		data, err := s.Read(ctx, key)
		if err != nil {
			return Cluster{}, err
		}
		switch top {
		case "config":
			c.Files = append(c.Files, File{"cluster.yaml", data})
		case "instancegroup":
			others = append(others, File{"instancegroup-" + path.Base(below) + ".yaml", labelled(name, data)})
		case "clusteraddons":
			if len(bytes.TrimSpace(data)) > 0 { // kops writes it also where there are no objects of other APIs
				others = append(others, File{"additional-objects.yaml", data})
			}
		default: // a cluster has one public key; where the store has more, all are written, for the user to choose
			file := "sshcredential-admin.yaml"
			if keysFound++; keysFound > 1 {
				file = fmt.Sprintf("sshcredential-admin-%d.yaml", keysFound)
			}
			others = append(others, File{file, credential(name, data)})
		}
	}
	if len(c.Files) == 0 {
		return Cluster{}, fmt.Errorf("the store has no cluster %s: there is no %s/config", name, name)
	}
	c.Files = append(c.Files, others...)
	c.KopsVersion, err = readKopsVersion(ctx, s, name, keys)
	return c, err
}

func readKopsVersion(ctx context.Context, s Store, name string, keys []string) (string, error) {
	key := name + "/kops-version.txt"
	if !slices.Contains(keys, key) {
		return "", nil
	}
	version, err := s.Read(ctx, key)
	return strings.TrimSpace(string(version)), err
}

// Annotate sets an annotation on the Cluster document, and keeps the rest of its text.
func (c Cluster) Annotate(key, value string) error {
	data := regexp.MustCompile(`(?m)^    `+regexp.QuoteMeta(key)+`:.*\n(?:     .*\n)*`).ReplaceAll(c.Files[0].Data, nil)
	data, ok := addMetadata(data, "annotations", key, strconv.Quote(value))
	if !ok {
		return fmt.Errorf("the metadata of the stored Cluster is not in kops's layout; write it again with kops edit cluster, or add the annotation %s there", key)
	}
	c.Files[0].Data = data
	return nil
}

// labelled is a group with the label of its cluster, which a group in a store can lack: there the key says
// whose it is. Metadata in a form of its own stays, and the manifest's problems tell of it.
func labelled(cluster string, data []byte) []byte {
	const label = "kops.k8s.io/cluster"
	if !bytes.Contains(data, []byte(label)) {
		data, _ = addMetadata(data, "labels", label, cluster)
	}
	return data
}

// addMetadata adds an entry to the labels or annotations of a document. It changes nothing unless the layout is kops's.
func addMetadata(data []byte, section, key, value string) (_ []byte, ok bool) {
	before, after, found := bytes.Cut(data, []byte("\nmetadata:\n"))
	if !found {
		return data, false
	}
	entry := "    " + key + ": " + value + "\n"
	heading := "  " + section + ":"
	metadata := indented.Find(after)
	at := 0
	text := heading + "\n" + entry
	if i := bytes.Index(append([]byte("\n"), metadata...), []byte("\n"+heading+"\n")); i >= 0 {
		at = i + len(heading+"\n")
		text = entry
	} else if bytes.Contains(metadata, []byte(heading)) {
		return data, false
	}
	return slices.Concat(before, []byte("\nmetadata:\n"), after[:at], []byte(text), after[at:]), true
}

// credential is the document of a public key, which the store has as a line of authorized_keys.
func credential(cluster string, line []byte) []byte {
	return fmt.Appendf(nil, "apiVersion: kops.k8s.io/v1alpha2\nkind: SSHCredential\nmetadata:\n  labels:\n    kops.k8s.io/cluster: %s\n  name: admin\nspec:\n  publicKey: %q\n",
		cluster, bytes.TrimSpace(line))
}

// indented matches the lines of a block, up to the first that is not indented.
var indented = regexp.MustCompile(`^(?:(?: .*)?(?:\n|$))*`)
