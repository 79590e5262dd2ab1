package awssim

import (
	"encoding/xml"
)

type deleteObjectsXML struct {
	XMLName xml.Name        `xml:"Delete"`
	Quiet   bool            `xml:"Quiet"`
	Objects []deletedKeyXML `xml:"Object"`
	unread
}

type deletedKeyXML struct {
	Key string
	unread
}

type deleteObjectsResultXML struct {
	XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ DeleteResult"`
	Deleted []struct{ Key string }
}

// deleteObjects deletes up to a thousand at once, and succeeds for those that are not there.
func (w *world) deleteObjects(in s3Request) (s3Answer, error) {
	b, err := w.bucket(in)
	if err != nil {
		return s3Answer{}, err
	}
	content, err := readBody(in.Header, in.Body)
	if err != nil {
		return s3Answer{}, err
	}
	var body deleteObjectsXML
	if err := xml.Unmarshal(content.data, &body); err != nil || len(body.Objects) == 0 || len(body.Objects) > maxObjectsPage {
		return s3Answer{}, malformedXML()
	}
	if name, left := body.surplus(); left {
		return s3Answer{}, notImplemented("the element " + name)
	}
	var out deleteObjectsResultXML
	for _, o := range body.Objects {
		if name, left := o.surplus(); left {
			return s3Answer{}, notImplemented("the element " + name)
		}
		delete(b.Objects, o.Key)
		if !body.Quiet {
			out.Deleted = append(out.Deleted, struct{ Key string }{o.Key})
		}
	}
	return s3Answer{xml: out}, nil
}
