package awssim

import (
	"encoding/json"
	"encoding/xml"
	"net/http"
)

// Buckets are as those made since 2023: their owner owns every object, access control lists are off, the
// public is kept out until somebody deletes that block, and all is encrypted.

type aclXML struct {
	XMLName xml.Name   `xml:"http://s3.amazonaws.com/doc/2006-03-01/ AccessControlPolicy"`
	OwnerID string     `xml:"Owner>ID"`
	Grants  []grantXML `xml:"AccessControlList>Grant"`
}

type grantXML struct {
	Grantee    granteeXML
	Permission string
}

type granteeXML struct {
	Namespace string `xml:"xmlns:xsi,attr"`
	Type      string `xml:"xsi:type,attr"`
	ID        string
}

// getObjectACL says that all is the owner's, which is all that can be.
func (w *world) getObjectACL(in s3Request) (s3Answer, error) {
	if _, err := w.object(in); err != nil {
		return s3Answer{}, err
	}
	owner := granteeXML{"http://www.w3.org/2001/XMLSchema-instance", "CanonicalUser", w.account()}
	return s3Answer{xml: aclXML{OwnerID: w.account(), Grants: []grantXML{{owner, "FULL_CONTROL"}}}}, nil
}

// checkACL refuses what a request wants others to may with an object.
func checkACL(header http.Header) error {
	if acl := header.Get("x-amz-acl"); acl != "" && acl != "bucket-owner-full-control" {
		return refuse("AccessControlListNotSupported", "The bucket does not allow ACLs")
	}
	return nil
}

type ownershipXML struct {
	XMLName   xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ OwnershipControls"`
	Ownership string   `xml:"Rule>ObjectOwnership"`
}

// getBucketOwnershipControls says what is so of every bucket that was made since April 2023: it takes no ACLs.
func (w *world) getBucketOwnershipControls(in s3Request) (s3Answer, error) {
	_, err := w.bucket(in)
	return s3Answer{xml: ownershipXML{Ownership: "BucketOwnerEnforced"}}, err
}

type encryptionXML struct {
	XMLName   xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ ServerSideEncryptionConfiguration"`
	Algorithm string   `xml:"Rule>ApplyServerSideEncryptionByDefault>SSEAlgorithm"`
}

func (w *world) getBucketEncryption(in s3Request) (s3Answer, error) {
	if _, err := w.bucket(in); err != nil {
		return s3Answer{}, err
	}
	return s3Answer{xml: encryptionXML{Algorithm: "AES256"}}, nil
}

// deletePublicAccessBlock lets policies open the bucket to everybody.
func (w *world) deletePublicAccessBlock(in s3Request) (s3Answer, error) {
	b, err := w.bucket(in)
	if err != nil {
		return s3Answer{}, err
	}
	b.MayBePublic = true
	return s3Answer{status: http.StatusNoContent}, nil
}

func (w *world) putBucketPolicy(in s3Request) (s3Answer, error) {
	b, err := w.bucket(in)
	if err != nil {
		return s3Answer{}, err
	}
	content, err := readBody(in.Header, in.Body)
	if err != nil {
		return s3Answer{}, err
	}
	public, err := isPublicPolicy(content.data)
	if err != nil {
		return s3Answer{}, err
	}
	if public && !b.MayBePublic {
		return s3Answer{}, refuseStatus(http.StatusForbidden, "AccessDenied",
			"User is not authorized to perform: s3:PutBucketPolicy because public policies are blocked by the BlockPublicPolicy block public access setting.")
	}
	b.Policy = string(content.data)
	return s3Answer{status: http.StatusNoContent}, nil
}

// policyOf is the policy that a bucket has.
func (w *world) policyOf(in s3Request) (string, error) {
	b, err := w.bucket(in)
	if err != nil {
		return "", err
	}
	if b.Policy == "" {
		return "", refuseStatus(http.StatusNotFound, "NoSuchBucketPolicy", "The bucket policy does not exist")
	}
	return b.Policy, nil
}

func (w *world) getBucketPolicy(in s3Request) (s3Answer, error) {
	policy, err := w.policyOf(in)
	return s3Answer{header: map[string]string{"Content-Type": "application/json"}, data: policy}, err
}

type policyStatusXML struct {
	XMLName  xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ PolicyStatus"`
	IsPublic bool
}

func (w *world) getBucketPolicyStatus(in s3Request) (s3Answer, error) {
	policy, err := w.policyOf(in)
	if err != nil {
		return s3Answer{}, err
	}
	public, err := isPublicPolicy([]byte(policy))
	return s3Answer{xml: policyStatusXML{IsPublic: public}}, err
}

// isPublicPolicy says whether a statement allows everybody something, whatever the conditions.
func isPublicPolicy(text []byte) (bool, error) {
	var policy struct {
		Statement []struct {
			Effect    string
			Principal any
			Condition any
		}
	}
	if err := json.Unmarshal(text, &policy); err != nil || len(policy.Statement) == 0 {
		return false, refuse("MalformedPolicy", "Policies must be valid JSON and the first byte must be '{'")
	}
	for _, s := range policy.Statement {
		who := s.Principal
		if accounts, ok := who.(map[string]any); ok {
			who = accounts["AWS"]
		}
		if s.Effect == "Allow" && who == "*" && s.Condition == nil {
			return true, nil
		}
	}
	return false, nil
}
