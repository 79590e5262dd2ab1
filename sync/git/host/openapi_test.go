package host_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/getkin/kin-openapi/openapi3filter"
	"github.com/getkin/kin-openapi/routers"
	"github.com/getkin/kin-openapi/routers/gorillamux"
)

// openAPIValidator is a handler that validates every request and every successful response against the host's OpenAPI
// description. A mismatch fails the test.
type openAPIValidator struct {
	t      *testing.T
	doc    *openapi3.T
	router routers.Router
	next   http.Handler
}

func newOpenAPIValidator(t *testing.T, file, root string, next http.Handler) *openAPIValidator {
	t.Helper()
	doc, err := openapi3.NewLoader().LoadFromFile(file)
	if err != nil {
		t.Fatal(err)
	}
	doc.Servers = openapi3.Servers{{URL: root}}
	router, err := gorillamux.NewRouter(doc)
	if err != nil {
		t.Fatal(err)
	}
	return &openAPIValidator{t, doc, router, next}
}

func (d *openAPIValidator) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		d.t.Errorf("%s %s: %v", r.Method, r.URL, err)
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	route, params, err := d.router.FindRoute(r)
	if err != nil {
		d.t.Errorf("%s %s is not in the OpenAPI description: %v", r.Method, r.URL, err)
		http.Error(w, "{}", http.StatusNotFound)
		return
	}
	options := &openapi3filter.Options{AuthenticationFunc: openapi3filter.NoopAuthenticationFunc, IncludeResponseStatus: true}
	input := &openapi3filter.RequestValidationInput{Request: r, PathParams: params, Route: route, Options: options}
	if err := openapi3filter.ValidateRequest(r.Context(), input); err != nil {
		d.t.Errorf("%s %s does not match the OpenAPI description: %s", r.Method, r.URL, shortMessage(err))
	}
	d.checkQueryParameters(r, route)
	r.Body = io.NopCloser(bytes.NewReader(body))
	recorder := httptest.NewRecorder()
	d.next.ServeHTTP(recorder, r)
	if recorder.Code < http.StatusBadRequest {
		err := openapi3filter.ValidateResponse(r.Context(), &openapi3filter.ResponseValidationInput{
			RequestValidationInput: input, Status: recorder.Code, Header: recorder.Header(), Options: options,
			Body: io.NopCloser(bytes.NewReader(recorder.Body.Bytes())),
		})
		if err != nil {
			d.t.Errorf("the fake's response to %s %s does not match the OpenAPI description: %s", r.Method, r.URL, shortMessage(err))
		}
	}
	maps.Copy(w.Header(), recorder.Header())
	w.WriteHeader(recorder.Code)
	w.Write(recorder.Body.Bytes())
}

// shortMessage returns the message of a validation error without the schema and the value, which are long.
func shortMessage(err error) string {
	text, _, _ := strings.Cut(err.Error(), "Schema:")
	return text
}

// checkQueryParameters reports query parameters that are not in the description. Real hosts ignore them silently.
func (d *openAPIValidator) checkQueryParameters(r *http.Request, route *routers.Route) {
	for name := range r.URL.Query() {
		if route.Operation.Parameters.GetByInAndName("query", name) == nil {
			d.t.Errorf("%s %s: query parameter %s is not in the OpenAPI description", r.Method, r.URL, name)
		}
	}
}

// example returns a copy of the named example from the description.
func (d *openAPIValidator) example(name string) any {
	text, err := json.Marshal(d.doc.Components.Examples[name].Value.Value)
	if err != nil {
		d.t.Fatal(err)
	}
	var value any
	if err := json.Unmarshal(text, &value); err != nil {
		d.t.Fatal(err)
	}
	return value
}

// exampleWith returns the named example with the given fields overridden. If the example is a list, it uses the first item.
func (d *openAPIValidator) exampleWith(name string, fields map[string]any) map[string]any {
	value := d.example(name)
	if list, ok := value.([]any); ok {
		value = list[0]
	}
	object := value.(map[string]any)
	for k, v := range fields {
		if part, ok := v.(map[string]any); ok {
			if old, ok := object[k].(map[string]any); ok {
				maps.Copy(old, part)
				continue
			}
		}
		object[k] = v
	}
	return object
}

func reply(w http.ResponseWriter, code int, value any) {
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	w.WriteHeader(code)
	json.NewEncoder(w).Encode(value)
}

// paginate returns the requested page and the number of the next page, or zero if there is none.
func paginate[T any](r *http.Request, all []T) ([]T, int) {
	number, err := strconv.Atoi(r.URL.Query().Get("page"))
	if err != nil {
		number = 1
	}
	size, err := strconv.Atoi(r.URL.Query().Get("per_page"))
	if err != nil {
		size = 20
	}
	size = min(size, 100)
	begin, end := min((number-1)*size, len(all)), min(number*size, len(all))
	if end < len(all) {
		return all[begin:end], number + 1
	}
	return all[begin:end], 0
}

// setNextLink sets the Link header with which GitHub points to the next page.
func setNextLink(w http.ResponseWriter, r *http.Request, next int) {
	if next == 0 {
		return
	}
	query := r.URL.Query()
	query.Set("page", fmt.Sprint(next))
	w.Header().Set("Link", fmt.Sprintf(`<%s>; rel="next"`, &url.URL{Scheme: "http", Host: r.Host, Path: r.URL.Path, RawQuery: query.Encode()}))
}
