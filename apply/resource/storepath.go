package resource

import (
	"errors"
	"fmt"
	"path"
	"strings"

	"github.com/quorate/quorate/internal/topology"
)

// An s3Path is the location of an object or folder in S3.
type s3Path struct{ bucket, key string }

func (p s3Path) String() string { return "s3://" + p.bucket + "/" + p.key }

func (p s3Path) join(names ...string) s3Path {
	return s3Path{bucket: p.bucket, key: path.Join(p.key, path.Join(names...))}
}

// sibling returns a path relative to the parent folder of p.
func (p s3Path) sibling(names ...string) s3Path {
	parent := s3Path{bucket: p.bucket, key: path.Dir(p.key)}
	return parent.join(names...)
}

// clusterFolder returns the cluster's folder in the state store.
func clusterFolder(ids topology.Bindings) (s3Path, error) {
	base, known := ids[topology.Ref{Kind: topology.KindStateStore}]
	if !known {
		return s3Path{}, errors.New("the location of the cluster's state store is unknown")
	}
	return parseS3URL(base)
}

func parseS3URL(url string) (s3Path, error) {
	rest, isS3 := strings.CutPrefix(url, "s3://")
	if !isS3 {
		return s3Path{}, fmt.Errorf("%s is not an s3:// URL, and Quorate writes only to S3", url)
	}
	bucket, key, _ := strings.Cut(rest, "/")
	return s3Path{bucket: bucket, key: strings.Trim(key, "/")}, nil
}

// resolveStorePath returns the S3 location of a state store file. name is either a URL or a path relative to the cluster's
// folder. If the manifest has moved the path's top folder elsewhere, as keyStore does for pki, ids has that folder's URL, and it
// is used instead.
func resolveStorePath(ids topology.Bindings, name string) (s3Path, error) {
	if strings.Contains(name, "://") {
		return parseS3URL(name)
	}

	top, rest, _ := strings.Cut(name, "/")
	if url, relocated := ids[topology.Ref{Kind: topology.KindStateStore, Name: top}]; relocated {
		return parseS3URL(url + "/" + rest)
	}

	folder, err := clusterFolder(ids)
	if err != nil {
		return s3Path{}, err
	}
	return folder.join(name), nil
}
