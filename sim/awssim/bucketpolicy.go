package awssim

import (
	"encoding/json"
	"encoding/xml"
	"net/http"
)

// Buckets have the defaults that AWS has used since 2023. The bucket owner owns every object, ACLs are disabled, and all objects
// are encrypted. Public access is blocked until the public access block is deleted.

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

// getObjectACL reports full control for the bucket owner, which is the only possible grant when ACLs are disabled.
func (w *world) getObjectACL(in s3Request) (s3Response, error) {
	if _, err := w.object(in); err != nil {
		return s3Response{}, err
	}
	owner := granteeXML{"http://www.w3.org/2001/XMLSchema-instance", "CanonicalUser", w.account()}
	return s3Response{xml: aclXML{OwnerID: w.account(), Grants: []grantXML{{owner, "FULL_CONTROL"}}}}, nil
}

// checkACL rejects a request with any canned ACL other than bucket-owner-full-control.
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

// getBucketOwnershipControls reports that ACLs are disabled, the default for buckets created since April 2023.
func (w *world) getBucketOwnershipControls(in s3Request) (s3Response, error) {
	_, err := w.bucket(in)
	return s3Response{xml: ownershipXML{Ownership: "BucketOwnerEnforced"}}, err
}

type encryptionXML struct {
	XMLName   xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ ServerSideEncryptionConfiguration"`
	Algorithm string   `xml:"Rule>ApplyServerSideEncryptionByDefault>SSEAlgorithm"`
}

func (w *world) getBucketEncryption(in s3Request) (s3Response, error) {
	if _, err := w.bucket(in); err != nil {
		return s3Response{}, err
	}
	return s3Response{xml: encryptionXML{Algorithm: "AES256"}}, nil
}

// deletePublicAccessBlock allows the bucket to have a public policy.
func (w *world) deletePublicAccessBlock(in s3Request) (s3Response, error) {
	b, err := w.bucket(in)
	if err != nil {
		return s3Response{}, err
	}
	b.MayBePublic = true
	return s3Response{status: http.StatusNoContent}, nil
}

func (w *world) putBucketPolicy(in s3Request) (s3Response, error) {
	b, err := w.bucket(in)
	if err != nil {
		return s3Response{}, err
	}
	content, err := readBody(in.Header, in.Body)
	if err != nil {
		return s3Response{}, err
	}
	public, err := isPublicPolicy(content.data)
	if err != nil {
		return s3Response{}, err
	}
	if public && !b.MayBePublic {
		return s3Response{}, refuseStatus(http.StatusForbidden, "AccessDenied",
			"User is not authorized to perform: s3:PutBucketPolicy because public policies are blocked by the BlockPublicPolicy block public access setting.")
	}
	b.Policy = string(content.data)
	return s3Response{status: http.StatusNoContent}, nil
}

// policyOf returns the policy of the request's bucket, or NoSuchBucketPolicy.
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

func (w *world) getBucketPolicy(in s3Request) (s3Response, error) {
	policy, err := w.policyOf(in)
	return s3Response{header: map[string]string{"Content-Type": "application/json"}, data: policy}, err
}

type policyStatusXML struct {
	XMLName  xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ PolicyStatus"`
	IsPublic bool
}

func (w *world) getBucketPolicyStatus(in s3Request) (s3Response, error) {
	policy, err := w.policyOf(in)
	if err != nil {
		return s3Response{}, err
	}
	public, err := isPublicPolicy([]byte(policy))
	return s3Response{xml: policyStatusXML{IsPublic: public}}, err
}

// isPublicPolicy reports whether the policy has an Allow statement for the principal "*" without a condition.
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
		principal := s.Principal
		if accounts, ok := principal.(map[string]any); ok {
			principal = accounts["AWS"]
		}
		if s.Effect == "Allow" && principal == "*" && s.Condition == nil {
			return true, nil
		}
	}
	return false, nil
}
