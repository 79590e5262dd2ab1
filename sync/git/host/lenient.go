package host

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"maps"
	"net/http"
)

// An itemCheck reports whether a client library can decode one item of a list.
type itemCheck func(item []byte) bool

type itemCheckKey struct{}

// withLenientList returns a context for requesting a list of T, in which fields that cannot be decoded count as absent. The client
// libraries decode many fields that Quorate does not use, and fail the whole page for one of them, such as a milestone's date.
//
// Do not use it for reviews: one that is read in part may have withdrawn an approval.
func withLenientList[T any](ctx context.Context) context.Context {
	canDecode := func(item []byte) bool { return json.Unmarshal(item, new(T)) == nil }
	return context.WithValue(ctx, itemCheckKey{}, itemCheck(canDecode))
}

// lenientTransport implements [withLenientList]. It has to be a transport, because Gitea's client gives no access to a body.
type lenientTransport struct{ next http.RoundTripper }

func (t lenientTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := t.next.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	canDecode, isLenient := req.Context().Value(itemCheckKey{}).(itemCheck)
	if !isLenient {
		return resp, nil
	}

	body, err := io.ReadAll(resp.Body)
	_ = resp.Body.Close() // it has been read
	if err != nil {
		return nil, err
	}

	body = cleanList(body, canDecode)
	resp.Body = io.NopCloser(bytes.NewReader(body))
	resp.ContentLength = int64(len(body))
	return resp, nil
}

// cleanList returns a JSON list in which each item can be decoded. It keeps the number of items, which tells whether another page
// follows. A body that is no list is returned as it is.
func cleanList(body []byte, canDecode itemCheck) []byte {
	var items []json.RawMessage
	if err := json.Unmarshal(body, &items); err != nil {
		return body
	}

	var cleaned []any
	for _, item := range items {
		if string(item) != "null" && canDecode(item) {
			cleaned = append(cleaned, item)
		} else {
			cleaned = append(cleaned, decodableFields(item, canDecode))
		}
	}

	encoded, err := json.Marshal(cleaned)
	if err != nil {
		return body
	}
	return encoded
}

// decodableFields returns the fields of an item that can each be decoded. An item that is no object has none.
func decodableFields(item []byte, canDecode itemCheck) map[string]json.RawMessage {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(item, &fields); err != nil || fields == nil {
		return map[string]json.RawMessage{}
	}

	maps.DeleteFunc(fields, func(name string, value json.RawMessage) bool {
		alone, err := json.Marshal(map[string]json.RawMessage{name: value})
		return err != nil || !canDecode(alone)
	})
	return fields
}
