//go:build machines

package wholecluster

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"sync"
)

// image is a container image.
type image struct {
	// links are symbolic links, by their path in the image, to files in the -machines directory.
	links map[string]string
	// copies are like links, but the image contains the file.
	copies     map[string]string
	entrypoint []string
}

// lookupImage returns the image with a name, such as kube-proxy for registry.k8s.io/kube-proxy. The tag selects the version
// of etcd and of Kubernetes' own programs; there is one build of each other program.
func lookupImage(name, tag string) (image, bool) {
	withProgram := func(file, program string) (image, bool) {
		return image{links: map[string]string{file: program}, entrypoint: []string{file}}, true
	}
	etcdManager := "standin"
	if *realManager {
		etcdManager = "etcd-manager"
	}
	logRunner := kubernetesProgram("v"+newVersion, "kube-log-runner")
	switch name {
	case "pause": // containerd does not use baseSpec for sandboxes
		return image{copies: map[string]string{"/pause": "standin"}, entrypoint: []string{"/pause"}}, true
	case "kube-apiserver", "kube-controller-manager", "kube-scheduler", "kube-proxy":
		return image{links: map[string]string{
			"/go-runner": logRunner, "/usr/local/bin/" + name: kubernetesProgram(tag, name),
			"/usr/sbin": "debian/usr/sbin", "/etc/alternatives": "debian/etc/alternatives", // iptables
		}}, true
	case "kops-controller", "kops-utils-cp", "kube-apiserver-healthcheck", "channels":
		return withProgram("/ko-app/"+name, name)
	case "cloud-controller-manager":
		return withProgram("/aws-cloud-controller-manager", "aws-cloud-controller-manager")
	case "coredns":
		return withProgram("/coredns", kubernetesProgram("v"+newVersion, name))
	case "cluster-proportional-autoscaler", "shop":
		return withProgram("/"+name, name)
	case "etcd":
		return image{links: map[string]string{
			"/usr/local/bin/etcd":    etcdProgram(tag, "etcd"),
			"/usr/local/bin/etcdutl": etcdProgram(tag, "etcdutl"),
			"/usr/local/bin/etcdctl": etcdProgram(tag, "etcdutl"), // etcd-manager only runs snapshot restore, for etcd 3.5
		}}, true
	case "etcd-manager-slim":
		return image{links: map[string]string{"/go-runner": logRunner, "/ko-app/etcd-manager": etcdManager}}, true
	}
	return image{}, false
}

// kubernetesProgram returns the path of a program in the -machines directory. A version looks like v1.34.3.
func kubernetesProgram(version, name string) string {
	return path.Join("kubernetes-"+version, "bin", name)
}

// layer returns the files of the image as a tar archive, with Debian's libraries and the certificate of a CA.
func (i image) layer(ca []byte) ([]byte, error) {
	files := map[string][]byte{"/etc/passwd": []byte("root:x:0:0:root:/:/sbin/nologin\n"), "/etc/ssl/certs/ca-certificates.crt": ca}
	for name, program := range i.copies {
		var err error
		if files[name], err = os.ReadFile(filepath.Join(*programsDir, program)); err != nil {
			return nil, err
		}
	}
	const libraries = "debian/usr/lib/x86_64-linux-gnu"
	links := map[string]string{"/lib64": libraries, "/lib/x86_64-linux-gnu": libraries, "/usr/lib/x86_64-linux-gnu": libraries}
	maps.Copy(links, i.links)
	headers := []tar.Header{{Typeflag: tar.TypeDir, Name: "/tmp", Mode: 0o1777}}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		headers = append(headers, tar.Header{Typeflag: tar.TypeReg, Name: name, Mode: 0o755, Size: int64(len(files[name]))})
	}
	for _, name := range slices.Sorted(maps.Keys(links)) {
		headers = append(headers, tar.Header{Typeflag: tar.TypeSymlink, Name: name, Linkname: path.Join(containerPrograms, links[name])})
	}
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	for _, header := range headers {
		data := files[header.Name]
		header.Name = header.Name[1:]
		if err := w.WriteHeader(&header); err != nil {
			return nil, err
		}
		if _, err := w.Write(data); err != nil {
			return nil, err
		}
	}
	err := w.Close()
	return archive.Bytes(), err
}

// registry serves the pull endpoints of the OCI distribution API, and builds each image when its tag is resolved.
type registry struct {
	ca    []byte
	blobs sync.Map // []byte by digest
}

var pullPath = regexp.MustCompile(`^/v2/(?:.+/)?([^/]+)/(manifests|blobs)/([^/]+)$`)

func (g *registry) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	match := pullPath.FindStringSubmatch(r.URL.Path)
	if match == nil {
		http.NotFound(w, r)
		return
	}
	name, digest := match[1], match[3]
	if _, known := g.blobs.Load(digest); !known {
		var err error
		if digest, err = g.build(name, match[3]); err != nil {
			http.Error(w, err.Error(), http.StatusNotFound)
			return
		}
	}
	value, _ := g.blobs.Load(digest)
	data, _ := value.([]byte)
	w.Header().Set("Content-Type", "application/vnd.oci.image.manifest.v1+json") // ignored for blobs
	w.Header().Set("Content-Length", strconv.Itoa(len(data)))
	w.Header().Set("Docker-Content-Digest", digest)
	_, _ = w.Write(data)
}

// build stores an image, and returns the digest of its manifest.
func (g *registry) build(name, tag string) (string, error) {
	i, exists := lookupImage(name, tag)
	if !exists {
		return "", fmt.Errorf("there is no image %s:%s", name, tag)
	}
	archive, err := i.layer(g.ca)
	if err != nil {
		return "", err
	}
	type object = map[string]any
	layer := g.store("layer.v1.tar", archive)
	config := g.store("config.v1+json", []byte(toJSON(object{
		"architecture": "amd64", "os": "linux",
		"config": object{"Env": []string{"PATH=/usr/local/bin:/usr/sbin"}, "Entrypoint": i.entrypoint},
		"rootfs": object{"type": "layers", "diff_ids": []string{layer.Digest}},
	})))
	return g.store("manifest.v1+json", []byte(toJSON(object{"schemaVersion": 2, "config": config, "layers": []descriptor{layer}}))).Digest, nil
}

type descriptor struct {
	MediaType string `json:"mediaType"`
	Digest    string `json:"digest"`
	Size      int    `json:"size"`
}

func (g *registry) store(mediaType string, data []byte) descriptor {
	digest := fmt.Sprintf("sha256:%x", sha256.Sum256(data))
	g.blobs.Store(digest, data)
	return descriptor{"application/vnd.oci.image." + mediaType, digest, len(data)}
}
