package awssim

import (
	"encoding/xml"
)

type deleteObjectsXML struct {
	XMLName xml.Name        `xml:"Delete"`
	Quiet   bool            `xml:"Quiet"`
	Objects []deletedKeyXML `xml:"Object"`
	unknownElements
}

type deletedKeyXML struct {
	Key string
	unknownElements
}

type deleteObjectsResultXML struct {
	XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ DeleteResult"`
	Deleted []struct{ Key string }
}

// deleteObjects deletes up to 1,000 objects. It also succeeds for objects that do not exist.
func (w *world) deleteObjects(in s3Request) (s3Response, error) {
	b, err := w.bucket(in)
	if err != nil {
		return s3Response{}, err
	}
	content, err := readBody(in.Header, in.Body)
	if err != nil {
		return s3Response{}, err
	}
	var body deleteObjectsXML
	if err := xml.Unmarshal(content.data, &body); err != nil || len(body.Objects) == 0 || len(body.Objects) > maxObjectsPage {
		return s3Response{}, malformedXML()
	}
	if name, unsupported := body.firstUnknown(); unsupported {
		return s3Response{}, notImplemented("the element " + name)
	}
	var out deleteObjectsResultXML
	for _, o := range body.Objects {
		if name, unsupported := o.firstUnknown(); unsupported {
			return s3Response{}, notImplemented("the element " + name)
		}
		delete(b.Objects, o.Key)
		if !body.Quiet {
			out.Deleted = append(out.Deleted, struct{ Key string }{o.Key})
		}
	}
	return s3Response{xml: out}, nil
}
