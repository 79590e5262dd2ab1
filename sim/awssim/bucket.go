package awssim

import (
	"encoding/xml"
	"iter"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"time"
)

// bucket is an S3 bucket of the account. If it is in a region other than the request's, the request is redirected.
type bucket struct {
	Name    string
	Region  string
	Created time.Time
	Objects map[string]*object
	// Policy is empty if there is none. A public policy is rejected until the public access block is deleted.
	Policy      string
	MayBePublic bool
	// Versioning is Enabled, Suspended, or empty if it was never set.
	Versioning string
	// Lifecycle is the XML configuration as it was sent, or empty. TransitionMinimum is the header that was sent with it.
	Lifecycle, TransitionMinimum string
}

// bucketName follows the naming rules of general purpose buckets.
var bucketName = regexp.MustCompile(`^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$`)

// bucketInAnyRegion returns the named bucket, whichever region it is in.
func (w *world) bucketInAnyRegion(name string) (*bucket, error) {
	b, found := w.Buckets[name]
	if !found {
		return nil, refuseStatus(http.StatusNotFound, "NoSuchBucket", "The specified bucket does not exist")
	}
	return b, nil
}

// bucket returns the request's bucket, or a PermanentRedirect error if the bucket is in another region.
func (w *world) bucket(in s3Request) (*bucket, error) {
	b, err := w.bucketInAnyRegion(in.Bucket)
	if err != nil {
		return nil, err
	}
	if in.Region != b.Region {
		e := refuseStatus(http.StatusMovedPermanently, "PermanentRedirect",
			"The bucket you are attempting to access must be addressed using the specified endpoint. Please send all future requests to this endpoint.")
		e.Region = b.Region
		return nil, e
	}
	return b, nil
}

type createBucketXML struct {
	XMLName            xml.Name `xml:"CreateBucketConfiguration"`
	LocationConstraint string
	unknownElements
}

// createBucket creates a bucket in the region that the body names. Only requests to us-east-1 may omit the region.
func (w *world) createBucket(in s3Request) (s3Response, error) {
	var body createBucketXML
	if len(in.Body) > 0 {
		if err := xml.Unmarshal(in.Body, &body); err != nil {
			return s3Response{}, malformedXML()
		}
	}
	if name, left := body.firstUnknown(); left {
		return s3Response{}, notImplemented("the element " + name)
	}
	if !bucketName.MatchString(in.Bucket) {
		return s3Response{}, refuse("InvalidBucketName", "The specified bucket is not valid.")
	}
	region, err := resolveBucketRegion(in.Region, body.LocationConstraint)
	if err != nil {
		return s3Response{}, err
	}
	created := s3Response{header: map[string]string{"Location": "/" + in.Bucket}}
	if _, taken := w.Buckets[in.Bucket]; taken {
		if region == "us-east-1" { // legacy behavior: re-creating one's own bucket succeeds
			return created, nil
		}
		return s3Response{}, refuseStatus(http.StatusConflict, "BucketAlreadyOwnedByYou", "Your previous request to create the named bucket succeeded and you already own it.")
	}
	w.Buckets[in.Bucket] = &bucket{Name: in.Bucket, Region: region, Created: w.now(), Objects: map[string]*object{}}
	return created, nil
}

func malformedXML() *apiError {
	return refuse("MalformedXML", "The XML you provided was not well-formed or did not validate against our published schema")
}

// AddBucket creates a bucket in this region, as a user does before running kops for the first time.
func (r *Region) AddBucket(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	w := r.world
	w.Buckets[name] = &bucket{Name: name, Region: r.cfg.Region, Created: w.now(), Objects: map[string]*object{}}
	r.saveSnapshot()
}

// resolveBucketRegion returns the region of a new bucket, given the request's signing region and location constraint.
func resolveBucketRegion(signed, location string) (string, error) {
	switch {
	case location == "" && signed == "us-east-1":
		return signed, nil
	case location == "us-east-1":
		return "", refuse("InvalidLocationConstraint", "The specified location-constraint is not valid")
	case location == "" || signed != "us-east-1" && location != signed:
		return "", refuse("IllegalLocationConstraintException", "The %s location constraint is incompatible for the region specific endpoint this request was sent to.", location)
	}
	return location, nil
}

func (w *world) headBucket(in s3Request) (s3Response, error) {
	b, err := w.bucket(in)
	if err != nil {
		return s3Response{}, err
	}
	return s3Response{header: map[string]string{"x-amz-bucket-region": b.Region}}, nil
}

type locationXML struct {
	XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ LocationConstraint"`
	Region  string   `xml:",chardata"`
}

// getBucketLocation works from every region, but see [Traits.IsOptInRegion]. The location is empty for us-east-1.
func (w *world) getBucketLocation(in s3Request) (s3Response, error) {
	b, err := w.bucketInAnyRegion(in.Bucket)
	if err == nil {
		err = w.checkBucketOwner(in.Bucket)
	}
	if err != nil {
		return s3Response{}, err
	}
	if w.region.traits.IsOptInRegion && in.Region == w.region.cfg.Region && b.Region != in.Region {
		return s3Response{}, refuse("IllegalLocationConstraintException", "This endpoint does not serve buckets in %s", b.Region)
	}
	location := b.Region
	if location == "us-east-1" {
		location = ""
	}
	return s3Response{xml: locationXML{Region: location}}, nil
}

func (w *world) deleteBucket(in s3Request) (s3Response, error) {
	b, err := w.bucket(in)
	if err != nil {
		return s3Response{}, err
	}
	if len(b.Objects) > 0 {
		return s3Response{}, refuseStatus(http.StatusConflict, "BucketNotEmpty", "The bucket you tried to delete is not empty")
	}
	delete(w.Buckets, b.Name)
	return s3Response{status: http.StatusNoContent}, nil
}

type bucketXML struct {
	Name         string
	CreationDate time.Time
}

type listBucketsXML struct {
	XMLName xml.Name    `xml:"http://s3.amazonaws.com/doc/2006-03-01/ ListAllMyBucketsResult"`
	OwnerID string      `xml:"Owner>ID"`
	Buckets []bucketXML `xml:"Buckets>Bucket"`
}

func (w *world) listBuckets(s3Request) (s3Response, error) {
	out := listBucketsXML{OwnerID: w.account()}
	for _, name := range slices.Sorted(maps.Keys(w.Buckets)) {
		out.Buckets = append(out.Buckets, bucketXML{name, w.Buckets[name].Created.UTC().Truncate(time.Millisecond)})
	}
	return s3Response{xml: out}, nil
}

// objectIDs yields BUCKET/KEY for every object.
func (w *world) objectIDs() iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, b := range w.Buckets {
			for key := range b.Objects {
				if !yield(b.Name + "/" + key) {
					return
				}
			}
		}
	}
}
