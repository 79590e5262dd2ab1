package awssim

import (
	"cmp"
	"encoding/xml"
	"net/http"
	"slices"
)

// Versioning and lifecycle rules are stored and reported but have no effect: a bucket keeps only current object versions.

const transitionMinimumHeader = "x-amz-transition-default-minimum-object-size"

type versioningXML struct {
	XMLName xml.Name `xml:"VersioningConfiguration"`
	Status  string   `xml:",omitempty"`
}

func (w *world) getBucketVersioning(in s3Request) (s3Response, error) {
	b, err := w.bucket(in)
	if err != nil {
		return s3Response{}, err
	}
	return s3Response{xml: versioningXML{Status: b.Versioning}}, nil
}

func (w *world) putBucketVersioning(in s3Request) (s3Response, error) {
	b, err := w.bucket(in)
	if err != nil {
		return s3Response{}, err
	}
	var body versioningXML
	if xml.Unmarshal(in.Body, &body) != nil || !slices.Contains([]string{"Enabled", "Suspended"}, body.Status) {
		return s3Response{}, malformedXML()
	}
	b.Versioning = body.Status
	return s3Response{}, nil
}

func (w *world) getBucketLifecycle(in s3Request) (s3Response, error) {
	b, err := w.bucket(in)
	if err != nil {
		return s3Response{}, err
	}
	if b.Lifecycle == "" {
		return s3Response{}, refuseStatus(http.StatusNotFound, "NoSuchLifecycleConfiguration", "The lifecycle configuration does not exist")
	}
	return s3Response{data: b.Lifecycle, header: map[string]string{transitionMinimumHeader: b.TransitionMinimum}}, nil
}

// putBucketLifecycle replaces all rules.
func (w *world) putBucketLifecycle(in s3Request) (s3Response, error) {
	b, err := w.bucket(in)
	if err != nil {
		return s3Response{}, err
	}
	var body struct {
		XMLName xml.Name   `xml:"LifecycleConfiguration"`
		Rules   []struct{} `xml:"Rule"`
	}
	if xml.Unmarshal(in.Body, &body) != nil || len(body.Rules) == 0 {
		return s3Response{}, malformedXML()
	}
	b.Lifecycle = string(in.Body)
	b.TransitionMinimum = cmp.Or(in.Header.Get(transitionMinimumHeader), "all_storage_classes_128K")
	return s3Response{}, nil
}
