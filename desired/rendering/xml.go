package rendering

import (
	"encoding/xml"
	"fmt"
	"net/http"
	"strings"
)

// xmlText is XML that is already escaped.
type xmlText string

// element returns an XML element with the children. Children that are not xmlText are formatted and escaped.
func element(name string, children ...any) xmlText {
	var b strings.Builder
	b.WriteString("<" + name + ">")
	for _, child := range children {
		if text, isXML := child.(xmlText); isXML {
			b.WriteString(string(text))
		} else {
			_ = xml.EscapeText(&b, fmt.Append(nil, child)) // writing to a Builder cannot fail
		}
	}
	return xmlText(b.String() + "</" + name + ">")
}

// elements returns one XML element for each item of a list.
func elements[T any](name string, list []T, content func(T) xmlText) (all xmlText) {
	for _, item := range list {
		all += element(name, content(item))
	}
	return all
}

func writeXML(w http.ResponseWriter, status int, body xmlText) {
	w.Header().Set("Content-Type", "text/xml")
	w.WriteHeader(status)
	fmt.Fprint(w, body)
}
