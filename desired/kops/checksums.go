package main

import (
	"embed"
	"reflect"
	"slices"
	"strings"
	"unsafe"

	"k8s.io/kops/pkg/apis/kops"
	"k8s.io/kops/pkg/assets"
	"k8s.io/kops/pkg/model/components"
	"k8s.io/kops/upup/pkg/fi"
	"k8s.io/kops/util/pkg/vfs"
)

// checksums are the files in which kops has those of published programs by heart. It reads all of them again for each
// program of each group, which was four fifths of a rendering.
//
//go:linkname checksums k8s.io/kops/pkg/assets/assetdata.embeddedDataFS
var checksums embed.FS

// embedded is a file as the compiler lays it out in an [embed.FS], which has nothing but a list of them.
type embedded struct {
	name string
	data string
	_    [16]byte
}

// laidOut reports whether this Go does. If another one does not, a rendering only takes longer.
func laidOut() bool {
	list := reflect.TypeFor[embed.FS]()
	if list.NumField() != 1 || list.Field(0).Type.Kind() != reflect.Pointer || list.Field(0).Type.Elem().Kind() != reflect.Slice {
		return false
	}
	file := list.Field(0).Type.Elem().Elem()
	return file.Size() == unsafe.Sizeof(embedded{}) && file.Field(0).Name == "name" && file.Field(1).Name == "data"
}

// forgetChecksums leaves those of the versions of Kubernetes, containerd and runc that the cluster runs, and those of
// all other programs.
func forgetChecksums(cluster *kops.Cluster) {
	files := (**[]embedded)(unsafe.Pointer(&checksums))
	if !laidOut() || *files == nil {
		return
	}
	versions := versionsOf(cluster.DeepCopy())
	var left []embedded
	for _, f := range **files {
		program, _, _ := strings.Cut(strings.TrimSuffix(f.name, ".yaml"), "-")
		if version, known := versions[program]; known {
			const entry = "\n- name: "
			head, entries, _ := strings.Cut(f.data, entry)
			used := slices.DeleteFunc(strings.Split(entries, entry), func(e string) bool { return !strings.HasPrefix(e, "v"+version) })
			if len(used) == 0 {
				continue
			}
			f.data = head + entry + strings.Join(used, entry)
		}
		left = append(left, f)
	}
	*files = &left
}

// versionsOf fills in kops's defaults, and returns versions by the names of their files. It is nil where they are not
// known.
func versionsOf(c *kops.Cluster) map[string]string {
	options, err := components.NewOptionsContext(c, assets.NewAssetBuilder(vfs.Context, nil, true), "")
	if err != nil || (&components.ContainerdOptionsBuilder{OptionsContext: options}).BuildOptions(c) != nil ||
		c.Spec.Containerd.Runc == nil || options.ControlPlaneKubernetesVersion().IsBaseURL() {
		return nil
	}
	return map[string]string{
		"k8s": strings.TrimPrefix(c.Spec.KubernetesVersion, "v"), "containerd": fi.ValueOf(c.Spec.Containerd.Version), "runc": fi.ValueOf(c.Spec.Containerd.Runc.Version),
	}
}
