package awssim

import (
	"encoding/json"
)

// tokenUse records the first request with a client token, and the ID of the object that it created.
type tokenUse struct {
	Request string
	ID      string
}

// once makes a create call idempotent, as AWS does. A repeated token with the same parameters returns the original object
// and changes nothing. With other parameters, the call is rejected. A token whose object was deleted counts as new, but
// for a route table. in is the decoded request, and token may be empty. create returns the ID of the new object.
func once[T any](w *world, operation, token string, in any, rows map[string]T, create func() (string, error)) (T, error) {
	exists := func(id string) bool { _, e := rows[id]; return e }
	id, err := w.once(operation, token, in, exists, create)
	return rows[id], err
}

// once is like the function once, for objects that are not stored in a map by ID.
func (w *world) once(operation, token string, in any, exists func(id string) bool, create func() (string, error)) (string, error) {
	if token == "" {
		return create()
	}
	request, err := json.Marshal(in)
	if err != nil {
		return "", err
	}
	key := operation + "/" + token

	// A recording of real AWS shows the mismatch for a deleted route table (radkawar/stackd, testdata/aws/ec2).
	if use, used := w.Tokens[key]; used && (exists(use.ID) || operation == "CreateRouteTable") {
		if use.Request != string(request) || !exists(use.ID) {
			return "", refuse("IdempotentParameterMismatch",
				"The client token %s has been used with different parameters", token)
		}
		return use.ID, nil
	}
	id, err := create()
	if err != nil {
		return "", err
	}
	w.Tokens[key] = tokenUse{Request: string(request), ID: id}
	return id, nil
}
